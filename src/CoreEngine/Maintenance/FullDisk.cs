using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.Proposals;

namespace CoreEngine.Maintenance;

/// <summary>Reports a full disk, and gives the remaining space to the snapshots that can free it.</summary>
internal sealed class FullDisk(ShardContext shard)
{
    /// <summary>After snapshot activity the log allocates no new segment for this long.</summary>
    private const long SnapshotPriorityNs = 1_500_000_000;

    /// <summary>Snapshots that keep coming delay the log's next attempt by at most this.</summary>
    private const long DelayNsMax = 4_000_000_000;

    /// <summary>A failing attempt writes up to a segment of zeroes, so the interval doubles up to this.</summary>
    private const long IntervalNsMax = 2_000_000_000;

    private long _intervalNs = ProposalTracker.PeriodNs;
    private bool _wasFull;
    private bool _wasBlocked;
    private long _failures;
    private long _snapshotBytes;
    private long _retryAtNs;
    private long _retriedAtNs;

    internal void Turn()
    {
        SegmentedLog log = shard.Log;
        shard.SnapshotSpace?.Turn();
        if (shard.Snapshots.OutOfSpaceFailures != _failures || (log.IsWriteBlocked && !_wasBlocked))
        {
            log.ReleaseSpare();
            (_retriedAtNs, _retryAtNs) = (shard.Now, shard.Now + SnapshotPriorityNs);
        }

        (_failures, _wasBlocked) = (shard.Snapshots.OutOfSpaceFailures, log.IsWriteBlocked);
        if (log.IsOutOfSpace)
        {
            RetrySpares(log);
        }
        else
        {
            _intervalNs = ProposalTracker.PeriodNs;
        }

        if (shard.IsLogFull != _wasFull)
        {
            _wasFull = shard.IsLogFull;
            shard.TurnAgain = true;
            shard.DiskProblem = _wasFull
                ? $"disk: the volume of {shard.Options.Directory} is full, so this replica refuses writes (LogFull). "
                    + $"It is trying to delete old log segments (segments in use: {log.Segments.Count}, each of "
                    + $"{log.SegmentBytes >> 20} MiB). If writes do not resume, free space on the volume or enlarge "
                    + "it; the space that the next snapshot needs counts as used"
                : null;
            shard.Options.Report(
                _wasFull ? LogEvent.DiskFull : LogEvent.DiskSpaceRecovered,
                shard.DiskProblem
                    ?? $"disk: the log in {shard.Options.Directory} has space again; writes are accepted");
        }
    }

    private void RetrySpares(SegmentedLog log)
    {
        // A failing attempt takes all free space for a moment, which would make a snapshot fail as well.
        if (shard.Snapshots.BytesWritten != _snapshotBytes)
        {
            _snapshotBytes = shard.Snapshots.BytesWritten;
            _retryAtNs = long.Min(shard.Now + SnapshotPriorityNs, _retriedAtNs + DelayNsMax);
        }

        if (shard.Now >= _retryAtNs && !log.IsWriteBlocked)
        {
            (_retriedAtNs, _retryAtNs) = (shard.Now, shard.Now + _intervalNs);
            _intervalNs = long.Min(2 * _intervalNs, IntervalNsMax);
            log.RetrySpares();
        }
    }
}
