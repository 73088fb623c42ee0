using System;
using System.Data;
using System.Data.Common;
using System.Text.RegularExpressions;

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

    [GeneratedRegex("""(?<=\bcache\s*=\s*["']?)shared""", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex SharedCache();
}
