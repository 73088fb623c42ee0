using System;
using System.Data.Common;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.IO;

namespace CoreEngine.Sqlite;

/// <summary>Checkpoints the WAL that has grown behind a long reader, while commands continue.</summary>
/// <remarks>SQLite would leave all of that to the next commit, which then takes seconds. The reader's thread cannot do
/// it either, because an engine that stops waits for that thread. Nor can the pool, whose threads may be waiting.
/// </remarks>
internal sealed unsafe class WalCheckpoints(DbConnection writer)
{
    private const int RoundsMax = 8;

    /// <summary>The connection factory's threshold. Zero if the application runs the checkpoints itself.</summary>
    private readonly long _pages = writer.Column<long>("PRAGMA wal_autocheckpoint")[0];
    private readonly bool _isWriterOnly =
        HasResetBug(Version.Parse(writer.Column<string>("SELECT sqlite_version()")[0]));
    private readonly WalTruncation _truncation = new(writer);
    private readonly Lock _gate = new();
    private int _readers;
    private bool _isPaused;
    private bool _isRunning;

    /// <summary>The connection for the next checkpoint, which serves all readers that have ended by then.</summary>
    private DbConnection? _next;

    /// <summary>On the writer's thread: whether its commits keep the WAL small.</summary>
    internal bool AreAutomatic => _pages > 0 && !_isPaused;

    /// <inheritdoc cref="WalTruncation.FileBytes"/>
    internal long FileBytes => _truncation.FileBytes;

    /// <summary>On the writer's thread, before a reader's transaction: runs a checkpoint that was left to the next
    /// commit. Otherwise the WAL would never restart while one reader follows another.</summary>
    internal void BeforeRead()
    {
        try
        {
            if (_isWriterOnly && _isPaused && _pages > 0 && Volatile.Read(ref _readers) == 0)
            {
                _ = writer.Execute("PRAGMA wal_checkpoint(PASSIVE)");
            }
        }
        catch (DbException)
        {
            // The WAL keeps the pages, and a database on a full disk can still be read.
        }
    }

    /// <summary>On the writer's thread. <see cref="EndRead"/> must follow.</summary>
    internal void BeginRead() => Interlocked.Increment(ref _readers);

    /// <summary>On the writer's thread: turns its automatic checkpoints off while there is a reader.</summary>
    internal void BeforeBatch()
    {
        _truncation.BeforeBatch();
        bool hasReaders = Volatile.Read(ref _readers) > 0;
        if (hasReaders != _isPaused)
        {
            _ = writer.Execute($"PRAGMA wal_autocheckpoint = {(hasReaders ? 0 : _pages)}");
            _isPaused = hasReaders;
        }
    }

    /// <summary>Any thread: ends the reader's transaction, and takes over its connection.</summary>
    internal void EndRead(DbConnection reader)
    {
        DbConnection? unused = reader;
        try
        {
            reader.RollBack();
            if (_isWriterOnly)
            {
                return;
            }

            lock (_gate)
            {
                if (!_isRunning)
                {
                    Ambient.StartThread("coreengine-wal", Step);
                }

                (unused, _next, _isRunning) = (_next, reader, true);
            }
        }
        catch (Exception error) when (error is OutOfMemoryException or ThreadStartException)
        {
            // The process is at its limit of threads or file descriptors, so the next commit checkpoints.
        }
        finally
        {
            if (unused is not null)
            {
                _ = Interlocked.Decrement(ref _readers);
                unused.Dispose();
            }
        }
    }

    /// <summary>Blocks until no checkpoint is running or due, or until the token is cancelled.</summary>
    internal void Wait(CancellationToken cancellationToken) => _ = Ambient.SpinUntil(
        () => !Volatile.Read(ref _isRunning) || cancellationToken.IsCancellationRequested, Timeout.Infinite);

    /// <summary>These versions lose pages if one connection's commit restarts the WAL while another connection begins
    /// a checkpoint: https://sqlite.org/wal.html#the_wal_reset_bug.</summary>
    private static bool HasResetBug(Version version) => version < new Version(3, 51, 3)
        && version is not ({ Minor: 50, Build: >= 7 } or { Minor: 44, Build: >= 6 });

    private bool Step()
    {
        if (TakeNext() is not { } reader)
        {
            return false;
        }

        try
        {
            using (reader)
            {
                Checkpoint(reader);
            }
        }
        catch (Exception)
        {
            // As after an automatic checkpoint that fails: the WAL keeps the pages, and the next commit retries.
        }

        _ = Interlocked.Decrement(ref _readers);
        return true;
    }

    private DbConnection? TakeNext()
    {
        lock (_gate)
        {
            DbConnection? next = _next;
            (_next, _isRunning) = (null, next is not null);
            return next;
        }
    }

    /// <summary>Repeats until little is left.</summary>
    private void Checkpoint(DbConnection reader)
    {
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
