using System;
using System.CommandLine;
using System.Globalization;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using Spectre.Console;

namespace CoreEngine.Load.Gates;

/// <summary><c>gates</c>: every figure that has a gate, with raw rows beside it, on both rings.</summary>
internal static class GatesCommand
{
    private const long ScanBytes = 1024L * 1024 * 1024;
    private const long QuickScanBytes = 128L * 1024 * 1024;

    private static readonly Option<int?> Repetitions = new("--repetitions")
    {
        Description = "repetitions; medians are shown (default 5; quick: 1)",
    };

    private static readonly Option<double?> Seconds = new("--seconds")
    {
        Description = "seconds per row (default 5; quick: 1); raw rows beside a cluster take a fifth",
    };

    private static readonly Option<double?> Steady = new("--steady-seconds")
    {
        Description = "seconds for the row that must run without garbage collection (default 30; quick: 3)",
    };

    private static readonly Option<bool> Quick = new("--quick")
    {
        Description = "smoke test: one repetition, one second per row",
    };

    private static readonly Option<bool> LogOnly = new("--log")
    {
        Description = "only the log against the disk",
    };

    private static readonly Option<DiskRing[]> Rings = new("--rings")
    {
        Description = "iouring, portable",
        AllowMultipleArgumentsPerToken = true,
        DefaultValueFactory = static _ => [DiskRing.IoUring, DiskRing.Portable],
    };

    private static readonly Option<PeerTransport> Transport = new("--transport")
    {
        Description = "peer transport for the io_uring rows: auto, iouring or pipelines",
        DefaultValueFactory = static _ => PeerTransport.Auto,
    };

    private static readonly Option<FileInfo> Json = new("--json") { Description = "also write the table to this file" };

    private static readonly Option<bool> Enforce = new("--enforce")
    {
        Description = "exit with 1 if a gate is missed or not measured (default: only if a guarantee is violated)",
    };

    private static readonly Option<DirectoryInfo> Home = Shared.DirectoryOption();

    private static readonly Option<bool> AllowMemory = Shared.AllowMemoryOption();

    internal static Command Create()
    {
        Require(Repetitions, static value => value is >= 1 and <= 100, "must be from 1 to 100");
        Require(Seconds, static value => value is >= 0.2 and <= 600, "must be from 0.2 to 600");
        Require(Steady, static value => value is >= 0.2 and <= 3600, "must be from 0.2 to 3600");
        var command = new Command("gates", "all performance gates, as ratios within one run, on both disk backends")
        {
            Repetitions, Seconds, Steady, Quick, LogOnly, Rings, Transport, Json, Enforce, Home, AllowMemory,
        };
        command.SetAction(RunAsync);
        return command;
    }

    private static void Require<T>(Option<T?> option, Func<T, bool> holds, string complaint)
        where T : struct =>
        option.Validators.Add(result =>
        {
            if (result.GetValueOrDefault<T?>() is { } value && !holds(value))
            {
                result.AddError($"{option.Name} {complaint}");
            }
        });

    private static async Task<int> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        IAnsiConsole console = Report.Console();
        string? home = Shared.DirectoryOf(parsed.GetValue(Home), parsed.GetValue(AllowMemory), console);
        if (home is null)
        {
            return 1;
        }

        bool quick = parsed.GetValue(Quick);
        var settings = new GateSettings
        {
            Directory = home,
            Repetitions = parsed.GetValue(Repetitions) ?? (quick ? 1 : 5),
            Seconds = parsed.GetValue(Seconds) ?? (quick ? 1 : 5),
            SteadySeconds = parsed.GetValue(Steady) ?? (quick ? 3 : 30),
            ScanBytes = quick ? QuickScanBytes : ScanBytes,
            IsLogOnly = parsed.GetValue(LogOnly),
            Rings = parsed.GetRequiredValue(Rings),
            Transport = parsed.GetValue(Transport),
        };
        var sheet = new GateSheet();
        var run = new GateRun(settings, sheet, System.Console.Error.WriteLine);
        try
        {
            await run.RunAsync(cancellationToken);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            await System.Console.Error.WriteLineAsync($"aborted: {error.Message}");
            return 1;
        }

        Conclude(console, settings, sheet, run, parsed.GetValue(Json)?.FullName);
        bool isMissed = !sheet.IsWhole || sheet.HasMissed;
        return sheet.IsBroken || (parsed.GetValue(Enforce) && isMissed) ? 1 : 0;
    }

    private static void Conclude(
        IAnsiConsole console, GateSettings settings, GateSheet sheet, GateRun run, string? json)
    {
        console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"medians of {settings.Repetitions} repetitions of {settings.Seconds:0.##} s "
            + $"(16 B awaited, 1,024 outstanding: {settings.SteadySeconds:0.##} s; "
            + $"raw beside a cluster: {settings.RawSeconds:0.##} s); "
            + $"quorum of three replicas on loopback and one disk, class power where not \"in memory\""));
        console.WriteLine($"machine: {run.Others}");
        console.WriteLine($"engine:  {run.Backends}");
        console.WriteLine();
        GateReport.WriteTable(console, sheet, settings);
        if (json is not null)
        {
            GateReport.WriteJson(json, sheet, settings, run);
        }
    }
}
