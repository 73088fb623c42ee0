using System;
using System.Collections.Generic;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Reflection;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Resp;

namespace CoreEngine.Load.Peers;

/// <summary>
/// <c>peers</c>: the same load on other systems and this engine, one cluster after the other within each repetition.
/// Each has three members on one machine and one disk.
/// </summary>
internal sealed class PeersCommand(BenchRun run)
{
    private const string Etcd = "etcd";
    private const string CurrentEtcd = "etcd-current";
    private const string DotNext = "dotnext";
    private const string Kommander = "kommander";
    private const string Served = "coreengine-resp";
    private const string Embedded = "coreengine";
    private const int WarmOutstanding = 64;

    private static readonly (string Ours, string Theirs)[] Compared =
        [(Served, Etcd), (Served, CurrentEtcd), (Embedded, Etcd), (Embedded, DotNext), (Embedded, Kommander)];

    private static readonly Option<double> Seconds = Options.Of("--seconds", "seconds per row", 5.0);
    private static readonly Option<int> Repetitions = Options.Of("--repetitions", "repetitions; medians are shown", 3);
    private static readonly Option<int[]> Payloads = Options.List("--payloads", "bytes of a value", [16, 256]);
    private static readonly Option<int[]> Outstanding = Options.List("--outstanding", "puts in flight", [1, 64, 1024]);
    private static readonly Option<string> EtcdPath = Options.Of("--etcd", "path of the etcd executable", "etcd");

    private static readonly Option<string> CurrentEtcdPath =
        Options.Of<string>("--etcd-current", "path of a second, newer etcd executable, which gets rows of its own");

    private static readonly Option<string[]> Peers = Options.List(
        "--peers", "etcd is compared with the RESP server too; kommander needs --kommander", [Etcd, DotNext, Kommander])
        .AcceptOnlyFromAmong(Etcd, DotNext, Kommander);

    private static readonly Option<FileInfo> KommanderPath =
        Options.Of<FileInfo>("--kommander", "path of CoreEngine.Kommander.dll, which bench/peers.sh builds");

    private static readonly Option<FileInfo> Plot = Options.Of<FileInfo>("--plot", "also draw the rates as SVG");

    private readonly double _seconds = double.Clamp(run.Get(Seconds), 0.2, 600);
    private readonly int[] _payloads = run.Get(Payloads)!;
    private readonly int[] _outstanding = run.Get(Outstanding)!;
    private readonly RowSet _rows = new();

    private double WarmSeconds => double.Min(2, _seconds);

    private IEnumerable<(int Payload, int Outstanding)> Loads =>
        _payloads.SelectMany(_ => _outstanding, static (payload, outstanding) => (payload, outstanding));

    internal static Command Create() => BenchRun.Bind(
        new Command("peers", "etcd, dotNext and Kommander under the same load on the same machine")
        {
            Seconds, Repetitions, Payloads, Outstanding, EtcdPath, CurrentEtcdPath, Peers, Options.Json, Options.Resp,
            KommanderPath, Plot, Options.Home, Options.AllowMemory,
        },
        static run => new PeersCommand(run).RunAsync());

    private async Task<bool> RunAsync()
    {
        int repetitions = int.Clamp(run.Get(Repetitions), 1, 100);
        var runner = new Runner<List<Measurement>>(repetitions)
        {
            IsOrderFixed = true,
            Progress = BenchRun.Progress,
            Stop = run.Stop,
        };
        Dictionary<string, string> names = AddVariants(runner);
        await runner.RunAsync(run.Stop);
        run.Print($"peers:   {string.Join(", ", runner.Names.Except([Served, Embedded]).Select(name => names[name]))}");
        run.Print($"medians of {repetitions} repetitions of {_seconds:0.##} s, closed loop");
        run.Print($"machine: {run.Others}");
        run.Print("");
        Row[] rows = [.. _rows.All.OrderBy(static row => (row.Key.Payload, row.Key.Outstanding))];
        Report.WriteTable(run.Output, rows);
        foreach ((int index, (int payload, int outstanding)) in Loads.Index())
        {
            foreach ((string ours, string theirs) in Compared.Where(pair => names.ContainsKey(pair.Theirs)))
            {
                run.Print($"{names[ours]} / {names[theirs]}, {payload:N0} B, {outstanding:N0} in flight: "
                    + (runner.FailureOf(theirs) is { } failure
                        ? $"FAILED: {failure}"
                        : $"{runner.Ratio(ours, theirs, round => round[index].Rate)}"));
            }
        }

        if (run.Get(Options.Json) is { } json)
        {
            RowsJson.Write(json.FullName, rows);
        }

        if (run.Get(Plot) is { } plot)
        {
            PeersPlot.Write(plot.FullName, rows, names);
        }

        return !rows.Any(static row => row is { IsBroken: true, Key.Layer: Served or Embedded });
    }

    /// <returns>The display name of each variant, with a peer's version.</returns>
    /// <exception cref="IOException">The tool is not built.</exception>
    private Dictionary<string, string> AddVariants(Runner<List<Measurement>> runner)
    {
        string tool = Options.RespTool(run.Get(Options.Resp))
            ?? throw new IOException("no command-line tool is built; name it with --resp");
        Dictionary<string, string> names = [];
        if (run.Get(Peers)!.Contains(Etcd))
        {
            AddEtcd(Etcd, run.Get(EtcdPath)!);
            if (run.Get(CurrentEtcdPath) is { } current)
            {
                AddEtcd(CurrentEtcd, current);
            }

            Add(Served, "CoreEngine server", () => ServedAsync(tool));
        }

        if (run.Get(Peers)!.Contains(DotNext))
        {
            // Seen with strace: the leader syncs before it commits, but followers reply before they write.
            string[] node = ProcessGroup.OwnCommand(DotNextNode.CommandName);
            AddPeer(
                DotNext,
                () => $"dotNext {DotNextNode.Version}",
                stop => LibraryAsync(DotNext, node, "leader/power", stop));
        }

        if (run.Get(KommanderPath) is { } program && run.Get(Peers)!.Contains(Kommander))
        {
            string library = $"{program.DirectoryName}/Kommander.dll";
            AddPeer(
                Kommander,
                () => $"Kommander {AssemblyName.GetAssemblyName(library).Version!.ToString(3)}",
                stop => LibraryAsync(Kommander, ["dotnet", program.FullName], "quorum/power", stop));
        }

        Add(Embedded, "CoreEngine embedded", EmbeddedAsync);
        return names;

        void Add(string layer, string name, Func<Task<List<Measurement>>> measure)
        {
            names.Add(layer, name);
            runner.Add(layer, measure);
        }

        void AddEtcd(string layer, string program) =>
            AddPeer(layer, () => $"etcd {EtcdCluster.Version(program)}", stop => EtcdAsync(layer, program, stop));

        // Even asking for its version can fail.
        void AddPeer(string layer, Func<string> name, Func<CancellationToken, Task<List<Measurement>>> measure)
        {
            names.Add(layer, layer);
            runner.AddFallible(layer, MeasureAsync, TimeSpan.FromSeconds(120 + (Loads.Count() * 4 * _seconds)));

            Task<List<Measurement>> MeasureAsync(CancellationToken stop)
            {
                names[layer] = name();
                return measure(stop);
            }
        }
    }

    private async Task<List<Measurement>> EtcdAsync(string layer, string program, CancellationToken stop)
    {
        using var cluster = new EtcdCluster(run.PathOf(layer), stop);
        await cluster.StartAsync(program);

        // The client's own code must be hot before the first row: its cost would be etcd's.
        _ = await cluster.MeasureAsync(new RowKey(layer, _payloads[0], WarmOutstanding), WarmSeconds, WarmSeconds);
        var first = new RowKey(layer, _payloads[0], _outstanding[0]);
        return await MeasureAsync(
            layer, key => cluster.MeasureAsync(key, key == first ? WarmSeconds : WarmSeconds / 2, _seconds));
    }

    private async Task<List<Measurement>> LibraryAsync(
        string layer, string[] command, string durability, CancellationToken stop)
    {
        using var cluster = new LibraryCluster(run.PathOf(layer), _outstanding.Max(), command, durability);
        var warm = new RowKey(layer, _payloads[0], _outstanding.Max());
        await JitWarmUp.RunAsync(cluster.Processes, () => cluster.MeasureAsync(warm, 0, WarmSeconds, stop));
        return await MeasureAsync(layer, key => cluster.MeasureAsync(key, WarmSeconds / 2, _seconds, stop));
    }

    private async Task<List<Measurement>> ServedAsync(string tool)
    {
        using var cluster = new RespCluster(run.PathOf("resp"), tool, run.Stop);
        await cluster.StartAsync();
        var warm = new RowKey(Served, _payloads[0], _outstanding.Max());
        await JitWarmUp.RunAsync(cluster.Processes, () => Task.FromResult(cluster.Measure(warm, 0, WarmSeconds)));
        return await MeasureAsync(Served, key => Task.FromResult(cluster.Measure(key, WarmSeconds / 2, _seconds)));
    }

    private async Task<List<Measurement>> EmbeddedAsync()
    {
        long pendingBytesMax = _outstanding.Max() * (_payloads.Max() + 64L);
        await using LoadCluster cluster = await run.StartAsync("cluster", new ReplicaShape(), pendingBytesMax);
        await cluster.WarmAsync(_payloads[0], WarmSeconds);
        return await MeasureAsync(
            Embedded, key => cluster.MeasureAsync(ClusterRows.KeyOf(key.Payload, key.Outstanding), 0.3, _seconds));
    }

    /// <returns>One measurement for each of <see cref="Loads"/>.</returns>
    private async Task<List<Measurement>> MeasureAsync(string layer, Func<RowKey, Task<Measurement>> measure)
    {
        List<Measurement> round = [];
        foreach ((int payload, int outstanding) in Loads)
        {
            // The row keeps the key that was asked for: pipelines may round the number in flight.
            var key = new RowKey(layer, payload, outstanding);
            round.Add(_rows.Add(await measure(key), key));
            BenchRun.Progress($"  {layer,-16} {Report.Line(round[^1])}");
        }

        return round;
    }
}
