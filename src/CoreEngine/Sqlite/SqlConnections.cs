using System;
using System.Data;
using System.Data.Common;
using System.IO;
using System.Text.RegularExpressions;
using CoreEngine.IO.Ring;

namespace CoreEngine.Sqlite;

/// <summary>Opens connections that share nothing with the application's others.</summary>
/// <remarks>A pool would keep a deleted file open, and pass on the engine's hooks. A shared cache would show a snapshot
/// the commands that follow it.</remarks>
internal static partial class SqlConnections
{
    /// <param name="connect">The application's factory.</param>
    /// <param name="writer">The connection that applies commands, or null to open that one.</param>
    internal static DbConnection Open(Func<DbConnection> connect, DbConnection? writer)
    {
        DbConnection connection = connect();
        if (connection == writer)
        {
            throw new InvalidOperationException("The connection factory must create a new connection on each call.");
        }

        bool isMicrosoft = Sqlite3.IsMicrosoftDriver(connection);
        if (connection.State == ConnectionState.Open && isMicrosoft)
        {
            Sqlite3.ClearPool(connection);
        }

        // The writer stays open, because closing it would lose the pragmas that the factory has set.
        if (writer is not null && SharedCache().IsMatch(connection.ConnectionString))
        {
            connection.Close();
        }

        if (connection.State != ConnectionState.Open)
        {
            connection.ConnectionString =
                SharedCache().Replace(connection.ConnectionString, "private") + (isMicrosoft ? ";Pooling=False" : "");
            connection.Open();
        }

        return connection;
    }

    /// <summary>Checks SQLite's version, and makes the database and its journals private.</summary>
    /// <returns>A warning if other users can still read the database.</returns>
    internal static string? Prepare(DbConnection writer, bool isNew)
    {
        string version = writer.Column<string>("SELECT sqlite_version()")[0];
        if (Version.Parse(version) < new Version(3, 37))
        {
            throw new NotSupportedException($"Snapshots need SQLite 3.37 or later. Upgrade it from {version}.");
        }

        string path = PathOf(writer);
        string[] files = path is "" ? [] : [path, $"{path}-wal", $"{path}-shm"];
        foreach (string file in files)
        {
            if (isNew && File.Exists(file) && !OperatingSystem.IsWindows())
            {
                File.SetUnixFileMode(file, PrivateFiles.Mode);
            }
        }

        return PrivateFiles.Close(files);
    }

    /// <returns>The full path of the database, or "" if it is not a file.</returns>
    internal static string PathOf(DbConnection connection) =>
        connection.Column<string>("SELECT file FROM pragma_database_list WHERE name = 'main'")[0];

    [GeneratedRegex("""(?<=\bcache\s*=\s*["']?)shared""", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex SharedCache();
}
