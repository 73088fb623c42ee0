using System;
using System.Data.Common;

namespace CoreEngine.Sqlite;

/// <summary>Keeps a new group from starting with a schema that draws random values, reads the clock or sets a
/// pragma.</summary>
/// <remarks>The schema runs before the group has a secret or a time, and no pragma outlasts it. A replica of an
/// existing group must still be able to run it on an empty file. So the mistake is only recorded, in the progress row
/// of an unused file, until the group turns out to be new.</remarks>
internal static class SchemaMistakes
{
    /// <summary>The index of a progress row that only a file with nothing but its initial content has.</summary>
    internal const long Unused = -1;

    private const string Found = "x'01'", Refused = "x'02'";

    internal static void Record(DbConnection connection) =>
        connection.Execute($"UPDATE coreengine_progress SET record = {Found} WHERE idx = $1", Unused);

    /// <summary>The refusal is stored, because the group is no longer new after a restart.</summary>
    internal static void VerifyNewGroup(DbConnection connection)
    {
        _ = connection.Execute(
            $"UPDATE coreengine_progress SET record = {Refused} WHERE idx = $1 AND record = {Found}", Unused);
        ThrowIfRefused(connection);
    }

    internal static void ThrowIfRefused(DbConnection connection)
    {
        const string Sql = $"SELECT 1 FROM coreengine_progress WHERE idx = $1 AND record = {Refused}";
        if (connection.HasTable("coreengine_progress") && connection.Column<long>(Sql, Unused) is not [])
        {
            throw new InvalidOperationException(
                "Schema draws from random() or randomblob(), reads the clock or sets a pragma, perhaps through a "
                + "default or trigger. It runs before the group has a secret or a time, so anyone can compute its "
                + "random values, and its time is 1970. Move the statement that writes such values to SchemaMigrations "
                + "or a command, and a pragma to the connection factory. Then restart");
        }
    }
}
