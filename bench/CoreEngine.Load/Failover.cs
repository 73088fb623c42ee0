using System.Collections.Generic;
using System.CommandLine;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load;

/// <summary>Kills the leader under load, again and again, and tells how long no write was accepted.</summary>
internal static class Failover
{
    private const int Callers = 64;
    private const int Payload = 16;

    private static readonly Option<int> Rounds = Options.Of("--rounds", "leaders to kill", 10);

    internal static Command Create() => BenchRun.Bind(
        new Command("failover", "kills the leader under load and measures the write outage")
        {
            Rounds, Options.Home, Options.AllowMemory,
        },
        RunAsync);

    /// <summary>Kills and restarts each leader in turn. Returns the milliseconds until the next commit.</summary>
    internal static async Task<List<double>> MeasureAsync(BenchRun run, LoadCluster cluster, int rounds)
    {
        var times = new List<double>();
        for (int round = 1; round <= rounds; round++)
        {
            (ReplicaProcess leader, ProcessStatus before) = await cluster.LeaderAsync();
            await leader.AskAsync(new ReplicaCommand(ReplicaVerb.Load, Payload, Callers));
            long killed = Monotonic.Now();
            leader.Kill();
            ReplicaReply[] replies = await cluster.AskAllAsync(new(ReplicaVerb.Probe) { Term = before.Term });
            times.Add((replies.Min(static reply => reply.At) - killed) / 1e6);
            await cluster.RestartAsync(leader.Replica);
            string? difference = await cluster.CompareAsync();
            run.Print($"{round,3}: leader {leader.Replica} of term {before.Term} killed; "
                + $"a write was accepted after {times[^1]:N1} ms in term {replies[0].Status!.Term}; "
                + $"restarted and {difference ?? "caught up"}");
        }

        return times;
    }

    private static async Task<bool> RunAsync(BenchRun run)
    {
        int rounds = int.Max(1, run.Get(Rounds));
        await using LoadCluster cluster = await run.StartAsync("cluster", new ReplicaShape());
        var times = new Series(await MeasureAsync(run, cluster, rounds));
        string? difference = await cluster.CompareAsync();
        double limit = 2 * cluster.Members[0].Settings.ToOptions(log: null).ElectionMax.TotalMilliseconds;
        run.Print($"failover {(times.Median <= limit ? "passed" : "MISSED")}: median of {rounds} {times.Median:N1} ms "
            + $"({times.Min:N1}-{times.Max:N1}), wanted at most twice the maximum election timeout, {limit:N0} ms");
        if (difference is not null)
        {
            run.Print($"BROKEN: {difference}");
        }

        return times.Median <= limit && difference is null;
    }
}
