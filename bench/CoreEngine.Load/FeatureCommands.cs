using System;
using System.Collections.Generic;
using System.CommandLine;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Features;

namespace CoreEngine.Load;

/// <summary>The run of a single feature's benchmark.</summary>
internal sealed record FeatureRun : BenchRun
{
    internal FeatureRun(BenchRun run)
        : base(run) => Rows = new RowSet(Print);

    /// <summary>Measured seconds of a row.</summary>
    internal required double Seconds { get; init; }

    /// <summary>The value of the feature's size option, multiplied by its unit.</summary>
    internal required long Size { get; init; }

    /// <summary>Printed as a table at the end.</summary>
    internal RowSet Rows { get; }
}

/// <summary>The benchmarks of single features, each a command of its own.</summary>
internal static class FeatureCommands
{
    private const long MiB = 1024 * 1024;

    internal static readonly Option<double> Sustain =
        Options.Of("--sustain", "seconds of one more run, to compare with the short ones", 0.0).Within(0, 86_400);

    private static readonly Option<double> Seconds = Options.Of("--seconds", "seconds per row", 3.0);

    internal static IEnumerable<Command> Create() => [.. UnderLoad(), .. WithManyGroups(), .. WithLargeState()];

    private static Command[] UnderLoad() =>
    [
        Of("reads", "reads per second at every level, 16 B values", ReadRows.RunAsync),
        Of(
            "fallback",
            "how long after their deadline fallback reads answer in a partition",
            FallbackRows.RunAsync,
            Size("--callers", "reads in flight", 256)),
        Of(
            "offered",
            "open-loop latency at fixed arrival rates, 16 B",
            OfferedRows.RunAsync,
            Size("--thousands", "maximum rate, in thousands of proposals per second", 400)),
        Of("hotstuff", "HotStuff and signed Raft compared with Raft, 16 B", HotStuffRows.RunAsync, Repetitions()),
        Of("tls", "TLS compared with plaintext, 256 B", TlsRows.RunAsync, Repetitions()),
        Of(
            "overhead",
            "optional layers compared with the plain span API, interleaved in one process, 16 B",
            OverheadRows.RunAsync,
            Callers()),
        Of(
            "ladder",
            "typed, keyed, SQLite and store calls from all replicas against raw proposals, 256 B",
            Ladder.LadderRows.RunAsync,
            Callers(),
            Ladder.LadderRows.OwnOptions),
        Of(
            "transactions",
            "transactions against plain writes, and two groups against one",
            TransactionRows.RunAsync,
            Size("--callers", "calls in flight, spread over the three replicas", 256),
            TransactionRows.Memory),
        Of(
            "keys",
            "typed writes with five-minute idempotency keys at a fixed rate, with default options",
            KeyRows.RunAsync,
            Size("--rate", "writes per second", 5_000)),
        Of(
            "http",
            "web services on three replicas with TLS, against the same endpoints without the engine",
            HttpRows.RunAsync,
            Repetitions(),
            HttpRows.Services,
            HttpRows.Connections,
            Sustain),
        Of(
            "cache",
            "IDistributedCache on three replicas against Microsoft's Redis cache, interleaved, 256 B",
            CacheRows.RunAsync,
            Size("--callers", "calls in flight, spread over the three replicas", 256)),
        Of(
            "farm",
            "HybridCache, SignalR and rate limits on three replicas against the same on Redis, interleaved",
            FarmRows.RunAsync,
            Size("--callers", "calls in flight, spread over the three replicas", 256)),
        Of("levels", "the cluster at every level of durability, 16 B", CallRows.LevelsAsync),
        Of("sessions", "session and forwarded proposals against direct ones, 16 B", CallRows.SessionsAsync),
    ];

    private static Command[] WithManyGroups() =>
    [
        Of(
            "groups",
            "many groups against one, and ten times as many against those, at equal total load",
            GroupRows.RunAsync,
            Size("--groups", "groups", 1_000)),
        Of("shards", "CPU per write, two shards against one", GroupRows.RunShardsAsync, Size("--groups", "groups", 8)),
        Of("idle", "CPU and memory used by idle groups", GroupRows.RunIdleAsync, Size("--groups", "groups", 10_000)),
        Of(
            "hog",
            "latency of small writes while another group makes large writes",
            GroupRows.RunHogAsync,
            Size("--bytes", "bytes of a large write", 65_536)),
    ];

    private static Command[] WithLargeState() =>
    [
        Of("snapshot", "writes while a snapshot is taken, and without", SnapshotRows.RunAsync, MiBOf("state")),
        Of(
            "pause",
            "the longest write at each replica while one takes a snapshot of a typed state, and without",
            PauseRows.RunAsync,
            Size("--thousands", "thousands of entries", 2_000),
            PauseRows.States,
            PauseRows.Rounds),
        Of("restart", "restart time per GiB of log", RestartRows.RunAsync, MiBOf("log at least")),
        Of(
            "backup",
            "memory and writes while a sharded store is backed up, and without",
            BackupRows.RunAsync,
            MiBOf("values")),
        Of(
            "store-scale",
            "puts, gets and memory per key in a sharded store, against one with a tenth of the keys",
            StoreScaleRows.RunAsync,
            Size("--thousands", "thousands of keys", 2_000)),
        Of(
            "outage",
            "time from the restart of all replicas to the first write",
            OutageRows.RunAsync,
            Size("--thousands", "thousands of writes in the log", 200),
            OutageRows.Tool,
            OutageRows.Against),
        Of(
            "catchup",
            "how fast an empty replica catches up, by snapshot and by log",
            CatchUpRows.RunAsync,
            MiBOf("state, and of log")),
        Of(
            "growth",
            "disk, network and memory costs of old data, at a size and at a tenth of it",
            GrowthRows.RunAsync,
            Size("--mb", "MB in SQLite, a quarter of the MB in rooms, and a 2,000th of the deleted names", 500),
            GrowthRows.Rows,
            GrowthNode.Cgroup),
        Of(
            "heal",
            "time until a wiped replica votes again, against its snapshot's transfer, with default options",
            HealRows.RunAsync,
            Size("--mib", "MiB of state", 100)),
        Of(
            "documents",
            "CRDT documents: throughput, replication latency and anti-entropy cost",
            DocumentRows.RunAsync,
            Size("--thousands", "thousands of compared keys, and of named documents", 100)),
    ];

    private static Option<long> Size(string name, string description, long byDefault) =>
        Options.Of(name, description, byDefault).Within(1, 65_536);

    private static Option<long> Repetitions() => Size("--repetitions", "interleaved repetitions", 5);

    private static Option<long> Callers() => Size("--callers", "proposals in flight", 1_024);

    private static Option<long> MiBOf(string what) => Size("--mib", $"MiB of {what}", 1_024);

    private static Command Of(
        string name, string description, Func<FeatureRun, Task> rows, Option<long>? size = null, params Option[] more)
    {
        var command = new Command(name, description) { Seconds, Options.Home, Options.AllowMemory };
        Array.ForEach(size is null ? more : [size, .. more], command.Options.Add);
        long unit = size?.Name switch { "--mib" => MiB, "--thousands" => 1_000, _ => 1 };
        return BenchRun.Bind(command, async bench =>
        {
            long wanted = size is null ? 0 : bench.Get(size) * unit;
            var run = new FeatureRun(bench) { Seconds = bench.Get(Seconds), Size = wanted };
            await rows(run);
            run.Print($"machine: {run.Others}");
            if (run.Rows.All.Count > 0)
            {
                Report.WriteTable(run.Output, run.Rows.All);
            }

            return !run.Rows.IsBroken;
        });
    }
}
