using System;
using CoreEngine.IO.Ring;

namespace CoreEngine.IO.Log;

/// <summary>How much space the log has left, and what it does on a full disk.</summary>
internal sealed partial class SegmentedLog
{
    /// <summary>With less space than this in the last segment, the log counts as exhausted.</summary>
    private const long ReserveBytes = 256 * 1024;

    /// <summary>File size of the newest segment: less than <see cref="SegmentBytes"/> for a short one.</summary>
    private long _newestBytes;

    /// <summary>Copies old entries forward; the log's owner starts and steps it.</summary>
    internal EntryRelocation Relocation { get; }

    /// <summary>The disk had no space for another segment: see <see cref="RetrySpares"/>.</summary>
    internal bool IsOutOfSpace => _spares.IsOutOfSpace;

    /// <summary>The log has used less than half of a short first segment, and nothing else has called for a spare.
    /// </summary>
    internal bool IsSmall => _segments.Newest.Sequence == LogFormat.FirstSegment && _newestBytes < SegmentBytes
        && BytesLeftInSegment - StagedBytes > _newestBytes / 2
        && _spares is { Count: 0, IsOutOfSpace: false, ErasedBefore: 0 };

    /// <summary>The owner expects the disk to fit the spares later, so a log that <see cref="IsSmall"/> has none.
    /// </summary>
    internal bool MayDeferSpares { get; set; }

    /// <summary>A write is waiting for space on a copy-on-write file system.</summary>
    internal bool IsWriteBlocked => _ring is RetryingRing { IsWaitingForSpace: true };

    /// <summary>
    /// The disk is full and fewer than two spare segments are left: the loop refuses proposals, while votes and trim
    /// markers are still written.
    /// </summary>
    internal bool IsFull => (IsOutOfSpace && _spares.Count < Math.Min(2, _options.SparesWanted)) || IsWriteBlocked;

    /// <summary>The disk is full, and the remaining log space is needed for the records that free it.</summary>
    /// <remarks>Where possible this begins within the current segment, which keeps the last spare for
    /// <see cref="ReleaseSpare"/>.</remarks>
    internal bool IsOnReserve =>
        IsFull && (BytesLeftInSegment < SegmentBytes / 4 ? BytesLeft : BytesLeftInSegment) < SegmentBytes / 2;

    /// <summary>The disk is full, and only the last spare and half a segment are left: HotStuff's reserve.</summary>
    /// <remarks>Its snapshots need log entries, so the reserve lasts even if the spare is released for one.</remarks>
    internal bool IsNearlySpent => IsWriteBlocked || (IsFull && BytesLeft < SegmentBytes + (SegmentBytes / 2));

    /// <summary>Not even a vote is sure to fit: the disk is full, there is no spare, and this segment ends soon.
    /// </summary>
    internal bool IsExhausted => IsOutOfSpace && BytesLeft < ReserveBytes && !_spares.IsRunning;

    /// <summary>Bytes that can be written without allocating disk space.</summary>
    internal long BytesLeft => BytesLeftInSegment + _spares.ReadyBytes;

    /// <summary>Relocation has one read in flight; while it is overdue, the writers get no more than that.</summary>
    private int WritesAllowed => Relocation.IsOverdue ? 1 : InFlightCredit;

    private bool NeedsAnySegment =>
        IsOutOfSpace && !_isRolling && (BytesLeftInSegment < ReserveBytes || !FitsSegment(Staging));

    private long BytesLeftInSegment => _newestBytes - NextOffset;

    /// <summary>After the disk was full: tries to prepare segments again. Call it on a slow tick.</summary>
    internal void RetrySpares()
    {
        _spares.Retry();
        if (Fault is null)
        {
            _spares.Pump();
        }
    }

    /// <inheritdoc cref="SpareSegments.IsGrowthLimited"/>
    internal void LimitGrowth(bool isLimited) => _spares.IsGrowthLimited = isLimited;

    /// <summary>Deletes a spare segment, if there is one, so that other files can use its space.</summary>
    internal void ReleaseSpare() => _spares.Release();

    /// <summary>Requests a feature bit in the superblock. It is durable before a later trim deletes a file.</summary>
    internal void RequireFeature(uint feature) => _superblockWriter.Require(feature);

    /// <summary>Requests feature bits, and returns true once they are durable. Call again after a completion.</summary>
    internal bool TryUseFeatures(uint features)
    {
        RequireFeature(features);
        bool isDurable = (_superblockWriter.DurableFeatures & features) == features;
        if (!isDurable && Fault is null && !_isClosed)
        {
            _superblockWriter.Pump();
        }

        return isDurable;
    }
}
