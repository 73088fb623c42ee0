using System.Collections.Generic;

namespace CoreEngine.Proposals;

/// <summary>Knows since when the proposals in a queue have waited, so that timeouts count from the call.</summary>
/// <remarks>Callers read no clock: the shard notes how far the queue has grown in each turn. Proposals that arrive
/// close together form a cohort with the time of the first. Shard's thread only.</remarks>
internal sealed class QueueAge
{
    /// <summary>A timeout spans this many cohorts, and so ends at most this part of it early.</summary>
    private const int Cohorts = 16;

    /// <summary>The queue position and arrival of each cohort but the oldest. Bounded, because cohorts time out.
    /// </summary>
    private Queue<(long Start, long SinceNs)>? _later;
    private long _newestSinceNs;
    private long _head;
    private long _end;

    /// <summary>When the oldest cohort arrived; 0 if the queue was empty. Other threads may read it as a hint.
    /// </summary>
    internal long SinceNs { get; private set; }

    /// <summary>The queued bytes of the oldest cohort; unlimited if it is the only one.</summary>
    internal int OldestBytes => _later is { Count: > 0 } ? (int)(_later.Peek().Start - _head) : int.MaxValue;

    /// <summary>Notes what has arrived and what has been consumed.</summary>
    internal void Update(ProposalQueue queue, long nowNs, long timeoutNs)
    {
        _head = queue.Consumed;
        long end = _head + queue.Bytes;
        while (_later is { Count: > 0 } && _later.Peek().Start <= _head)
        {
            SinceNs = _later.Dequeue().SinceNs;
        }

        if (_head >= _end)
        {
            SinceNs = _newestSinceNs = end > _head ? nowNs : 0;
        }
        else if (end > _end && nowNs - _newestSinceNs > timeoutNs / Cohorts)
        {
            (_later ??= new()).Enqueue((_end, nowNs));
            _newestSinceNs = nowNs;
        }

        _end = end;
    }

    /// <summary>The queued proposals have already waited elsewhere since the given time.</summary>
    internal void Backdate(long sinceNs)
    {
        if (SinceNs > sinceNs && _later is not { Count: > 0 })
        {
            SinceNs = _newestSinceNs = sinceNs;
        }
    }
}
