using System;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load.Cluster;
using Spectre.Console;

namespace CoreEngine.Load;

/// <summary>One run of a command: its arguments, its output, and a directory that is removed at the end.</summary>
internal record BenchRun(ParseResult Arguments, string Home, IAnsiConsole Output, CancellationToken Stop)
{
    private readonly MachineLoad _load = MachineLoad.Read();

    /// <summary>What other processes used since the start. Replicas that still run count as other processes.</summary>
    internal string Others => MachineLoad.Read().OthersSince(_load);

    /// <summary>Makes a benchmark the action of a command. The exit code is 0 if it returns true.</summary>
    internal static T Bind<T>(T command, Func<BenchRun, Task<bool>> benchmark)
        where T : Command
    {
        command.SetAction((parsed, stop) => RunAsync(parsed, benchmark, stop));
        return command;
    }

    internal static async Task<int> RunAsync(
        ParseResult parsed, Func<BenchRun, Task<bool>> benchmark, CancellationToken stop)
    {
        string home = parsed.GetValue(Options.Home)?.FullName
            ?? Path.GetFullPath(Path.Combine("artifacts", $"load-{Environment.ProcessId}"));
        var medium = Medium.Of(home);
        if (Directory.Exists(home) && Directory.EnumerateFileSystemEntries(home).Any())
        {
            Progress($"{home} is not empty; name a new directory with --directory, it is removed at the end");
            return 1;
        }

        if (medium.IsMemory && !parsed.GetValue(Options.AllowMemory))
        {
            Progress($"{home} is in memory ({medium}): durable writes cost nothing there. "
                + "Name a directory on a disk with --directory, or pass --allow-memory");
            return 1;
        }

        var run = new BenchRun(parsed, home, Report.Console(), stop);
        run.Print($"machine: {Machine.Describe()}");
        run.Print($"disk:    {home}: {medium}");
        run.Print($"commit:  {BuildInfo.Commit()}");
        try
        {
            Directory.CreateDirectory(home);
            return await benchmark(run) ? 0 : 1;
        }
        catch (Exception error) when (
            error is IOException or OperationCanceledException or EngineOpenException or ClusterException)
        {
            Progress($"aborted: {error.Message}");
            return 1;
        }
        finally
        {
            if (Directory.Exists(home))
            {
                Directory.Delete(home, recursive: true);
            }
        }
    }

    /// <summary>Writes a line that is not part of the result to standard error.</summary>
    internal static void Progress(string line) => Console.Error.WriteLine(line);

    internal void Print(string line) => Output.WriteLine(line);

    internal T? Get<T>(Option<T> option) => Arguments.GetValue(option);

    internal string PathOf(string name) => Path.Combine(Home, name);

    /// <summary>Starts a cluster in a subdirectory. See <see cref="LoadCluster.StartAsync"/>.</summary>
    internal Task<LoadCluster> StartAsync(
        string name, ReplicaShape shape, long pendingBytesMax = 0, int replicas = LoadCluster.Replicas) =>
        LoadCluster.StartAsync(PathOf(name), shape, pendingBytesMax, replicas, Stop);
}
