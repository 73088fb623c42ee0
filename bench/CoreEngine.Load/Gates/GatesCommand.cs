using System.CommandLine;
using System.IO;
using System.Threading.Tasks;

namespace CoreEngine.Load.Gates;

/// <summary><c>gates</c>: every figure that has a gate, with raw rows beside it, on both rings.</summary>
internal static class GatesCommand
{
    private const long ScanBytes = 1024L * 1024 * 1024;
    private const long QuickScanBytes = 128L * 1024 * 1024;

    private static readonly Option<int?> Repetitions =
        Options.Of<int?>("--repetitions", "repetitions; medians are shown (default 5; quick: 1)").Within(1, 100);

    private static readonly Option<double?> Seconds = Options.Of<double?>(
        "--seconds", "seconds per row (default 5; quick: 1); raw rows beside a cluster take a fifth").Within(0.2, 600);

    private static readonly Option<double?> Steady = Options.Of<double?>(
        "--steady-seconds", "seconds for the row that must run without garbage collection (default 30; quick: 3)")
        .Within(0.2, 3600);

    private static readonly Option<bool> Quick =
        Options.Of<bool>("--quick", "smoke test: one repetition, one second per row");

    private static readonly Option<bool> LogOnly = Options.Of<bool>("--log", "only the log against the disk");

    private static readonly Option<DiskRing[]> Rings =
        Options.List("--rings", "iouring, portable", [DiskRing.IoUring, DiskRing.Portable]);

    private static readonly Option<PeerTransport> Transport = Options.Of(
        "--transport", "peer transport for the io_uring rows: auto, iouring or pipelines", PeerTransport.Auto);

    private static readonly Option<FileInfo> Json = Options.Of<FileInfo>("--json", "also write the table to this file");

    private static readonly Option<bool> Enforce = Options.Of<bool>(
        "--enforce", "exit with 1 if a gate is missed or not measured (default: only if a guarantee is violated)");

    internal static Command Create() => BenchRun.Bind(
        new Command("gates", "all performance gates, as ratios within one run, on both disk backends")
        {
            Repetitions, Seconds, Steady, Quick, LogOnly, Rings, Transport, Json, Enforce, Options.Home,
            Options.AllowMemory,
        },
        RunAsync);

    private static async Task<bool> RunAsync(BenchRun bench)
    {
        ParseResult parsed = bench.Arguments;
        bool quick = parsed.GetValue(Quick);
        var settings = new GateSettings
        {
            Repetitions = parsed.GetValue(Repetitions) ?? (quick ? 1 : 5),
            Seconds = parsed.GetValue(Seconds) ?? (quick ? 1 : 5),
            SteadySeconds = parsed.GetValue(Steady) ?? (quick ? 3 : 30),
            ScanBytes = quick ? QuickScanBytes : ScanBytes,
            IsLogOnly = parsed.GetValue(LogOnly),
            Rings = parsed.GetRequiredValue(Rings),
            Transport = parsed.GetValue(Transport),
        };
        var sheet = new GateSheet();
        var run = new GateRun(bench, settings, sheet);
        await run.RunAsync();
        bench.Print($"medians of {settings.Repetitions} repetitions of {settings.Seconds:0.##} s "
            + $"(16 B awaited, 1,024 outstanding: {settings.SteadySeconds:0.##} s; "
            + $"raw beside a cluster: {settings.RawSeconds:0.##} s); "
            + $"quorum of three replicas on loopback and one disk, class power where not \"in memory\"");
        bench.Print($"machine: {run.Others}");
        bench.Print($"engine:  {run.Backends}");
        bench.Print("");
        GateReport.WriteTable(bench.Output, sheet, settings);
        if (parsed.GetValue(Json) is { } json)
        {
            GateReport.WriteJson(json.FullName, sheet, settings, run);
        }

        bool isMissed = !sheet.IsWhole || sheet.HasMissed;
        return !sheet.IsBroken && !(parsed.GetValue(Enforce) && isMissed);
    }
}
