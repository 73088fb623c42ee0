using System.Data.Common;

namespace CoreEngine.Sqlite;

/// <summary>Returns the pages of deleted rows to the file system.</summary>
internal sealed class FreePages(DbConnection writer)
{
    private const long Incremental = 2;

    /// <summary>So many pages, or one such part of the file, stay free for new rows.</summary>
    private const long KeptPages = 1024;
    private const long FileParts = 8;
    private const long StepPages = 1000;
    private const int StepsMax = 8;
    private const int RetryBatches = 100;

    private long _pausedBatches;

    /// <summary>Chooses a new file's layout, unless the factory has. Null if the file cannot shrink.</summary>
    internal static FreePages? Prepare(DbConnection writer, bool isNew)
    {
        if (isNew && writer.Column<long>("PRAGMA auto_vacuum") is [0])
        {
            // The factory may have written the header already, and then only VACUUM changes it.
            _ = writer.Execute($"PRAGMA auto_vacuum = {Incremental}; VACUUM");
        }

        return writer.Column<long>("PRAGMA auto_vacuum") is [Incremental] ? new(writer) : null;
    }

    /// <summary>Runs after a batch. Each step commits, so the WAL stays small; later batches do what is left.</summary>
    internal void Release()
    {
        if (--_pausedBatches > 0)
        {
            return;
        }

        try
        {
            for (int step = 0; step < StepsMax && CountExcess() is > 0 and long excess; step++)
            {
                _ = writer.Execute($"PRAGMA incremental_vacuum({long.Min(excess, StepPages)})");
            }
        }
        catch (DbException)
        {
            // Moving pages needs space, and no command depends on it. A broken disk fails the next batch too.
            _pausedBatches = RetryBatches;
        }
    }

    private long CountExcess()
    {
        long free = writer.Column<long>("PRAGMA freelist_count")[0];
        if (free <= KeptPages)
        {
            return 0;
        }

        long used = writer.Column<long>("PRAGMA page_count")[0] - free;
        return free - long.Max(KeptPages, used / FileParts);
    }
}
