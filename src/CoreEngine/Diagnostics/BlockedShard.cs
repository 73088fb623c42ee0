using System;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Ring;

namespace CoreEngine.Diagnostics;

/// <summary>Reports application code that blocks a shard's own thread, which cannot report it itself.</summary>
internal static class BlockedShard
{
    internal const string ContinuationText =
        "a continuation is blocking the shard's own thread (Resumption.Inline), or the computer is overloaded; if it "
        + "is not, propose with Resumption.Pool, or await Task.Yield() before blocking or computing";

    private const long BlockedNs = 1_000_000_000;

    /// <summary>Names the application code on the shard's thread; null if there is none.</summary>
    internal static string? Describe(ShardContext shard) =>
        shard.Calls.Inline is { } group ? Describe(group)
        : shard.Completions.InlineSince != 0 ? ContinuationText : null;

    internal static string Describe(GroupContext group) => group.WithRunning(
        $"Apply, Capture or a query of group '{group.Name}' is blocking the shard's own thread, or the computer is "
        + "overloaded; until it returns, no call on this shard completes or times out. Check CPU load and swapping. A "
        + "state machine of your own that can block must return false from InlineSafe");

    /// <summary>A periodic check that logs each call that blocks for a second or more, once.</summary>
    internal static Action Watch(ShardContext shard)
    {
        long reported = 0;
        return () =>
        {
            long since = shard.Calls.Inline?.InlineSince ?? shard.Completions.InlineSince;
            bool isBlocked = since != 0 && MonotonicClock.Now() - since >= BlockedNs;
            if (isBlocked && since != reported && Describe(shard) is { } text)
            {
                reported = since;
                shard.Options.Report(LogEvent.ApplicationBlocked, text);
            }
        };
    }
}
