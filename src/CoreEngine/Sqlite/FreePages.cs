using System.Data.Common;

namespace CoreEngine.Sqlite;

/// <summary>Returns the pages of deleted rows to the file system.</summary>
internal static class FreePages
{
    private const long Incremental = 2;

    /// <summary>So many pages, or one such part of the file, stay free for new rows.</summary>
    private const long KeptPages = 1024;
    private const long FileParts = 8;

    /// <summary>Chooses a new file's layout, unless the factory has. Returns whether its pages can be released.
    /// </summary>
    internal static bool Prepare(DbConnection writer, bool isNew)
    {
        if (isNew && writer.Column<long>("PRAGMA auto_vacuum") is [0])
        {
            // The factory may have written the header already, and then only VACUUM changes it.
            _ = writer.Execute($"PRAGMA auto_vacuum = {Incremental}; VACUUM");
        }

        return writer.Column<long>("PRAGMA auto_vacuum") is [Incremental];
    }

    /// <summary>Runs in each batch's transaction, so it moves about as many pages as the batch has freed.</summary>
    internal static void Release(DbConnection writer)
    {
        long free = writer.Column<long>("PRAGMA freelist_count")[0];
        if (free <= KeptPages)
        {
            return;
        }

        long used = writer.Column<long>("PRAGMA page_count")[0] - free;
        long excess = free - long.Max(KeptPages, used / FileParts);
        if (excess > 0)
        {
            _ = writer.Execute($"PRAGMA incremental_vacuum({excess})");
        }
    }
}
