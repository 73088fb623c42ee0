using System;
using CoreEngine.Protocol;

namespace CoreEngine.Loop;

/// <summary>Samples the latency of one write and one proposal at a time, at no cost per entry.</summary>
/// <remarks>Shard's thread only. Times are in nanoseconds, measured from turn to turn.</remarks>
/// <param name="flushed">Receives the time from the start of a write until it was durable.</param>
/// <param name="committed">Receives the time from the append of a proposal until its commit.</param>
internal sealed class LatencyTaps(Action<long> flushed, Action<long> committed)
{
    /// <summary>A sample is dropped after this time, because an overwritten proposal never commits.</summary>
    private const long TimeoutNs = 10_000_000_000;

    private ulong _flushMark;
    private long _flushSince;
    private GroupRuntime? _group;
    private ulong _index;
    private long _commitSince;

    /// <summary>A write has started that makes the log durable up to a position.</summary>
    internal void Submitted(ulong position, long nowNs)
    {
        if (_flushMark == 0)
        {
            _flushMark = position;
            _flushSince = nowNs;
        }
    }

    /// <summary>Called after the log has handled its I/O completions.</summary>
    internal void LogMoved(ulong durableEnd, long nowNs)
    {
        if (_flushMark != 0 && durableEnd >= _flushMark)
        {
            _flushMark = 0;
            flushed(nowNs - _flushSince);
        }
    }

    /// <summary>The leader has appended proposals.</summary>
    internal void Accepted(GroupRuntime group, in ProposeResult result, long nowNs)
    {
        bool isFree = _group is null || nowNs - _commitSince >= TimeoutNs;
        if (isFree && result.Accepted > 0)
        {
            _group = group;
            _index = result.FirstIndex;
            _commitSince = nowNs;
        }
    }

    internal void GroupClosed(GroupRuntime group) => _group = _group == group ? null : _group;

    /// <summary>Called at the end of a group's turn.</summary>
    internal void Completed(GroupRuntime group, long nowNs)
    {
        if (_group == group && group.Frontiers.Committed >= _index)
        {
            _group = null;
            committed(nowNs - _commitSince);
        }
    }
}
