using System;
using System.IO;
using System.Threading;

namespace CoreEngine.Context;

/// <summary>Keeps the log from taking the disk space that the next large snapshot needs. Without that snapshot, the log
/// could never shrink again.</summary>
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

    private DriveInfo? _volume;
    private volatile bool _isMeasuring;
    private long _dueNs;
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

        long progress = (long)shard.Log.StagedEnd + shard.Snapshots.BytesWritten;
        if (_isMeasuring || (progress < _dueProgress && (IsAmple || shard.Now < _dueNs)))
        {
            return;
        }

        (_dueProgress, _dueNs) = (progress + (shard.Log.SegmentBytes / 8), shard.Now + PeriodNs);
        (_largest, _unfinished) = shard.Snapshots.MeasureFiles();
        if (_largest <= shard.Log.SegmentBytes)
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
