using System;
using System.IO;
using System.Threading;

namespace CoreEngine.Context;

/// <summary>Keeps the log from taking the disk space that the next large snapshot needs. Without that snapshot, the log
/// could never shrink again. It also lets a small log do without spares while the volume has plenty of space.</summary>
/// <remarks>Shard's thread only. A worker measures the volume, because a failing disk may not answer. A snapshot of
/// less than a segment needs none of this: it can be given a spare.</remarks>
internal sealed class SnapshotSpace(ShardContext shard) : IThreadPoolWorkItem
{
    private const long Unknown = long.MaxValue / 2;
    private const long PeriodNs = 100_000_000;

    /// <summary>The log may prepare this many segments between two measurements.</summary>
    private const int MarginSegments = 3;

    /// <summary>A log with no more segments in use has nothing to free.</summary>
    private const int SegmentsMin = 2;

    /// <summary>Spares are also the reserve for a full disk, so a small log takes them once the volume has less free
    /// space than this. It checks once in each period.</summary>
    private const int PlentySegments = 16;
    private const long SmallLogPeriodNs = 10_000_000_000;

    private DriveInfo? _volume;
    private volatile bool _isMeasuring;
    private long _measuredNs;
    private long _dueProgress;
    private long _largest;
    private long _unfinished;

    /// <summary>The free space, and what unfinished snapshots have taken of it.</summary>
    private long _available = Unknown;

    /// <summary>A snapshot may take its time, although the log grows meanwhile.</summary>
    internal bool IsAmple => Volatile.Read(ref _available) > (4 * _largest) + Margin;

    private long Margin => MarginSegments * shard.Log.SegmentBytes;

    internal void Turn()
    {
        // The state may have grown. If its snapshot cannot fit anyway, stopping the log would gain nothing.
        long surplus = Volatile.Read(ref _available) - _largest;
        bool isTight = surplus > -Margin && surplus < (_largest / 8) + Margin;
        shard.Log.LimitGrowth(isTight && shard.Log.Segments.Count > SegmentsMin);

        // HotStuff cannot free a full disk without its reserve.
        bool isSmall = shard.TrustsPeers && shard.Log.IsSmall;
        shard.Log.MayDeferSpares = isSmall && surplus > PlentySegments * shard.Log.SegmentBytes;

        long progress = (long)shard.Log.StagedEnd + shard.Snapshots.BytesWritten;
        long dueNs = !IsAmple ? _measuredNs + PeriodNs : isSmall ? _measuredNs + SmallLogPeriodNs : long.MaxValue;
        if (_isMeasuring || (progress < _dueProgress && shard.Now < dueNs))
        {
            return;
        }

        (_dueProgress, _measuredNs) = (progress + (shard.Log.SegmentBytes / 8), shard.Now);
        (_largest, _unfinished) = shard.Snapshots.MeasureFiles();
        if (_largest <= shard.Log.SegmentBytes && !isSmall)
        {
            _available = Unknown;
            return;
        }

        _isMeasuring = true;
        shard.Workers.Run(this);
    }

    public void Execute()
    {
        try
        {
            // A file system without a size, such as ramfs, reports no free space either.
            _volume ??= new(Path.GetFullPath(shard.Options.Directory));
            Volatile.Write(ref _available, _volume.TotalSize > 0 ? _volume.AvailableFreeSpace + _unfinished : Unknown);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            // An in-memory cluster has no volume. The log's own writes report a disk that fails.
            Volatile.Write(ref _available, Unknown);
        }

        _isMeasuring = false;
    }
}
