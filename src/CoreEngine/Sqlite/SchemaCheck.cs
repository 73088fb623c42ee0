using System;
using System.Data.Common;
using CoreEngine.Apply;

namespace CoreEngine.Sqlite;

/// <summary>Refuses a database whose schema another release has made.</summary>
internal static class SchemaCheck
{
    /// <summary>Throws if this release would not have made the file, unless nothing in the file is needed.</summary>
    /// <returns>Whether the file must be created again. One whose restore is unfinished is restored again.</returns>
    internal static bool Verify(SchemaRecord record, DbConnection connection, int version)
    {
        if (record.FindDifference(connection, version) is not { } difference
            || ProgressRecord.Decode(connection.NewestRecord()) is { IsRestoring: true })
        {
            SchemaMistakes.ThrowIfRefused(connection);
            return false;
        }

        if (connection.Column<long>("SELECT 1 FROM coreengine_progress WHERE idx = $1", SchemaMistakes.Unused) is [])
        {
            throw new InvalidOperationException(
                $"{difference}. Only if the other replicas serve with this release and a faulty one wrote "
                + $"{connection.DataSource}, stop the replica and run 'coreengine repair discard-database'. Then "
                + "start it once with the group's Rebuild option, because its snapshot has the same schema");
        }

        return true;
    }

    internal static void VerifyRestored(SchemaRecord record, DbConnection connection, int version)
    {
        string? problem = connection.HasTable("coreengine_state")
            ? record.FindDifference(connection, version)
            : "The snapshot is not of a replicated database. Restore a backup, or rebuild this replica from a peer";
        if (problem is not null)
        {
            throw new InvalidOperationException(problem);
        }
    }
}
