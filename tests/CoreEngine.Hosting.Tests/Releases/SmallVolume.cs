using System.Collections.Generic;
using System.Data;
using Microsoft.Data.Sqlite;

namespace CoreEngine.Hosting.Tests.Releases;

/// <summary>Stands for a database's volume. SQLite treats its limit of pages as it treats a full disk.</summary>
internal sealed class SmallVolume(int pages)
{
    private readonly List<SqliteConnection> _connections = [];
    private int _pages = pages;

    /// <summary>What the engine measures.</summary>
    internal long FreeBytes { get; set; }

    /// <summary>The code with which every connection fails, as when its shared-memory file has no room; or 0.</summary>
    internal int OpenError { get; set; }

    internal void Attach(SqlBalance machine) => machine.FullVolume.Measure = _ => FreeBytes;

    internal SqliteConnection Connect(string path)
    {
        if (OpenError != 0)
        {
            throw new SqliteException($"SQLite Error {OpenError}: 'no room'.", OpenError);
        }

        var connection = new SqliteConnection($"Data Source={path};Pooling=False");
        connection.Open();
        Limit(connection);
        _connections.Add(connection);
        return connection;
    }

    internal void Enlarge()
    {
        (_pages, FreeBytes, OpenError) = (1 << 20, 1L << 32, 0);
        _connections.FindAll(static it => it.State == ConnectionState.Open).ForEach(Limit);
    }

    private void Limit(SqliteConnection connection)
    {
        using SqliteCommand command = connection.CreateCommand();
#pragma warning disable CA2100 // A pragma takes no parameters.
        command.CommandText = $"PRAGMA max_page_count = {_pages}";
#pragma warning restore CA2100
        _ = command.ExecuteNonQuery();
    }
}
