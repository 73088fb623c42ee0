using CoreEngine.Context;
using CoreEngine.Threading;

namespace CoreEngine.Loop;

/// <summary>
/// Delays a small write so that more proposals can join it. Resumed callers usually propose again at once. If a write
/// starts with the first of them, the rest wait for its fsync and the load splits into two alternating halves: twice
/// the writes and nearly twice the latency. So small batches wait until the previous proposals have completed and their
/// callers have resumed, or longer if <see cref="EngineOptions.GatherFor"/> says so.
/// </summary>
/// <remarks>
/// This pays off only while the wait is shorter than a write or two. With distant followers, or if processing takes
/// longer than the disk, overlapping two halves is better, and <see cref="AdaptiveWait"/> backs off. Shard's thread
/// only.
/// </remarks>
internal sealed class BatchDelay(EngineLoop loop)
{
    /// <summary>The longest wait, as a multiple of the last write's duration.</summary>
    private const int WritesWaited = 2;

    private const long WaitNsMax = 1_000_000;

    /// <summary>Callers resume within this time unless one blocks. Worth waiting even if writes take no time.</summary>
    private const long CallersNs = 100_000;

    /// <summary>Added to the wait for the callers of a <see cref="CallBatch"/>, who each send a reply first.</summary>
    private const long BatchCallersNs = 1_000_000;

    /// <summary>With more groups, some caller is always about to propose, and waiting lengthens turns.</summary>
    private const int GroupsMax = 16;

    private readonly long _configuredNs = ShardContext.Nanoseconds(loop.Shard.Options.GatherFor);
    private long _configuredUntil;
    private long _resumedUntil;
    private bool _hasTaken;

    /// <summary>When the proposals now being written were dequeued; 0 if none are being written.</summary>
    private long _takenAt;
    private AdaptiveWait _round;

    /// <summary>When a write of proposals, or their completion, last ended.</summary>
    private long _endedAt;

    /// <summary>The last proposal came alone, after a pause that no delay would have bridged. Delays would then only
    /// cost wake-ups.</summary>
    private bool _isSparse;

    private bool MayPayOff => !_isSparse && loop.Schedule.LedAwake <= GroupsMax;

    /// <summary>The shard may sleep through small proposals: a timer or an acknowledgement will wake it.</summary>
    internal bool IsTimed => loop.Shard.Now < _configuredUntil || (_round.Lasts(loop.Shard.Now) && AnyInLog);

    /// <summary>The shard may sleep until the callers of completed proposals have resumed.</summary>
    internal bool IsForCallers =>
        (loop.Shard.Now < _resumedUntil || _round.Lasts(loop.Shard.Now)) && !loop.Shard.Completions.AreAllTaken;

    /// <summary>The latest end of the current delay. Monotonic nanoseconds.</summary>
    internal long Until =>
        loop.Shard.Now < _configuredUntil ? _configuredUntil
        : IsTimed || IsForCallers ? long.Max(_round.Until, _resumedUntil)
        : long.MaxValue;

    private bool AnyInLog => loop.Proposals.InLog > 0;

    /// <summary>Whether a group's small batch must wait for more proposals.</summary>
    internal bool Holds(GroupRuntime group) =>
        loop.Shard.Now < _configuredUntil
        || (_round.Lasts(loop.Shard.Now) && group.Pending.Undecided + group.Proposals.TrackedInLog > 0)
        || IsForCallers;

    /// <summary>Records that a group's proposals were dequeued in this turn.</summary>
    internal void Taken() => _hasTaken = true;

    /// <summary>Runs before a turn dequeues proposals. Starts a delay if the last write has just completed.</summary>
    internal void LogMoved()
    {
        bool isWritten = _takenAt != 0 && loop.Shard.Log.InFlight == 0;
        if (!isWritten && _round.Until == 0)
        {
            return;
        }

        bool isOver = !AnyInLog && loop.Shard.Completions.AreAllTaken;
        bool isWorthwhile = isWritten && !isOver && MayPayOff;
        long most = isWorthwhile ? long.Min(WritesWaited * (loop.Shard.Now - _takenAt), WaitNsMax) : 0;
        most += isWorthwhile && loop.Shard.Completions.HasBatchCallers ? BatchCallersNs : 0;
        _round.Turned(loop.Shard.Now, most, isOver);
        if (isWritten)
        {
            _takenAt = 0;
            _endedAt = loop.Shard.Now;
        }
    }

    /// <summary>Proposals completed in this turn, and their callers resume at its end.</summary>
    /// <remarks>This never extends a running delay, or an exhausted thread pool would hold up all proposals.</remarks>
    internal void ProposalsCompleted()
    {
        _endedAt = loop.Shard.Now;
        if (loop.Shard.Now >= _resumedUntil && MayPayOff)
        {
            _resumedUntil = loop.Shard.Now + CallersNs;
        }
    }

    /// <summary>Starts the configured delay once all groups of the turn have dequeued their proposals.</summary>
    internal void TurnTaken()
    {
        if (_hasTaken)
        {
            _configuredUntil = loop.Shard.Now + _configuredNs;
            _isSparse = loop.Proposals.InLog <= 1 && loop.Shard.Now - _endedAt > WaitNsMax;
            _takenAt = loop.Shard.Now;
            _hasTaken = false;
        }
    }
}
