using System;
using System.Collections.Generic;
using System.CommandLine;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Features;
using Spectre.Console;

namespace CoreEngine.Load;

/// <summary>What the rows of one feature are given.</summary>
/// <param name="Directory">For the cluster's directories; removed at the end.</param>
/// <param name="Seconds">Measured seconds of a row.</param>
/// <param name="Size">What the feature's option says.</param>
/// <param name="Print">One line for the reader.</param>
internal sealed record FeatureRun(string Directory, double Seconds, long Size, Action<string> Print)
{
    /// <summary>The command line, for options that only one feature has.</summary>
    internal ParseResult? Arguments { get; init; }

    internal List<Row> Rows { get; } = [];

    internal void Add(Measurement measurement)
    {
        if (Rows.Find(known => known.Key == measurement.Key) is not { } row)
        {
            Rows.Add(row = new Row(measurement.Key));
        }

        row.Add(measurement);
        Print($"  {Report.Line(measurement)}");
    }
}

/// <summary>The rows of single features, each a command of its own: they are no part of the table.</summary>
internal static class FeatureCommands
{
    private const long MiB = 1024 * 1024;

    internal static IEnumerable<Command> Create() => [.. UnderLoad(), .. WithLargeState()];

    internal static Command Of(
        string name,
        string description,
        Option<long>? size,
        long defaultSize,
        Func<FeatureRun, CancellationToken, Task> run)
    {
        var seconds = new Option<double>("--seconds")
        {
            Description = "seconds per row",
            DefaultValueFactory = static _ => 3,
        };
        Option<DirectoryInfo> directory = Shared.DirectoryOption();
        Option<bool> allowMemory = Shared.AllowMemoryOption();
        var command = new Command(name, description) { seconds, directory, allowMemory };
        if (size is not null)
        {
            size.DefaultValueFactory = _ => defaultSize;
            size.Validators.Add(result =>
            {
                if (result.GetValueOrDefault<long>() is < 1 or > 64 * 1024)
                {
                    result.AddError($"{size.Name} must be from 1 to 65536");
                }
            });
            command.Options.Add(size);
        }

        long unit = size?.Name switch { "--mib" => MiB, "--thousands" => 1_000, _ => 1 };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            IAnsiConsole console = Report.Console();
            string? home = Shared.DirectoryOf(parsed.GetValue(directory), parsed.GetValue(allowMemory), console);
            long wanted = size is null ? 0 : parsed.GetValue(size) * unit;
            return home is null
                ? 1
                : await RunAsync(
                    new FeatureRun(home, parsed.GetValue(seconds), wanted, console.WriteLine) { Arguments = parsed },
                    run,
                    console,
                    cancellationToken);
        });
        return command;
    }

    private static Command[] UnderLoad() =>
    [
        Of("reads", "reads per second at every level, 16 B values", null, 0, ReadRows.RunAsync),
        Of(
            "offered",
            "open-loop latency at fixed arrival rates, 16 B",
            new Option<long>("--thousands") { Description = "maximum rate, in thousands of proposals per second" },
            400,
            OfferedRows.RunAsync),
        Of(
            "hotstuff",
            "HotStuff and signed Raft compared with Raft, 16 B",
            new Option<long>("--repetitions") { Description = "interleaved repetitions" },
            5,
            HotStuffRows.RunAsync),
        Of(
            "tls",
            "TLS compared with plaintext, 256 B",
            new Option<long>("--repetitions") { Description = "interleaved repetitions" },
            5,
            TlsRows.RunAsync),
        Of(
            "overhead",
            "optional layers compared with the plain span API, interleaved in one process, 16 B",
            new Option<long>("--callers") { Description = "proposals in flight" },
            1_024,
            OverheadRows.RunAsync),
        Of(
            "feed",
            "writes with ten change feed consumers and without, interleaved in one process, 16 B",
            new Option<long>("--callers") { Description = "proposals in flight" },
            1_024,
            FeedRows.RunAsync),
        TransactionsCommand.Create(),
        Of(
            "keys",
            "typed writes with five-minute idempotency keys at a fixed rate, with default options",
            new Option<long>("--rate") { Description = "writes per second" },
            5_000,
            KeyRows.RunAsync),
        Of("levels", "the cluster at every level of durability, 16 B", null, 0, LevelRows.RunAsync),
        Of("sessions", "session and forwarded proposals against direct ones, 16 B", null, 0, SessionRows.RunAsync),
        Of(
            "groups",
            "many groups against one, and ten times as many against those, at equal total load",
            new Option<long>("--groups") { Description = "groups" },
            1_000,
            GroupRows.RunAsync),
        Of(
            "idle",
            "CPU and memory used by idle groups",
            new Option<long>("--groups") { Description = "groups" },
            10_000,
            GroupRows.RunIdleAsync),
        Of(
            "hog",
            "latency of small writes while another group makes large writes",
            new Option<long>("--bytes") { Description = "bytes of a large write" },
            65_536,
            GroupRows.RunHogAsync),
    ];

    private static Command[] WithLargeState() =>
    [
        Of(
            "snapshot",
            "writes while a snapshot is taken, and without",
            new Option<long>("--mib") { Description = "MiB of state" },
            1_024,
            SnapshotRows.RunAsync),
        Of(
            "restart",
            "restart time per GiB of log",
            new Option<long>("--mib") { Description = "MiB of log at least" },
            1_024,
            RestartRows.RunAsync),
        Of(
            "backup",
            "memory and writes while a sharded store is backed up, and without",
            new Option<long>("--mib") { Description = "MiB of values" },
            1_024,
            BackupRows.RunAsync),
        OutageCommand.Create(),
        Of(
            "catchup",
            "how fast an empty replica catches up, by snapshot and by log",
            new Option<long>("--mib") { Description = "MiB of state, and of log" },
            1_024,
            CatchUpRows.RunAsync),
        Of(
            "documents",
            "CRDT documents: throughput, replication latency and anti-entropy cost",
            new Option<long>("--thousands") { Description = "thousands of compared keys, and of named documents" },
            100,
            DocumentRows.RunAsync),
    ];

    private static async Task<int> RunAsync(
        FeatureRun feature,
        Func<FeatureRun, CancellationToken, Task> run,
        IAnsiConsole console,
        CancellationToken cancellationToken)
    {
        MachineLoad before = MachineLoad.Read();
        Directory.CreateDirectory(feature.Directory);
        try
        {
            await run(feature, cancellationToken);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException or EngineOpenException)
        {
            await System.Console.Error.WriteLineAsync($"aborted: {error.Message}");
            return 1;
        }
        finally
        {
            Directory.Delete(feature.Directory, recursive: true);
        }

        console.WriteLine($"machine: {MachineLoad.Read().OthersSince(before)}");
        if (feature.Rows.Count > 0)
        {
            Report.WriteTable(console, feature.Rows);
        }

        return feature.Rows.Exists(static row => row.IsBroken) ? 1 : 0;
    }
}
