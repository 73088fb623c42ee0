using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Features;

/// <summary>Writes at the leader while it takes a snapshot of a large state, against the same without.</summary>
internal static class SnapshotRows
{
    private const string With = "write-while-snapshot";
    private const string Without = "write-without-snapshot";
    private const int Outstanding = 64;
    private const double MiB = 1024 * 1024;

    /// <summary>Many, in a run that is not reported: the JIT compiles anew what has become hot.</summary>
    private const int WarmOutstanding = 1024;

    internal static async Task RunAsync(FeatureRun run)
    {
        await RunAsync(run, isText: false, rounds: 5);
        await RunAsync(run, isText: true, rounds: 1);
    }

    private static async Task RunAsync(FeatureRun run, bool isText, int rounds)
    {
        var shape = new ReplicaShape { StateBytes = run.Size, IsStateText = isText, SnapshotsOnDemand = true };
        await using LoadCluster cluster = await run.StartAsync(isText ? "text" : "cluster", shape);
        (ReplicaProcess leader, ProcessStatus status) = await cluster.LeaderAsync();
        var command = new ReplicaCommand(ReplicaVerb.Run, Payload: 16, Outstanding, WarmSeconds: 1.5, run.Seconds);
        await leader.RunAsync(command with { Outstanding = WarmOutstanding });
        var runner = new Runner<double>(rounds) { IsOrderFixed = true };
        runner.Add(Without, () => MeasureAsync(with: false));
        runner.Add(With, () => MeasureAsync(with: true));
        await runner.RunAsync(run.Stop);
        run.Print($"  {With} / {Without}: {runner.Ratio(With, Without, static rate => rate)}");

        async Task<double> MeasureAsync(bool with)
        {
            ReplicaRun measured = (await leader.RunAsync(command with { WithSnapshot = with })).Run!;
            string? difference = await cluster.CompareAsync();
            string remark = measured.Snapshot is { } snapshot ? RemarkOf(run.Size, snapshot, isText) : "";
            var row = measured.ToMeasurement(new RowKey(with ? With : Without, 16, Outstanding), status.Durability);
            run.Rows.Add(row with
            {
                Remark = remark,
                Violation = measured.Violation ?? measured.Snapshot?.Refusal ?? difference,
            });
            if (remark.Length > 0)
            {
                run.Print($"  {remark}");
            }

            return row.Rate;
        }
    }

    /// <summary>From the ask until the file is durable; the ratio is that of the state to the file.</summary>
    private static string RemarkOf(long size, ReplicaSnapshot snapshot, bool isText) =>
        $"snapshot of {size / MiB:N0} MiB of {(isText ? "text" : "noise")} in {snapshot.Seconds:N2} s: {size / MiB
            / snapshot.Seconds:N0} MiB/s, {snapshot.Bytes:N0} bytes, ratio {size / (double)snapshot.Bytes:N2}";
}
