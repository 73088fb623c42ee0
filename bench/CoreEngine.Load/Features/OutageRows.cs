using System.CommandLine;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Resp;

namespace CoreEngine.Load.Features;

/// <summary>Kills all replicas of the key-value server, and times the first write after their restart.</summary>
internal static class OutageRows
{
    private const int Repetitions = 5;

    internal static readonly Option<FileInfo> Tool = Options.Of<FileInfo>(
        "--resp", "the command-line tool to measure (default: out/coreengine, or the build's own)")
        .AcceptExistingOnly();

    internal static readonly Option<FileInfo> Against =
        Options.Of<FileInfo>("--against", "the tool of another build, for the ratio").AcceptExistingOnly();

    internal static async Task RunAsync(FeatureRun run)
    {
        const string Own = "first write, s";
        const string Other = "first write of the other build, s";
        string tool = Options.RespTool(run.Get(Tool))
            ?? throw new IOException("no command-line tool is built; name it with --resp");
        string? against = run.Get(Against)?.FullName;
        using var own = new RespCluster(run.PathOf("own"), tool, run.Stop);
        using RespCluster? other = against is null ? null : new RespCluster(run.PathOf("other"), against, run.Stop);
        var runner = new Runner<double>(Repetitions) { IsOrderFixed = true };
        await AddAsync(Own, own, tool);
        if (other is not null)
        {
            await AddAsync(Other, other, against!);
        }

        await runner.RunAsync(run.Stop);
        foreach (string name in runner.Names)
        {
            run.Print($"{name}: {new Series(runner[name])}");
        }

        if (other is not null)
        {
            run.Print($"this build / the other: {runner.Ratio(Own, Other, static seconds => seconds)}");
        }

        async Task AddAsync(string name, RespCluster cluster, string path)
        {
            await cluster.StartAsync();
            run.Print($"{path}: {await cluster.FillAsync(run.Size):N0} writes");
            await cluster.KillAsync();
            runner.Add(name, cluster.MeasureRestartAsync);
        }
    }
}
