using System;
using System.CommandLine;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load.Resp;

namespace CoreEngine.Load.Features;

/// <summary>Kills all replicas of the key-value server, and times the first write after their restart.</summary>
internal static class OutageCommand
{
    private const int Repetitions = 5;

    internal static Command Create()
    {
        var tool = new Option<FileInfo>("--resp")
        {
            Description = "the command-line tool to measure (default: out/coreengine, or the build's own)",
        };
        var against = new Option<FileInfo>("--against") { Description = "the tool of another build, for the ratio" };
        Command command = FeatureCommands.Of(
            "outage",
            "time from the restart of all replicas to the first write",
            new Option<long>("--thousands") { Description = "thousands of writes in the log" },
            200,
            (run, stop) => RunAsync(
                run, Shared.RespTool(run.Arguments!.GetValue(tool)), run.Arguments.GetValue(against), stop));
        command.Options.Add(tool.AcceptExistingOnly());
        command.Options.Add(against.AcceptExistingOnly());
        return command;
    }

    private static async Task RunAsync(
        FeatureRun run, string? tool, FileInfo? against, CancellationToken cancellationToken)
    {
        await using var own = new RespCluster(Path.Combine(run.Directory, "own"));
        await using var other = new RespCluster(Path.Combine(run.Directory, "other"));
        await FillAsync(own, tool ?? throw new IOException("no command-line tool is built; name it with --resp"));
        if (against is not null)
        {
            await FillAsync(other, against.FullName);
        }

        var figures = new Figures();
        for (int i = 0; i < Repetitions; i++)
        {
            TimeSpan outage = await own.RestartAsync(cancellationToken);
            await own.KillAsync();
            figures.Add("first write, s", outage.TotalSeconds);
            if (against is not null)
            {
                TimeSpan reference = await other.RestartAsync(cancellationToken);
                await other.KillAsync();
                figures.Add("first write of the other build, s", reference.TotalSeconds);
                figures.Add("this build / the other", outage / reference);
            }
        }

        figures.Print(run.Print);

        async Task FillAsync(RespCluster cluster, string path)
        {
            await cluster.StartAsync(path, cancellationToken);
            run.Print($"{path}: {await cluster.FillAsync(run.Size, cancellationToken):N0} writes");
            await cluster.KillAsync();
        }
    }
}
