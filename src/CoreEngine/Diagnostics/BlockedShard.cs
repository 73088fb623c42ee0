using System;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;

namespace CoreEngine.Diagnostics;

/// <summary>Reports application code that blocks a shard's own thread, which cannot report it itself.</summary>
internal static class BlockedShard
{
    internal const string ContinuationText =
        "a continuation is blocking the shard's own thread (Resumption.Inline); propose with Resumption.Pool, or "
        + "await Task.Yield() before blocking or computing";

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    /// <summary>Names the application code on the shard's thread; null if there is none.</summary>
    internal static string? Describe(EngineLoop loop) =>
        loop.Calls.Inline is { } group ? Describe(group) : loop.Completions.InlineSince != 0 ? ContinuationText : null;

    internal static string Describe(GroupContext group) =>
        $"Apply, Capture or a query of group '{group.Name}' is blocking the shard's own thread, so no call on this "
        + "shard completes or times out; a state machine that can block must return false from InlineSafe";

    /// <summary>Logs each call that blocks for a second or more, once.</summary>
    internal static Timer Watch(EngineLoop loop)
    {
        long reported = 0;
        return new Timer(Check, null, Period, Period);

        void Check(object? state)
        {
            long since = loop.Calls.Inline?.InlineSince ?? loop.Completions.InlineSince;
            if (since != 0 && MonotonicClock.Now() - since >= ShardContext.Nanoseconds(Period)
                && Interlocked.Exchange(ref reported, since) != since && Describe(loop) is { } text)
            {
                loop.Options.Report(LogEvent.ApplicationBlocked, text);
            }
        }
    }
}
