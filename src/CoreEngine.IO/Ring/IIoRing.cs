using System;
using System.Collections.Generic;

namespace CoreEngine.IO.Ring;

/// <summary>A file operation. Paths are relative to the ring's directory.</summary>
internal enum IoKind : byte
{
    /// <summary>Opens <see cref="IoOp.Path"/>; the result is the file's number in this ring.</summary>
    Open,

    /// <summary>Closes <see cref="IoOp.File"/>.</summary>
    Close,

    /// <summary>Reads <see cref="IoOp.Length"/> bytes at <see cref="IoOp.Offset"/>; returns the count.</summary>
    Read,

    /// <summary>Writes a buffer; durable on completion only with <see cref="IoFlags.Durable"/>.</summary>
    Write,

    /// <summary>fdatasync of <see cref="IoOp.File"/>.</summary>
    Sync,

    /// <summary>Writes zeroes to a range (not just allocates it), and extends the file if needed.</summary>
    Zero,

    /// <summary>
    /// Renames <see cref="IoOp.Path"/> to <see cref="IoOp.TargetPath"/> (replaces it); not durable before
    /// <see cref="SyncDirectory"/>.
    /// </summary>
    Rename,

    /// <summary>Deletes <see cref="IoOp.Path"/>.</summary>
    Delete,

    /// <summary>fsync of the directory, which makes creations, renames and deletions durable.</summary>
    SyncDirectory,
}

[Flags]
internal enum IoFlags : byte
{
    None = 0,

    /// <summary>
    /// Write: completes only after the data is on stable storage, using RWF_DSYNC or an fsync.
    /// <c>SegmentedLog.OnBatch</c> decides when a log write counts as durable.
    /// </summary>
    Durable = 1,

    /// <summary>Open: bypass the page cache if possible. Buffers and offsets must be 4 KiB aligned.</summary>
    Direct = 2,

    /// <summary>Open: create the file.</summary>
    Create = 4,

    /// <summary>Open: read only.</summary>
    ReadOnly = 8,

    /// <summary>May be slow: must not delay other operations.</summary>
    Background = 16,

    /// <summary>Zero: the range holds no data, so allocating it is enough where the file system can.</summary>
    MayAllocate = 32,
}

/// <summary>One operation. The ring owns the buffer from enqueuing until the completion is reaped.</summary>
internal readonly record struct IoOp(
    IoKind Kind,
    IoFlags Flags,
    int File,
    long Offset,
    nint Buffer,
    int Length,
    string? Path = null,
    string? TargetPath = null);

/// <summary>The completion of an operation.</summary>
/// <param name="Result">A byte count, a file number or a negative errno.</param>
internal readonly record struct IoEvent(ulong Token, int Result);

/// <summary>The asynchronous interface for a shard's disk I/O: portable, io_uring or simulated.</summary>
/// <remarks>
/// Only <see cref="Wake"/> may be called outside the shard's thread. Completions may arrive in any order. A failed
/// write or fsync is reported, not retried; <see cref="RetryingRing"/> describes the one exception.
/// </remarks>
internal interface IIoRing : IDisposable
{
    /// <summary>One line for logs and INFO: the directory, and how writes are made durable.</summary>
    string Description { get; }

    /// <summary>Names of the files in the directory, sorted (ordinal). Blocking, for recovery only.</summary>
    IReadOnlyList<string> ListFiles();

    /// <summary>Queues an operation. False if the ring is full: reap, then retry.</summary>
    bool TryEnqueue(in IoOp op, ulong token);

    /// <summary>Starts the queued operations without reaping completions.</summary>
    void Submit()
    {
        // Many rings start an operation when it is queued.
    }

    /// <summary>Starts the queued operations and reaps completions; parks if there are none.</summary>
    /// <param name="timeoutNs">The longest time to park; 0 polls.</param>
    /// <returns>The number of events written.</returns>
    int SubmitAndReap(Span<IoEvent> events, long timeoutNs);

    /// <summary>Ends the current or next park. Cheap if the thread is not parked.</summary>
    void Wake();
}
