using System.Collections.Generic;
using System.CommandLine;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Bench.Page;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Open;
using CoreEngine.Load.Page;

namespace CoreEngine.Load;

/// <summary>The options of the table, and its run.</summary>
internal static class BenchCommand
{
    private static readonly int[] PageOutstanding = [1, 4, 16, 64, 256, 1024, 4096, 16384];

    private static readonly int[] PagePayloads = [16];

    private static readonly Option<double> Seconds = Options.Of(
        "--seconds",
        "seconds per repetition of a cluster row; raw and log rows take a sixth, served rows two thirds",
        3.0).Within(0.1, 600);

    private static readonly Option<int> Repetitions = Options.Of(
        "--repetitions", "repetitions of every row; the table shows medians and the range of the rates", 3)
        .Within(1, 100);

    private static readonly Option<string[]> Layers =
        Options.List("--layers", "layers to run", LoadSettings.AllLayers).AcceptOnlyFromAmong(LoadSettings.AllLayers);

    private static readonly Option<int[]> Payloads =
        Options.List("--payloads", "bytes per proposal", [16, 256, 1024]).Within(16, 65_536);

    private static readonly Option<int[]> Outstanding =
        Options.List("--outstanding", "proposals in flight", [1, 64, 1024]).Within(1, 32_768);

    private static readonly Option<string[]> Only =
        Options.List<string>("--only", "rows by name, such as cluster/16/1024", []);

    private static readonly Option<DiskRing> Ring =
        Options.Of("--ring", "disk backend: auto, portable or iouring", DiskRing.Auto);

    private static readonly Option<bool> Twins =
        Options.Of<bool>("--twins", "also measure each layer in memory, without disk writes");

    private static readonly Option<PeerTransport> Transport =
        Options.Of("--transport", "peer transport: auto, pipelines, iouring or fabric", PeerTransport.Auto);

    private static readonly Option<int> Spin =
        Options.Of<int>("--spin", "microseconds that an idle shard polls before it sleeps (SpinFor)");

    private static readonly Option<int> Gather =
        Options.Of<int>("--gather", "batch delay for small proposals, in microseconds (GatherFor)");

    private static readonly Option<bool> Tls =
        Options.Of<bool>("--tls", "also measure the cluster with TLS 1.3 (cluster-tls)");

    private static readonly Option<string> Provider =
        Options.Of("--provider", "for --transport fabric: libfabric's provider, such as shm or tcp;ofi_rxm", "shm");

    private static readonly Option<FileInfo> PageFile = Options.Of<FileInfo>(
        "--report",
        "also measure open loops and a failover, and write everything as one page with charts (HTML); "
        + "without --outstanding, --payloads and --twins: many points, 16 bytes, twins");

    internal static RootCommand Create() => BenchRun.Bind(
        new RootCommand("Measures raw disk, log and cluster side by side, in one run.")
        {
            Seconds, Repetitions, Layers, Payloads, Outstanding, Only, Twins, Tls, Ring, Transport, Spin, Gather,
            Options.Json, PageFile, Options.Resp, Options.Home, Options.AllowMemory, Provider,
        },
        RunAsync);

    private static async Task<bool> RunAsync(BenchRun bench)
    {
        ParseResult parsed = bench.Arguments;
        bool isPage = parsed.GetValue(PageFile) is not null;
        var settings = new LoadSettings
        {
            Seconds = parsed.GetValue(Seconds),
            Repetitions = parsed.GetValue(Repetitions),
            Layers = parsed.GetRequiredValue(Layers),
            Payloads = Chosen(parsed, Payloads, isPage, PagePayloads),
            Outstanding = Chosen(parsed, Outstanding, isPage, PageOutstanding),
            Only = parsed.GetRequiredValue(Only),
            Directory = bench.Home,
            WithTwins = parsed.GetValue(Twins) || isPage,
            WithTls = parsed.GetValue(Tls),
            RespTool = Options.RespTool(parsed.GetValue(Options.Resp)),
            Shape = new ReplicaShape
            {
                Ring = parsed.GetValue(Ring),
                Transport = parsed.GetValue(Transport),
                SpinMicros = parsed.GetValue(Spin),
                GatherMicros = parsed.GetValue(Gather),
                Provider = parsed.GetRequiredValue(Provider),
            },
        };
        var run = new LoadRun(bench, settings);
        await run.RunAsync();
        if (parsed.GetValue(PageFile) is { FullName: var path })
        {
            ReplicaShape shape = settings.Shape with { SpinMicros = 0, GatherMicros = 0 };
            IReadOnlyList<OpenRun> open = await OpenRows.RunAsync(bench, settings, shape);
            FailoverTimeline timeline = await FailoverTimeline.RunAsync(bench, shape, settings.WarmSeconds);
            PageWriter.Write(path, ReportPage.Make(settings, run, open, timeline));
            BenchRun.Progress($"report written to {path}");
        }

        return Conclude(bench, settings, run);
    }

    /// <summary>What the caller named; else, for a page, what its charts need.</summary>
    private static T[] Chosen<T>(ParseResult parsed, Option<T[]> option, bool isPage, T[] forPage) =>
        isPage && parsed.GetResult(option) is not { Implicit: false } ? forPage : parsed.GetRequiredValue(option);

    private static bool Conclude(BenchRun bench, LoadSettings settings, LoadRun run)
    {
        List<Row> rows = [.. run.Rows];
        if (rows.Count == 0)
        {
            BenchRun.Progress("no row was selected; rows are named layer/payload/outstanding, such as cluster/16/1024");
            return false;
        }

        bench.Print($"medians of {settings.Repetitions} repetitions of {settings.Seconds:0.##} s "
            + $"(raw rows {settings.RawSeconds:0.##} s per payload, log rows {settings.LogSeconds:0.##} s, "
            + $"served rows {settings.RespSeconds:0.##} s)");
        bench.Print($"machine: {run.Others}");
        if (run.Backends.Length > 0)
        {
            bench.Print($"engine:  {run.Backends}");
        }

        bench.Print("");
        Report.WriteTable(bench.Output, rows);
        foreach (string bar in Bars.Of(rows))
        {
            bench.Print(bar);
        }

        if (run.RespSkipped is not null)
        {
            bench.Print($"cluster-resp was skipped: {run.RespSkipped}");
        }

        if (bench.Get(Options.Json) is { } json)
        {
            RowsJson.Write(json.FullName, rows);
        }

        return !rows.Exists(static row => row.IsBroken);
    }
}
