using System;
using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Features;

/// <summary>The longest write at each of three processes while one takes a snapshot of a large typed state.</summary>
internal static class PauseRows
{
    private const string None = "no snapshot";
    private const string AtFollower = "snapshot at a follower";
    private const string AtLeader = "snapshot at the leader";
    private const double RatioMax = 5;

    internal static Option<string[]> States { get; } = Options
        .List<string>("--states", "the kinds of dictionary", ["mutable", "immutable"])
        .AcceptOnlyFromAmong("mutable", "immutable");

    internal static Option<int> Rounds { get; } = Options.Of("--repetitions", "interleaved rounds", 5).Within(1, 100);

    internal static async Task RunAsync(FeatureRun run)
    {
        foreach (string state in run.Get(States)!)
        {
            using var replicas = new ProcessGroup(run.PathOf(state));
            EngineOptions[] all = LocalCluster.Format(run.PathOf(state));
            foreach (EngineOptions options in all)
            {
                string[] command = ProcessGroup.OwnCommand(
                [
                    PauseReplica.Name, $"{options.Replica}", options.Directory, state, $"{run.Size}",
                    .. all.Select(static each => $"{each.Listen}"),
                ]);
                replicas.Start(command, new() { OnError = static _ => { } });
            }

            _ = await MeasureAsync(run, replicas, None, run.Seconds);

            // A longer round has a longer longest write, so the one without a snapshot lasts as long as the last.
            double seconds = run.Seconds;
            var runner = new Runner<Round>(run.Get(Rounds)) { IsOrderFixed = true };
            foreach (string name in (string[])[AtFollower, AtLeader, None])
            {
                runner.Add(name, async () =>
                {
                    Round round = await MeasureAsync(run, replicas, name, name == None ? seconds : run.Seconds);
                    seconds = round.Seconds;
                    return round;
                });
            }

            await runner.RunAsync(run.Stop);
            Print(run, state, runner);
        }
    }

    private static void Print(FeatureRun run, string state, Runner<Round> runner)
    {
        run.Print($"{state} state of {run.Size:N0} entries, {PauseReplica.Callers} callers at each replica; "
            + "the longest write in ms:");
        run.Print($"  {None}: {runner.Of(None, static round => double.Max(round.Own, round.Others))}");
        foreach (string name in (string[])[AtFollower, AtLeader])
        {
            run.Print($"  {name}, {runner.Of(name, static round => round.Seconds).Median:N1} s:");
            Print("at the others", name, static round => round.Others, hasTarget: true);
            Print("at that replica", name, static round => round.Own, hasTarget: state == "immutable");
        }

        void Print(string where, string name, Func<Round, double> figure, bool hasTarget)
        {
            Series ratio = runner.Ratio(name, None, figure);
            run.Print($"    {where}: {runner.Of(name, figure)}, ratio {ratio}"
                + (hasTarget ? $"; target {RatioMax}: {Verdict.Of(ratio.Median <= RatioMax)}" : ""));
        }
    }

    private static async Task<Round> MeasureAsync(FeatureRun run, ProcessGroup replicas, string name, double seconds)
    {
        string[] roles = await Task.WhenAll(replicas.Members.Select(replica => CallAsync(run, replica, "begin")));
        int own = Array.FindIndex(roles, role => role == "Leader" == (name == AtLeader));
        if (own < 0)
        {
            throw new IOException($"no replica leads: {replicas.LastLines}");
        }

        long start = Stopwatch.GetTimestamp();
        await Task.WhenAll(
            Task.Delay(TimeSpan.FromSeconds(seconds), run.Stop),
            name == None ? Task.CompletedTask : CallAsync(run, replicas.Members[own], "snapshot"));
        double[] longest = await Task.WhenAll(replicas.Members.Select(
            async replica => double.Parse(await CallAsync(run, replica, "end"), CultureInfo.InvariantCulture)));
        double others = longest.Where((_, index) => index != own).Max();
        return new Round(longest[own], others, Stopwatch.GetElapsedTime(start).TotalSeconds);
    }

    private static async Task<string> CallAsync(FeatureRun run, ChildProcess replica, string request)
    {
        replica.WriteLine(request);
        return await replica.ReadLineAsync().WaitAsync(run.Stop)
            ?? throw new IOException($"a replica has exited: {replica.Tail()}");
    }

    /// <summary>The longest write in milliseconds: at the replica that took the snapshot, and at the others.</summary>
    private sealed record Round(double Own, double Others, double Seconds);
}
