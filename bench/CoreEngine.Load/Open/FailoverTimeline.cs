using System;
using System.Globalization;
using System.IO;
using System.Linq;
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
    internal static async Task<FailoverTimeline> RunAsync(
        LoadSettings settings, Action<string> progress, CancellationToken cancellationToken)
    {
        string home = Path.Combine(settings.Directory, "timeline");
        var shape = new ReplicaShape
        {
            Ring = settings.Ring,
            Transport = settings.Transport,
            Provider = settings.Provider,
        };
        await using LoadCluster cluster = LoadCluster.Start(home, 0, shape);
        await cluster.ReadyAsync(cancellationToken);
        uint run = 3_000_000;
        await Warming.RunAsync(cluster, Payload, settings.WarmSeconds, () => ++run, cancellationToken);
        (ReplicaProcess leader, _) = await cluster.LeaderAsync(cancellationToken);
        ReplicaProcess client = cluster.Members.First(member => member != leader);
        var command = new ReplicaCommand
        {
            Verb = ReplicaVerb.Open,
            Payload = Payload,
            Rate = RateWanted,
            Run = ++run,
            WarmSeconds = 1,
            Seconds = Seconds,
            WithBins = true,
        };
        long begun = (await client.AskAsync(command, cancellationToken)).At;
        Task<ReplicaReply> over = client.ReceiveAsync(cancellationToken);
        await WaitUntilAsync(begun, KillAfter, cancellationToken);
        double killedAt = SecondsSince(begun);
        leader.Kill();
        await WaitUntilAsync(begun, RestartAfter, cancellationToken);
        double restartedAt = SecondsSince(begun);
        await cluster.RestartAsync(leader.Replica, cancellationToken);
        var timeline = new FailoverTimeline(RateWanted, killedAt, restartedAt, (await over).Open!);
        string? difference = await cluster.CompareAsync(cancellationToken);
        progress(string.Create(
            CultureInfo.InvariantCulture,
            $"  timeline: leader killed at {killedAt:N2} s; nothing committed for "
            + $"{timeline.OutageSeconds * 1000:N0} ms; {timeline.Run.Refused:N0} refused, "
            + $"{timeline.Run.Unknown:N0} unknown"));
        return difference is null ? timeline : throw new IOException(difference);
    }

    private static double SecondsSince(long begun) => (Monotonic.Now() - begun) / 1e9;

    private static Task WaitUntilAsync(long begun, double seconds, CancellationToken cancellationToken) =>
        Task.Delay(TimeSpan.FromSeconds(double.Max(0, seconds - SecondsSince(begun))), cancellationToken);
}
