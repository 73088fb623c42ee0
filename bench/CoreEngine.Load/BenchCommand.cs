using System;
using System.Collections.Generic;
using System.CommandLine;
using System.Globalization;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Bench.Page;
using CoreEngine.Load.Open;
using CoreEngine.Load.Page;
using Spectre.Console;

namespace CoreEngine.Load;

/// <summary>The options of the table, and its run.</summary>
internal static class BenchCommand
{
    private static readonly int[] PageOutstanding = [1, 4, 16, 64, 256, 1024, 4096, 16384];

    private static readonly int[] PagePayloads = [16];

    private static readonly Option<double> Seconds = new("--seconds")
    {
        Description = "seconds per repetition of a cluster row; "
            + "raw and log rows take a sixth, served rows two thirds",
        DefaultValueFactory = static _ => 3,
    };

    private static readonly Option<int> Repetitions = new("--repetitions")
    {
        Description = "repetitions of every row; the table shows medians and the range of the rates",
        DefaultValueFactory = static _ => 3,
    };

    private static readonly Option<string[]> Layers = List<string>("--layers", "layers to run", LoadSettings.AllLayers);

    private static readonly Option<int[]> Payloads = List("--payloads", "bytes per proposal", [16, 256, 1024]);

    private static readonly Option<int[]> Outstanding = List(
        "--outstanding", "proposals in flight", [1, 64, 1024]);

    private static readonly Option<string[]> Only = List<string>("--only", "rows by name, such as cluster/16/1024", []);

    private static readonly Option<DiskRing> Ring = new("--ring")
    {
        Description = "disk backend: auto, portable or iouring",
        DefaultValueFactory = static _ => DiskRing.Auto,
    };

    private static readonly Option<bool> Twins = new("--twins")
    {
        Description = "also measure each layer in memory, without disk writes",
    };

    private static readonly Option<PeerTransport> Transport = new("--transport")
    {
        Description = "peer transport: auto, pipelines, iouring or fabric",
        DefaultValueFactory = static _ => PeerTransport.Auto,
    };

    private static readonly Option<int> Spin = new("--spin")
    {
        Description = "microseconds that an idle shard polls before it sleeps (SpinFor)",
    };

    private static readonly Option<int> Gather = new("--gather")
    {
        Description = "batch delay for small proposals, in microseconds (GatherFor)",
    };

    private static readonly Option<bool> Tls = new("--tls")
    {
        Description = "also measure the cluster with TLS 1.3 (cluster-tls)",
    };

    private static readonly Option<string> Provider = new("--provider")
    {
        Description = "for --transport fabric: libfabric's provider, such as shm or tcp;ofi_rxm",
        DefaultValueFactory = static _ => "shm",
    };

    private static readonly Option<FileInfo> Json = new("--json") { Description = "also write the rows to this file" };

    private static readonly Option<FileInfo> PageFile = new("--report")
    {
        Description = "also measure open loops and a failover, and write everything as one page with charts (HTML); "
            + "without --outstanding, --payloads and --twins: many points, 16 bytes, twins",
    };

    private static readonly Option<FileInfo> Resp = new("--resp")
    {
        Description = "the command-line tool that serves RESP (default: out/coreengine, or the build's own)",
    };

    private static readonly Option<DirectoryInfo> Home = Shared.DirectoryOption();

    private static readonly Option<bool> AllowMemory = Shared.AllowMemoryOption();

    internal static RootCommand Create()
    {
        Layers.AcceptOnlyFromAmong(LoadSettings.AllLayers);
        Require(Seconds, static value => value is >= 0.1 and <= 600, "must be from 0.1 to 600");
        Require(Repetitions, static value => value is >= 1 and <= 100, "must be from 1 to 100");
        Require(
            Payloads,
            static all => Array.TrueForAll(all, static value => value is >= 16 and <= 64 * 1024),
            "must be from 16 to 65536");
        Require(
            Outstanding,
            static all => Array.TrueForAll(all, static value => value is >= 1 and <= 32 * 1024),
            "must be from 1 to 32768");
        var root = new RootCommand("Measures raw disk, log and cluster side by side, in one run.")
        {
            Seconds, Repetitions, Layers, Payloads, Outstanding, Only, Twins, Tls, Ring, Transport, Spin, Gather, Json,
            PageFile, Resp, Home, AllowMemory, Provider,
        };
        root.SetAction(RunAsync);
        return root;
    }

    internal static Option<T[]> List<T>(string name, string description, T[] all) => new(name)
    {
        Description = description,
        AllowMultipleArgumentsPerToken = true,
        DefaultValueFactory = _ => all,
    };

    internal static void Require<T>(Option<T> option, Func<T, bool> holds, string complaint) =>
        option.Validators.Add(result =>
        {
            if (!holds(result.GetValueOrDefault<T>()))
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

        bool isPage = parsed.GetValue(PageFile) is not null;
        var settings = new LoadSettings
        {
            Seconds = parsed.GetValue(Seconds),
            Repetitions = parsed.GetValue(Repetitions),
            Layers = parsed.GetRequiredValue(Layers),
            Payloads = Chosen(parsed, Payloads, isPage, PagePayloads),
            Outstanding = Chosen(parsed, Outstanding, isPage, PageOutstanding),
            Only = parsed.GetRequiredValue(Only),
            Directory = home,
            WithTwins = parsed.GetValue(Twins) || isPage,
            WithTls = parsed.GetValue(Tls),
            Ring = parsed.GetValue(Ring),
            Transport = parsed.GetValue(Transport),
            SpinMicros = parsed.GetValue(Spin),
            GatherMicros = parsed.GetValue(Gather),
            Provider = parsed.GetRequiredValue(Provider),
            AllowMemory = parsed.GetValue(AllowMemory),
            JsonPath = parsed.GetValue(Json)?.FullName,
            RespTool = Shared.RespTool(parsed.GetValue(Resp)),
        };
        var run = new LoadRun(settings, System.Console.Error.WriteLine);
        try
        {
            await run.RunAsync(cancellationToken);
            if (parsed.GetValue(PageFile) is { } page)
            {
                await WritePageAsync(page.FullName, settings, run, cancellationToken);
            }
        }
        catch (Exception error) when (error is IOException or OperationCanceledException or EngineOpenException)
        {
            await System.Console.Error.WriteLineAsync($"aborted: {error.Message}");
            return 1;
        }

        return Conclude(console, settings, run);
    }

    /// <summary>What the caller named; else, for a page, what its charts need.</summary>
    private static T[] Chosen<T>(ParseResult parsed, Option<T[]> option, bool isPage, T[] forPage) =>
        isPage && parsed.GetResult(option) is not { Implicit: false } ? forPage : parsed.GetRequiredValue(option);

    private static async Task WritePageAsync(
        string path, LoadSettings settings, LoadRun run, CancellationToken cancellationToken)
    {
        Directory.CreateDirectory(settings.Directory);
        try
        {
            IReadOnlyList<OpenRun> open =
                await new OpenRows(settings, System.Console.Error.WriteLine).RunAsync(cancellationToken);
            FailoverTimeline timeline =
                await FailoverTimeline.RunAsync(settings, System.Console.Error.WriteLine, cancellationToken);
            PageWriter.Write(path, ReportPage.Make(settings, run, open, timeline));
            await System.Console.Error.WriteLineAsync($"report written to {path}");
        }
        finally
        {
            Directory.Delete(settings.Directory, recursive: true);
        }
    }

    private static int Conclude(IAnsiConsole console, LoadSettings settings, LoadRun run)
    {
        List<Row> rows = [.. run.Rows];
        if (rows.Count == 0)
        {
            System.Console.Error.WriteLine(
                "no row was selected; rows are named layer/payload/outstanding, such as cluster/16/1024");
            return 1;
        }

        console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"medians of {settings.Repetitions} repetitions of {settings.Seconds:0.##} s "
            + $"(raw rows {settings.RawSeconds:0.##} s per payload, log rows {settings.LogSeconds:0.##} s, "
            + $"served rows {settings.RespSeconds:0.##} s)"));
        console.WriteLine($"machine: {run.Others}");
        if (run.Backends.Length > 0)
        {
            console.WriteLine($"engine:  {run.Backends}");
        }

        console.WriteLine();
        Report.WriteTable(console, rows);
        foreach (string bar in Bars.Of(rows))
        {
            console.WriteLine(bar);
        }

        if (run.RespSkipped is not null)
        {
            console.WriteLine($"cluster-resp was skipped: {run.RespSkipped}");
        }

        if (settings.JsonPath is not null)
        {
            RowsJson.Write(settings.JsonPath, rows);
        }

        return rows.Exists(static row => row.IsBroken) ? 1 : 0;
    }
}
