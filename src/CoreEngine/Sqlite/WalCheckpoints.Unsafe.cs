using System.Data.Common;
using System.Runtime.InteropServices;
using System.Threading;

namespace CoreEngine.Sqlite;

/// <summary>Makes a long reader checkpoint the WAL that has grown behind it, while commands continue.</summary>
/// <remarks>SQLite would leave all of that to the next commit, which then takes seconds.</remarks>
internal sealed unsafe class WalCheckpoints(DbConnection writer)
{
    private const int RoundsMax = 8;

    /// <summary>The connection factory's threshold. Zero if the application runs the checkpoints itself.</summary>
    private readonly long _pages = writer.Column<long>("PRAGMA wal_autocheckpoint")[0];
    private int _readers;
    private bool _isPaused;

    /// <summary>On the writer's thread. <see cref="EndRead"/> must follow.</summary>
    internal void BeginRead() => Interlocked.Increment(ref _readers);

    /// <summary>On the writer's thread: turns its automatic checkpoints off while there is a reader.</summary>
    internal void BeforeBatch()
    {
        bool hasReaders = Volatile.Read(ref _readers) > 0;
        if (hasReaders != _isPaused)
        {
            _ = writer.Execute($"PRAGMA wal_autocheckpoint = {(hasReaders ? 0 : _pages)}");
            _isPaused = hasReaders;
        }
    }

    /// <summary>Any thread: ends the reader's transaction, and checkpoints until little is left.</summary>
    internal void EndRead(DbConnection reader)
    {
        try
        {
            reader.RollBack();
            _ = reader.Execute("PRAGMA synchronous = NORMAL");
            for (long round = 0, before = 0; round < RoundsMax && _pages > 0; round++)
            {
                long copied = reader.Query("PRAGMA wal_checkpoint(PASSIVE)", static row => row.GetInt64(2))[0];
                if (copied - before < _pages || !TrySync(reader))
                {
                    break;
                }

                before = copied;
            }
        }
        catch (DbException)
        {
            // As after an automatic checkpoint that fails: the WAL keeps the pages, and the next commit tries again.
        }
        finally
        {
            _ = Interlocked.Decrement(ref _readers);
        }
    }

    /// <summary>SQLite syncs the database only after a checkpoint that reaches the WAL's end, which will be the
    /// writer's. This makes that fsync short. Closing a descriptor of our own would drop SQLite's locks.</summary>
    private static bool TrySync(DbConnection reader)
    {
        // See sqlite3_file and sqlite3_io_methods: https://sqlite.org/c3ref/io_methods.html.
        const int FilePointer = 7, SyncSlot = 5, SyncNormal = 2;
        nint** file = null;
        return Sqlite3.HandleOf(reader) is SafeHandle handle
            && Sqlite3.Api.FileControl(handle.DangerousGetHandle(), null, FilePointer, (int*)&file) == 0
            && ((delegate* unmanaged<nint**, int, int>)(*file)[SyncSlot])(file, SyncNormal) == 0;
    }
}
