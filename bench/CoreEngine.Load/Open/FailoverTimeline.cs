using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Open;

/// <summary>What a client saw through the death of a leader.</summary>
/// <param name="Rate">Proposals per second that the schedule asked for.</param>
/// <param name="KilledAt">Seconds from the start of the timeline.</param>
/// <param name="RestartedAt">When the dead replica was started again.</param>
/// <param name="Run">What was seen, in bins.</param>
internal sealed record FailoverTimeline(double Rate, double KilledAt, double RestartedAt, OpenRun Run)
{
    private const int Payload = 16;
    private const double Seconds = 8;
    private const double KillAfter = 2.5;
    private const double RestartAfter = 5;

    /// <summary>Proposals per second: enough to see every bin, far from what loads the machine.</summary>
    private const double RateWanted = 4_000;

    /// <summary>The longest time after the kill in which nothing was committed, exact to two bins.</summary>
    internal double OutageSeconds
    {
        get
        {
            int longest = 0;
            int silent = 0;
            int last = int.Min(Run.Bins.Count, (int)(RestartedAt * 1000 / OpenShape.BinMs));
            for (int bin = (int)(KilledAt * 1000 / OpenShape.BinMs); bin < last; bin++)
            {
                silent = Run.Bins[bin].Done == 0 ? silent + 1 : 0;
                longest = int.Max(longest, silent);
            }

            return longest * OpenShape.BinMs / 1000.0;
        }
    }

    /// <summary>Proposes at a follower by a schedule, kills the leader, starts it again.</summary>
    internal static async Task<FailoverTimeline> RunAsync(BenchRun run, ReplicaShape shape, double warmSeconds)
    {
        await using LoadCluster cluster = await run.StartAsync("timeline", shape);
        await cluster.WarmAsync(Payload, warmSeconds);
        (ReplicaProcess leader, _) = await cluster.LeaderAsync();
        ReplicaProcess client = cluster.Besides(leader);
        var command = new ReplicaCommand(ReplicaVerb.Open, Payload, WarmSeconds: 1, Seconds: Seconds)
        {
            Rate = RateWanted,
            WithBins = true,
        };
        long begun = (await client.AskAsync(command)).At;
        Task<ReplicaReply> over = client.ReceiveAsync();
        await WaitUntilAsync(begun, KillAfter, run.Stop);
        double killedAt = SecondsSince(begun);
        leader.Kill();
        await WaitUntilAsync(begun, RestartAfter, run.Stop);
        double restartedAt = SecondsSince(begun);
        await cluster.RestartAsync(leader.Replica);
        var timeline = new FailoverTimeline(RateWanted, killedAt, restartedAt, (await over).Open!);
        BenchRun.Progress($"  timeline: leader killed at {killedAt:N2} s; nothing committed for "
            + $"{timeline.OutageSeconds * 1000:N0} ms; {timeline.Run.Refused:N0} refused, "
            + $"{timeline.Run.Unknown:N0} unknown");
        await cluster.VerifyAsync();
        return timeline;
    }

    private static double SecondsSince(long begun) => (Monotonic.Now() - begun) / 1e9;

    private static Task WaitUntilAsync(long begun, double seconds, CancellationToken cancellationToken) =>
        Task.Delay(TimeSpan.FromSeconds(double.Max(0, seconds - SecondsSince(begun))), cancellationToken);
}
