using System;
using CoreEngine.Context;
using CoreEngine.Model;

namespace CoreEngine.Reads;

/// <summary>A granted local read, which any thread can repeat until the replica applies another entry.</summary>
internal sealed class LocalPoint(GroupContext group, StaleReads stale, ReadResult point)
{
    internal bool IsServing => group is { Pause: null, Dispute: null } && !group.IsStopped(out _);

    /// <summary>It is this point's only if the point is still in effect afterwards.</summary>
    internal TimeSpan? AgeAt(long nowNs) => stale.KnownAge(nowNs);

    /// <summary>Counts one more read, and returns its result.</summary>
    internal ReadResult Repeat(TimeSpan? age)
    {
        if (group.Monitor is { } monitor && monitor.BeginRead() is { IsSampled: true } start)
        {
            monitor.EndRead(group.Name, start, ReadLevel.Local, RefusalCode.None, point.Index);
        }

        return point with { Age = age };
    }
}
