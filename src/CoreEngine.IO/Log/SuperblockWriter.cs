using System;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Writes new superblock versions asynchronously: copies 0 and 1, then 2 and 3.</summary>
/// <remarks>Shard's thread only; one write in flight. Pending changes are merged into the next version.</remarks>
internal sealed class SuperblockWriter(IIoRing ring, int file, Superblock current) : IDisposable
{
    private const int HalfBytes = Superblock.FileBytes / 2;

    private readonly AlignedSlab _slab = new(Superblock.FileBytes);

    /// <summary>The last version whose write has started.</summary>
    private Superblock _written = current;

    /// <summary>That version plus the changes requested since.</summary>
    private Superblock _wanted = current;

    private bool _isRunning;

    /// <summary>The half that is in flight or due next: 0 or 1.</summary>
    private int _half;

    /// <summary>A version has been started, and its second half is not durable yet.</summary>
    private bool _isUpdating;

    /// <summary>The oldest segment according to all four durable copies.</summary>
    internal ulong DurableOldest { get; private set; } = current.OldestSegment;

    /// <summary>The feature bits that all four copies have.</summary>
    internal uint DurableFeatures { get; private set; } = current.Features;

    /// <summary>Requests a version that marks the segments before this one as deleted.</summary>
    internal void UpdateOldest(ulong oldestSegment)
    {
        Invariant.Holds(oldestSegment >= _wanted.OldestSegment);
        Invariant.Holds(oldestSegment <= _wanted.NewestSegment);
        _wanted = _wanted with { OldestSegment = oldestSegment };
    }

    /// <summary>Requests a version with a newer last segment and durable LSN.</summary>
    internal void Update(ulong newestSegment, ulong durableLsn)
    {
        Invariant.Holds(newestSegment >= _wanted.NewestSegment);
        Invariant.Holds(durableLsn >= _wanted.DurableLsn);
        _wanted = _wanted with { NewestSegment = newestSegment, DurableLsn = durableLsn };
    }

    /// <summary>Adds a feature bit to the next version.</summary>
    internal void Require(uint feature) => _wanted = _wanted with { Features = _wanted.Features | feature };

    internal void Pump()
    {
        if (_isRunning || (!_isUpdating && _wanted == _written))
        {
            return;
        }

        if (!_isUpdating)
        {
            _wanted = _wanted with { Version = _written.Version + 1 };
            _written = _wanted;
            _written.Write(_slab.GetSpan());
            _isUpdating = true;
            _half = 0;
        }

        int offset = _half * HalfBytes;
        var write = new IoOp(IoKind.Write, IoFlags.Durable, file, offset, _slab.Address + offset, HalfBytes);
        _isRunning = ring.TryEnqueue(in write, LogToken.Of(LogTokenKind.Superblock, 0));
    }

    /// <returns>Zero, or the errno of a failure that must stop the log.</returns>
    internal int OnEvent(int result)
    {
        Invariant.Holds(_isRunning);
        _isRunning = false;
        if (result != HalfBytes)
        {
            return result < 0 ? -result : Errno.Io;
        }

        _isUpdating = _half == 0;
        DurableOldest = _isUpdating ? DurableOldest : _written.OldestSegment;
        DurableFeatures = _isUpdating ? DurableFeatures : _written.Features;
        _half = 1 - _half;
        Pump();
        return 0;
    }

    /// <summary>Frees the buffer; no write may be in flight.</summary>
    public void Dispose() => _slab.Free();
}
