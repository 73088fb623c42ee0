using System;
using System.CommandLine;
using System.Threading.Tasks;
using CoreEngine.Cli.Config;
using CoreEngine.Cli.Workload;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine-lab client</c>: runs a workload against replicas and records a checkable history.</summary>
internal static class ClientCommand
{
    private const int CountMax = 10_000;
    private const int BytesMax = 256 * 1024;

    private static readonly Option<string> Connect =
        Syntax.Required<string>("--connect", "Replicas as ADDRESS:PORT, separated by commas.");

    private static readonly Option<int> Seconds =
        Syntax.Option("--seconds", 10, "Duration in seconds; 0 runs until standard input closes.");
    private static readonly Option<int> Clients =
        Syntax.Option("--clients", 4, "Number of checked clients, which record one operation at a time.");
    private static readonly Option<int> Keys = Syntax.Option("--keys", 32, "Number of keys for checked clients.");
    private static readonly Option<int> Reads = Syntax.Option("--reads", 50, "Percentage of reads.");
    private static readonly Option<int> Seed = Syntax.Option("--seed", 1, "Random seed for the workload.");
    private static readonly Option<int> ProcessBase =
        Syntax.Option("--process-base", 0, "First process id in the history; unique among client processes.");
    private static readonly Option<int> ThinkMs =
        Syntax.Option("--think-ms", 0, "Pause of a checked client after each operation.");
    private static readonly Option<int> Load =
        Syntax.Option("--load", 0, "Number of unrecorded, pipelining load clients; they use separate keys.");
    private static readonly Option<int> Pipeline =
        Syntax.Option("--pipeline", 16, "Operations that a load client keeps in flight.");
    private static readonly Option<int> ValueBytes = Syntax.Option("--value-bytes", 16, "Value size for load clients.");
    private static readonly Option<string?> History =
        Syntax.Option<string?>("--history", "Where the history is recorded (JSON Lines).");

    private static readonly Option<string> Prefix = Syntax.Option<string>(
        "--prefix", "checked:", "Key prefix for checked clients. No other client may write these keys.");

    internal static Command Create()
    {
        var command = new Command("client", "Runs a workload against replicas and records its history.")
        {
            Connect, Seconds, Clients, Keys, Reads, Seed, ProcessBase, ThinkMs, Load, Pipeline, ValueBytes, History,
            Prefix,
        };
        command.SetAction((parsed, _) => RunAsync(ReadOptions(parsed)));
        return command;
    }

    private static async Task<int> RunAsync(WorkloadOptions options)
    {
        using var stop = new StopSignal { HasDeadline = true };
        if (options.Duration == TimeSpan.Zero)
        {
            ParentWatch.Start(stop.Stop);
        }

        await WorkloadRun.RunAsync(options, Console.Out, stop.Token);
        return ExitCode.Ok;
    }

    private static WorkloadOptions ReadOptions(ParseResult parsed) => new()
    {
        Endpoints = EndpointText.ResolveAll("--connect", parsed.GetRequiredValue(Connect)),
        Duration = TimeSpan.FromSeconds(parsed.RequireRange(Seconds, 0, 86_400)),
        Clients = parsed.RequireRange(Clients, 0, CountMax),
        Keys = parsed.RequireRange(Keys, 1, CountMax),
        ReadPercent = parsed.RequireRange(Reads, 0, 100),
        Seed = (ulong)parsed.RequireRange(Seed, 0, int.MaxValue),
        ProcessBase = parsed.RequireRange(ProcessBase, 0, int.MaxValue / 2),
        Think = TimeSpan.FromMilliseconds(parsed.RequireRange(ThinkMs, 0, 60_000)),
        LoadClients = parsed.RequireRange(Load, 0, CountMax),
        Pipeline = parsed.RequireRange(Pipeline, 1, CountMax),
        ValueBytes = parsed.RequireRange(ValueBytes, 0, BytesMax),
        History = parsed.GetValue(History),
        Prefix = parsed.GetRequiredValue(Prefix),
    };
}
