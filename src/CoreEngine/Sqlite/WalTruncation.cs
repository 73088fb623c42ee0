using System.Data.Common;
using System.IO;

namespace CoreEngine.Sqlite;

/// <summary>Shrinks a WAL file that has grown behind a long reader or a large transaction.</summary>
/// <remarks>SQLite would keep its size. That wastes the disk, and overwriting a page that has left the page cache
/// costs a read. A commit does the truncation, so the limit falls in steps.</remarks>
internal sealed class WalTruncation(DbConnection writer)
{
    /// <summary>The size that is kept, and the step, in checkpoint thresholds. About 32 MiB by default.</summary>
    private const int Thresholds = 8;

    /// <summary>Zero if the connection factory sets a limit, or the application runs the checkpoints.</summary>
    private readonly long _stepBytes = writer.Column<long>("PRAGMA journal_size_limit")[0] >= 0
        ? 0
        : Thresholds * writer.Column<long>("PRAGMA wal_autocheckpoint")[0] * writer.Column<long>("PRAGMA page_size")[0];

    private readonly FileInfo _file =
        new(writer.Query("PRAGMA database_list", static row => row.GetString(2))[0] + "-wal");

    private long _limitBytes;

    /// <summary>Any thread: the size of the WAL.</summary>
    internal long FileBytes => new FileInfo(_file.FullName) is { Exists: true } file ? file.Length : 0;

    /// <summary>On the writer's thread.</summary>
    internal void BeforeBatch()
    {
        if (_stepBytes == 0)
        {
            return;
        }

        _file.Refresh();
        long limitBytes = _stepBytes * long.Max(1, _file.Exists ? (_file.Length - 1) / _stepBytes : 0);
        if (limitBytes != _limitBytes)
        {
            _ = writer.Execute($"PRAGMA journal_size_limit = {limitBytes}");
            _limitBytes = limitBytes;
        }
    }
}
