using System;
using System.Data.Common;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Sqlite;

/// <summary>The steps that leave no deleted row in a database's files, in their order.</summary>
/// <remarks>VACUUM may renumber rowids, which replicas must share. The setting secure_delete alone misses earlier
/// deletions, and the copies that a split leaves in a page. So each table is written again, onto zeroed pages.
/// </remarks>
internal static class SqliteErasure
{
    private const long FillerBytesMax = 16 * 1024 * 1024;

    /// <summary>A full-text index only marks a word as deleted, until its segments are merged.</summary>
    /// <remarks>Runs in the transaction of the request, because snapshots copy the index as it is.</remarks>
    internal static void MergeTextIndexes(DbConnection writer, PersistentBatch batch)
    {
        if (!batch.EndsWithErasure)
        {
            return;
        }

        const string VirtualTables = "SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND rootpage = 0";
        foreach ((string table, string? module) in writer.Query(
            VirtualTables, static row => (SqlText.Quote(row.GetString(0)), SqlText.ModuleOf(row.GetString(1)))))
        {
            if (module is "FTS4" or "FTS5")
            {
                _ = writer.Execute($"INSERT INTO main.{table} ({table}) VALUES ('optimize')");
            }
        }
    }

    /// <summary>Also rewrites the progress table without the records before an index, which hold replies.</summary>
    internal static void ZeroFreePages(DbConnection writer, ulong index)
    {
        string setting = BeginZeroing(writer);
        try
        {
            // Only pages that are in use are zeroed when they are freed.
            _ = writer.Execute("BEGIN IMMEDIATE; CREATE TABLE coreengine_filler (zeroes BLOB)");
            long pageBytes = writer.Column<long>("PRAGMA page_size")[0];
            while (writer.Column<long>("PRAGMA freelist_count")[0] is > 0 and long free)
            {
                long bytes = long.Min(free * pageBytes, FillerBytesMax);
                _ = writer.Execute("INSERT INTO coreengine_filler VALUES (zeroblob($1))", bytes);
            }

            const string Definition = "SELECT sql FROM sqlite_schema WHERE name = 'coreengine_progress'";
            string create = writer.Column<string>(Definition)[0];
            _ = writer.Execute(
                $"""
                DROP TABLE coreengine_filler;
                CREATE TABLE coreengine_filler AS SELECT * FROM coreengine_progress WHERE idx < 0 OR idx >= {index};
                DROP TABLE coreengine_progress;
                {create};
                INSERT INTO coreengine_progress SELECT * FROM coreengine_filler;
                DROP TABLE coreengine_filler;
                COMMIT
                """);
        }
        finally
        {
            writer.RollBack();
            _ = writer.Execute(setting);
        }
    }

    /// <summary>Restores the database from a view of itself, in one transaction.</summary>
    internal static async Task RewriteAsync(DbConnection writer, SqliteSnapshot view, CancellationToken token)
    {
        // Both ends run on this thread in turns, so they need no thread of the pool.
        var pipe = new Pipe(new(null, PipeScheduler.Inline, PipeScheduler.Inline, useSynchronizationContext: false));
        string setting = BeginZeroing(writer);
        try
        {
            await Task.WhenAll(ReadAsync(), WriteAsync()).ConfigureAwait(false);
        }
        finally
        {
            _ = writer.Execute(setting);
        }

        async Task ReadAsync()
        {
            try
            {
                await SqliteSnapshot.RestoreAsync(writer, pipe.Reader, static () => { }, token).ConfigureAwait(false);
            }
            finally
            {
                await pipe.Reader.CompleteAsync().ConfigureAwait(false);
            }
        }

        async Task WriteAsync()
        {
            Exception? failure = null;
            try
            {
                await view.WriteAsync(pipe.Writer, token).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                // The reader throws it, and rolls back.
                failure = error;
            }

            await pipe.Writer.CompleteAsync(failure).ConfigureAwait(false);
        }
    }

    /// <returns>False if another connection is reading.</returns>
    internal static bool TryTruncateWal(DbConnection writer) =>
        writer.Column<long>("PRAGMA wal_checkpoint(TRUNCATE)") is [0];

    /// <returns>The statement that restores the connection's setting.</returns>
    private static string BeginZeroing(DbConnection writer)
    {
        long mode = writer.Column<long>("PRAGMA secure_delete")[0];
        _ = writer.Execute("PRAGMA secure_delete = 1");
        return $"PRAGMA secure_delete = {(mode == 2 ? "fast" : $"{mode}")}";
    }
}
