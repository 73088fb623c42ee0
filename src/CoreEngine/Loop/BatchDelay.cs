using CoreEngine.Context;
using CoreEngine.Threading;

namespace CoreEngine.Loop;

/// <summary>
/// For whom a small write waits. Hosts that were answered mostly propose again at once. A write that begins with the
/// first of them makes all others wait for its end, and from then on the load is in halves that take turns: twice the
/// writes, and nearly twice the time for each proposal. So what has come waits until the last ones are answered and
/// their hosts resumed, which takes a small part of the time of a write; and for longer where the host wants it
/// (<see cref="EngineOptions.GatherFor"/>). Many go at once.
/// </summary>
/// <remarks>
/// It pays while it takes less time than a write or two. Followers that are far away do not answer so soon; and where
/// hosts, machine and replicas are busy for longer than the medium, they had better work on one half while it writes
/// the other. Then <see cref="AdaptiveWait"/> gives it up for a while. Shard's thread only.
/// </remarks>
internal sealed class BatchDelay(EngineLoop loop)
{
    /// <summary>So many times the time of the last write it is worth to wait.</summary>
    private const int WritesWaited = 2;

    private const long WaitNsMax = 1_000_000;

    /// <summary>Hosts that were answered are resumed within it, unless one blocks or computes: it is worth to wait for
    /// them also where a write takes no time.</summary>
    private const long HostsNs = 100_000;

    /// <summary>Where more groups than these are written to, some host is on its way at any time, and each that waits
    /// makes turns longer.</summary>
    private const int GroupsMax = 16;

    private readonly long _hostNs = ShardContext.Nanoseconds(loop.Shard.Options.GatherFor);
    private long _hostUntil;
    private long _resumedUntil;
    private bool _hasTaken;

    /// <summary>When the last proposals were taken that this log is writing; 0: it has them all.</summary>
    private long _takenAt;
    private AdaptiveWait _round;

    /// <summary>The shard may sleep through small proposals: the clock, or an answer, wakes it in time.</summary>
    internal bool IsTimed => loop.Shard.Now < _hostUntil || (_round.Lasts(loop.Shard.Now) && AnyInLog);

    /// <summary>The shard may sleep until hosts that were answered are resumed.</summary>
    internal bool IsForHosts =>
        (loop.Shard.Now < _resumedUntil || _round.Lasts(loop.Shard.Now)) && !loop.Shard.Completions.AreAllTaken;

    /// <summary>When what waits now is let go at the latest. Monotonic nanoseconds.</summary>
    internal long Until =>
        loop.Shard.Now < _hostUntil ? _hostUntil
        : IsTimed || IsForHosts ? long.Max(_round.Until, _resumedUntil)
        : long.MaxValue;

    private bool AnyInLog => loop.Proposals.InLog > 0;

    /// <summary>A group's small proposals wait for others.</summary>
    internal bool Holds(GroupRuntime group) =>
        loop.Shard.Now < _hostUntil
        || (_round.Lasts(loop.Shard.Now) && group.Pending.Undecided + group.Proposals.NotedInLog > 0)
        || IsForHosts;

    /// <summary>A group's proposals were taken in this turn.</summary>
    internal void Taken() => _hasTaken = true;

    /// <summary>Before a turn takes proposals: the log may have completed the last ones.</summary>
    internal void LogMoved()
    {
        bool isWritten = _takenAt != 0 && loop.Shard.Log.InFlight == 0;
        if (!isWritten && _round.Until == 0)
        {
            return;
        }

        bool isOver = !AnyInLog && loop.Shard.Completions.AreAllTaken;
        bool isWorthwhile = isWritten && !isOver && loop.Schedule.LedAwake <= GroupsMax;
        long most = isWorthwhile ? long.Min(WritesWaited * (loop.Shard.Now - _takenAt), WaitNsMax) : 0;
        _round.Turned(loop.Shard.Now, most, isOver);
        _takenAt = isWritten ? 0 : _takenAt;
    }

    /// <summary>Proposals were answered in this turn: their hosts are resumed at its end.</summary>
    /// <remarks>Who is answered while others are waited for does not prolong that: a pool without a free thread would
    /// hold up all that come.</remarks>
    internal void Answered()
    {
        if (loop.Shard.Now >= _resumedUntil && loop.Schedule.LedAwake <= GroupsMax)
        {
            _resumedUntil = loop.Shard.Now + HostsNs;
        }
    }

    /// <summary>The groups of a turn take theirs together: from its end on the next ones gather.</summary>
    internal void TurnTaken()
    {
        if (_hasTaken)
        {
            _hostUntil = loop.Shard.Now + _hostNs;
            _takenAt = loop.Shard.Now;
            _hasTaken = false;
        }
    }
}
