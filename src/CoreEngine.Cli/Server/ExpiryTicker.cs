using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Cli.Server;

/// <summary>Advances log time when a key is due, since an idle group appends nothing.</summary>
/// <remarks>Only the entry's timestamp decides what expires, so an early or repeated tick is harmless.</remarks>
internal static class ExpiryTicker
{
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(100);

    /// <summary>Followers tick this much later, in case the leader does not.</summary>
    private const int FollowerDelayMs = 1000;

    /// <summary>For this long after a write, a key with a short life may follow at any time.</summary>
    private const int ActiveMs = 1500;

    internal static long WallMs => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    internal static ValueTask<Receipt> TickAsync(Group group, CancellationToken stop = default) =>
        group.ProposeAsync([(byte)KeyValueOperation.Tick], stop);

    /// <summary>Advances log time before a read. If that times out, the read must not wait as long again.</summary>
    internal static async ValueTask TickForReadAsync(Group group, Outage outage)
    {
        long startMs = Environment.TickCount64;
        if (await TickAsync(group) is { Outcome: not Outcome.Committed } receipt)
        {
            outage.Record(Outage.CauseOf(receipt, startMs), startMs);
        }
    }

    internal static async Task RunAsync(ServerState server, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await WatchAsync(server.Group, server.Machine.Store, server.Engine.Host.Host.Housekeeping, stop);
                return;
            }
            catch (OperationCanceledException)
            {
                return;
            }
            catch (Exception error)
            {
                // A background task: the error is logged, and keys must keep expiring.
                server.LogFailure("expiring keys", error);
            }
        }
    }

    private static async Task WatchAsync(Group group, KeyValueStore store, Housekeeping idle, CancellationToken stop)
    {
        (long LogMs, long SeenAtMs) last = default;
        while (IsDueSoon() || await idle.UntilAsync(IsDueSoon, stop))
        {
            uint leader = group.Status.Leader;
            int delayMs = leader == group.Replica ? 0 : FollowerDelayMs;
            bool isDue = leader != 0 && store.Deadlines.NextMs <= NowMs() - delayMs;
            while (isDue)
            {
                Receipt receipt = await TickAsync(group, stop);
                isDue = receipt.Token.IsValid && store.Deadlines.NextMs <= store.NowMs;
            }

            await Task.Delay(Period, stop);
        }

        bool IsDueSoon() => store.Deadlines.NextMs <= NowMs() + Housekeeping.PeriodMs
            || Environment.TickCount64 - last.SeenAtMs < ActiveMs;

        // After a clock jump, log time can be ahead of every wall clock.
        long NowMs()
        {
            if (store.NowMs != last.LogMs)
            {
                last = (store.NowMs, Environment.TickCount64);
            }

            return long.Max(WallMs, last.LogMs + Environment.TickCount64 - last.SeenAtMs);
        }
    }
}
