using System;
using System.Data.Common;
using System.IO;
using System.Threading;

namespace CoreEngine.Sqlite;

/// <summary>Puts SQLite's statement journals and sorts beside the database if it has no other place for them, as with
/// a read-only root file system: https://sqlite.org/tempfiles.html.</summary>
/// <remarks>SQLite has one such directory for the process. It is set only if no connection could create a temporary
/// file, so no working database is affected. Keeping the files in memory would need as much as a statement changes.
/// </remarks>
internal sealed class TemporaryFiles(Func<DbConnection> connect)
{
    /// <summary>Groups open at the same time, and older versions of SQLite do not guard the setting.</summary>
    private static readonly Lock Setting = new();

    /// <summary>The directory that was set, or null. It may be another database's, and be deleted with that.</summary>
    private string? _directory;

    internal void ProvideIfLost(DbConnection writer)
    {
        if (_directory is not null && !Directory.Exists(_directory))
        {
            Provide(writer);
        }
    }

    internal void Provide(DbConnection writer)
    {
        lock (Setting)
        {
            // The setting drops the temporary tables of its connection, and the writer has the factory's.
            using DbConnection probe = SqlConnections.Open(connect, writer);
            if (!CanSpill(probe))
            {
                string directory = Path.GetDirectoryName(SqlConnections.PathOf(writer))!;
                _ = probe.Execute(
                    $"PRAGMA temp_store_directory = '{directory.Replace("'", "''", StringComparison.Ordinal)}'");
            }

            _directory = probe.Column<string>("PRAGMA temp_store_directory").Find(Directory.Exists);
        }
    }

    private static bool CanSpill(DbConnection probe)
    {
        try
        {
            _ = probe.Execute(
                "PRAGMA temp.cache_size = 1; CREATE TEMP TABLE coreengine_probe AS SELECT zeroblob(200000)");
            return true;
        }
        catch (DbException)
        {
            return false;
        }
    }
}
