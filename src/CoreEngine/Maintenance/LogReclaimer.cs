using System.Collections.Generic;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.Loop;
using CoreEngine.Recovery;

namespace CoreEngine.Maintenance;

/// <summary>Keeps a shard's disk use proportional to its live state, by releasing what pins the oldest segments.
/// </summary>
/// <remarks>Shard's thread only. It works in rounds: one after each new segment, when the disk fills up, and with
/// backoff while groups remain due. Rounds need no deadline: the loop turns at least once a second.</remarks>
internal sealed class LogReclaimer(EngineLoop loop, GroupRecovery recovery) : IShardService
{
    private const int JobsMax = 8;
    private const long RetryNsMin = 250_000_000;
    private const long RetryNsMax = 8_000_000_000;

    private readonly ReclaimPolicy _policy = new(loop);
    private readonly FullDisk _fullDisk = new(loop.Shard);
    private readonly HistoryErasures _histories = new(loop);
    private readonly Queue<DueGroup> _due = new();
    private readonly List<ReclaimJob> _jobs = [];

    /// <summary>The groups that were reported as stuck since the last round that made progress.</summary>
    private readonly HashSet<uint> _reported = [];
    private (ulong Segment, bool IsFull) _plannedFor;
    private ulong _neededBefore;
    private long _retryNs = RetryNsMin;
    private long _retryAtNs = long.MaxValue;
    private long _startAtNs;

    internal LogErasure Erasure { get; } = new(loop);

    public long NextDeadline => _histories.NextDeadline;

    /// <summary>Some group's entries can be neither trimmed nor copied.</summary>
    internal bool IsStuck => _reported.Count > 0;

    /// <summary>Runs before the turn's writes are staged.</summary>
    public void BeforeWrite()
    {
        _fullDisk.Turn();
        _histories.Turn();
        if (Erasure.TryBegin())
        {
            Replan();
        }

        if (_jobs.Count == 0 && _due.Count == 0 && !TryBeginRound())
        {
            return;
        }

        while (_jobs.Count < JobsMax && _due.TryDequeue(out DueGroup next))
        {
            _jobs.Add(new ReclaimJob(loop, recovery, _policy, next.Line, next.BeforeLsn, next.KeepsEntries));
        }

        for (int i = 0; i < _jobs.Count; i++)
        {
            if (_jobs[i].Step())
            {
                Report(_jobs[i]);
                _jobs.RemoveAt(i--);
                loop.Shard.Log.RequestTrim();
                loop.Shard.TurnAgain = true;
            }
        }

        if (_jobs.Count == 0 && _due.Count == 0)
        {
            EndRound();
        }
    }

    /// <summary>Starts a round soon, because a group has left the shard or an erasure has begun.</summary>
    internal void Replan() => (_retryAtNs, _retryNs) = (loop.Shard.Now, RetryNsMin);

    private bool TryBeginRound()
    {
        SegmentedLog log = loop.Shard.Log;
        (ulong Segment, bool) state = (log.Segments.Newest.Sequence, log.IsFull);
        if (_startAtNs == 0)
        {
            // Give the application time to open its groups: a snapshot is better than a copy.
            (_startAtNs, _plannedFor.Segment) = (loop.Shard.Now + (4 * RetryNsMin), state.Segment);
            _retryAtNs = _startAtNs;
        }

        bool isStarting = loop.Shard.Now < _startAtNs && state.Segment == _plannedFor.Segment;
        if (isStarting || log.IsTrimSuspended || (state == _plannedFor && loop.Shard.Now < _retryAtNs))
        {
            return false;
        }

        (_plannedFor, _retryAtNs) = (state, long.MaxValue);
        _neededBefore = log.Index.Needed();
        _policy.Plan(_due);
        return _due.Count > 0;
    }

    private void EndRound()
    {
        if (loop.Shard.Log.Index.Needed() > _neededBefore)
        {
            (_retryAtNs, _startAtNs, _retryNs) = (loop.Shard.Now, loop.Shard.Now, RetryNsMin);
            _reported.Clear();
            return;
        }

        _retryAtNs = loop.Shard.Now + _retryNs;
        _retryNs = long.Min(2 * _retryNs, RetryNsMax);
    }

    private void Report(ReclaimJob job)
    {
        if (job.Obstacle is { } obstacle && _reported.Add(job.Group))
        {
            loop.Shard.Options.Report(
                LogEvent.ReclaimBlocked,
                $"disk: group {job.Group} keeps old log segments from being deleted: {obstacle}. Keep the group open "
                + "until it has been repaired from other replicas or has taken a snapshot");
        }
    }
}
