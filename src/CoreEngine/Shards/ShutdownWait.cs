using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Diagnostics;
using CoreEngine.IO;
using CoreEngine.IO.Ring;

namespace CoreEngine.Shards;

/// <summary>Bounds the wait for an engine to shut down.</summary>
/// <remarks>The grace periods count polls rather than time, so a paused process does not use them up.</remarks>
internal static class ShutdownWait
{
    private const int InterruptPolls = 4;
    private const int ApplicationPollsMax = 12;
    private const int EnginePollsMax = 120;

    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(250);

    /// <returns>Null once everything has stopped; otherwise what is still running.</returns>
    internal static async Task<string?> WaitAsync(Task stopped, EngineShard[] shards, TimeSpan closeTimeout)
    {
        long start = MonotonicClock.Now();
        int blockedPolls = 0;
        for (int latePolls = 0; latePolls <= EnginePollsMax;)
        {
            await stopped.WaitAsync(Poll, Ambient.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (stopped.IsCompleted)
            {
                await stopped.ConfigureAwait(false);
                return null;
            }

            if (TimeSpan.FromTicks((MonotonicClock.Now() - start) / 100) < closeTimeout)
            {
                continue;
            }

            if (++latePolls > InterruptPolls)
            {
                Array.ForEach(shards, static shard => shard.Loop.Shard.Calls.Interrupt());
            }

            string? call = shards
                .Select(static shard => BlockedShard.Describe(shard.Loop.Shard) ?? shard.Loop.Shard.Calls.Describe())
                .FirstOrDefault(static text => text is not null);
            blockedPolls = call is null ? 0 : blockedPolls + 1;
            if (blockedPolls > ApplicationPollsMax)
            {
                return call;
            }
        }

        return "a shard is still waiting for I/O; check the disk";
    }
}
