using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Numerics;
using System.Runtime;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Workload;
using CoreEngine.Context;
using CoreEngine.IO.Fabric;
using CoreEngine.IO.Log;
using CoreEngine.IO.Transport;
using CoreEngine.Load.Open;
using CoreEngine.Load.Raw;
using CoreEngine.Model;
using CoreEngine.Shards;

namespace CoreEngine.Load.Cluster;

/// <summary>A replica's own process: opens the engine and does what its parent asks, line by line.</summary>
/// <remarks>It ends with its standard input: when the parent is gone, so is the replica.</remarks>
internal sealed class ReplicaHost
{
    private static readonly TimeSpan LeadPatience = TimeSpan.FromSeconds(60);

    private readonly Engine _engine;
    private readonly Group[] _groups;
    private readonly Group _group;
    private readonly ReplicaOpening _opening;
    private readonly ReplicaSettings _settings;
    private readonly TextWriter _output;
    private Counters _mark;
    /// <summary>The small writes beside a hog.</summary>
    private const int SmallBytes = 16;
    private const int SmallOutstanding = 16;

    private Workload? _background;

    private ReplicaHost(
        Engine engine, Group[] groups, ReplicaOpening opening, ReplicaSettings settings, TextWriter output)
    {
        _engine = engine;
        _groups = groups;
        _group = groups[0];
        _opening = opening;
        _settings = settings;
        _output = output;
    }

    /// <summary>The whole life of the process.</summary>
    /// <returns>The process's exit code.</returns>
    internal static async Task<int> RunAsync(ReplicaSettings settings, TextReader input, TextWriter output)
    {
        try
        {
            // Made before the clock runs: what a machine's first state costs is not the engine's.
            LedgerMachine[] machines = [.. Enumerable.Range(0, settings.Shape.Groups)
                .Select(i => new LedgerMachine(i == 0 ? settings.Shape.StateBytes : 0, settings.Shape.IsStateText))];
            long started = Stopwatch.GetTimestamp();
            await using Engine engine = await Engine.OpenAsync(settings.ToOptions(Console.Error.WriteLine));
            ProcessCounters.DurableWrites = () => DurableWritesOf(engine);
            double engineMs = Stopwatch.GetElapsedTime(started).TotalMilliseconds;
            await LinkAsync(engine, settings);
            long before = GC.GetTotalMemory(forceFullCollection: true);
            long resident = Environment.WorkingSet;
            started = Stopwatch.GetTimestamp();
            Group[] groups = await Task.WhenAll(machines.Select(
                (machine, i) => OpenAsync(engine, machine, i, settings)));
            double groupsMs = Stopwatch.GetElapsedTime(started).TotalMilliseconds;
            SegmentedLog log = engine.Host.Loop.Shard.Log;
            long logBytes = (long)(log.DurableEnd - log.Segments.Oldest.Base);
            var opening = new ReplicaOpening(engineMs, groupsMs, before, resident, logBytes);
            var host = new ReplicaHost(engine, groups, opening, settings, output);
            await host.ServeAsync(input);
            return 0;
        }
        catch (Exception error) when (error is EngineOpenException or ArgumentException or IOException)
        {
            Write(output, new ReplicaReply { Error = error.Message });
            await Console.Error.WriteLineAsync(error.ToString());
            return 1;
        }
    }

    /// <summary>Waits until the links stand: their buffers are the engine's, however many groups it has.</summary>
    private static async Task LinkAsync(Engine engine, ReplicaSettings settings)
    {
        const int Lanes = 2;
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        long deadline = Environment.TickCount64 + (long)LeadPatience.TotalMilliseconds;
        ITransport transport = engine.Host.Loop.Shard.Transport;
        bool isAlone = settings.Shape.Groups == 1;
        while (!isAlone && OpenedBy(transport) < Lanes * engine.Host.Options.Peers.Count)
        {
            if (Environment.TickCount64 >= deadline || !await pace.WaitForNextTickAsync())
            {
                throw new IOException("the other replicas cannot be reached");
            }
        }
    }

    private static long OpenedBy(ITransport transport) => transport switch
    {
        RingTransport ring => ring.Counters.ConnectionsOpened,
        FabricTransport fabric => fabric.Counters.ConnectionsOpened,
        _ => ((PipeTransport)transport).Counters.ConnectionsOpened,
    };

    private static Task<Group> OpenAsync(Engine engine, LedgerMachine machine, int place, ReplicaSettings settings)
    {
        string name = place == 0
            ? ReplicaSettings.Group
            : $"{ReplicaSettings.Group}-{place + 1}";
        GroupOptions options = settings.ToGroupOptions() with { Group = (uint)place + 1 };
        return engine.OpenGroupAsync(name, machine, options).AsTask();
    }

    private static void Write(TextWriter output, ReplicaReply reply)
    {
        output.WriteLine(JsonSerializer.Serialize(reply, ReplicaJson.Options));
        output.Flush();
    }

    private async Task ServeAsync(TextReader input)
    {
        Write(_output, new ReplicaReply { Status = Status(), Opening = _opening });
        while (await input.ReadLineAsync() is { } line)
        {
            ReplicaCommand command = JsonSerializer.Deserialize<ReplicaCommand>(line, ReplicaJson.Options)
                ?? throw new IOException("the parent sent an empty command");
            if (command.Verb == ReplicaVerb.Exit)
            {
                break;
            }

            await ObeyAsync(command);
        }

        if (_background is not null)
        {
            await _background.StopAsync();
        }
    }

    private async Task ObeyAsync(ReplicaCommand command)
    {
        switch (command.Verb)
        {
            case ReplicaVerb.Status:
                Write(_output, new ReplicaReply { Status = Status() });
                break;
            case ReplicaVerb.Run:
                Write(_output, new ReplicaReply { Run = await RunWorkloadAsync(command) });
                break;
            case ReplicaVerb.Mark:
                Write(_output, new ReplicaReply());
                _mark = ProcessCounters.AtStart();
                break;
            case ReplicaVerb.Sample:
                Usage costs = ProcessCounters.AtEnd().Since(_mark);
                Write(_output, new ReplicaReply { Costs = costs });
                break;
            case ReplicaVerb.Ledger:
                Write(_output, new ReplicaReply { Ledger = await LedgerAsync(command.Indexes) });
                break;
            case ReplicaVerb.Load:
                _background = new Workload(_groups, ShapeOf(command));
                _background.Start();
                _background.WaitFor(command.Outstanding * 4L, TimeSpan.FromSeconds(10));
                Write(_output, new ReplicaReply { At = Monotonic.Now(), Status = Status() });
                break;
            case ReplicaVerb.Ready:
                ReadResult read = await _group.ReadAsync(_group.ReadinessRead);
                ProcessStatus status = read.IsGranted ? Status() : throw new IOException(read.Refusal.Statement);
                Write(_output, new ReplicaReply { Status = status });
                break;
            case ReplicaVerb.Probe:
                long accepted = await Prober.RunAsync(_group, command.Run, command.Term);
                Write(_output, new ReplicaReply { At = accepted, Status = Status() });
                break;
            default:
                Write(_output, await OtherAsync(command));
                break;
        }
    }

    /// <summary>What only rows of a feature ask for.</summary>
    private async Task<ReplicaReply> OtherAsync(ReplicaCommand command)
    {
        switch (command.Verb)
        {
            case ReplicaVerb.Reads:
                var reads = new ReadLoad(_group, command.Level, command.Outstanding);
                return new ReplicaReply { Run = await reads.RunAsync(command.WarmSeconds, command.Seconds) };
            case ReplicaVerb.Boundaries:
                return new ReplicaReply { Indexes = [.. _groups.Select(static group => group.Frontiers.Committed)] };
            case ReplicaVerb.Lead:
                var few = new ParallelOptions { MaxDegreeOfParallelism = 256 };
                await Parallel.ForEachAsync(_groups, few, (group, _) => new ValueTask(LeadAsync(group)));
                return new ReplicaReply { Status = Status() };
            case ReplicaVerb.Idle:
                return new ReplicaReply { Idle = Idle(command.Seconds, command.Collects) };
            case ReplicaVerb.Wake:
                return new ReplicaReply { Wake = await WakeAsync(command.Outstanding) };
            case ReplicaVerb.Hog:
                return new ReplicaReply { Hog = await HogAsync(command) };
            case ReplicaVerb.Open:
                return new ReplicaReply { Open = await OpenAsync(command) };
            case ReplicaVerb.Writes:
                return new ReplicaReply { At = DurableWritesOf(_engine) };
            case ReplicaVerb.Snapshot:
                return new ReplicaReply { Snapshot = await SnapshotAsync() };
            case ReplicaVerb.Add:
                var address = new IPEndPoint(IPAddress.Loopback, command.Port);
                MembershipOutcome outcome = await _group.AddLearnerAsync(command.Learner, address, promote: false);
                return new ReplicaReply { Error = outcome.Outcome == Outcome.Committed ? null : $"{outcome}" };
            default:
                throw new IOException($"the parent sent {command.Verb}");
        }
    }

    /// <summary>Has the group led here; a transfer that comes too early is asked for again.</summary>
    private async Task LeadAsync(Group group)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        long deadline = Environment.TickCount64 + (long)LeadPatience.TotalMilliseconds;
        TransferResult result;
        do
        {
            result = await group.TransferLeadershipAsync(_settings.Replica, TimeSpan.FromSeconds(5));
        }
        while (!result.IsDone && Environment.TickCount64 < deadline && await pace.WaitForNextTickAsync());

        if (!result.IsDone)
        {
            throw new IOException($"replica {_settings.Replica} cannot lead {group.Name}: {result}");
        }
    }

    private async Task<ReplicaSnapshot> SnapshotAsync()
    {
        long started = Stopwatch.GetTimestamp();
        SnapshotResult result = await _group.SnapshotAsync();
        double seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
        return result.IsTaken
            ? new ReplicaSnapshot(seconds, result.Bytes, result.Index, null)
            : new ReplicaSnapshot(seconds, 0, 0, result.Refusal.ToString());
    }

    private ReplicaIdle Idle(double seconds, bool collects)
    {
        LoopCounters counters = _engine.Host.Loop.Shard.Counters;
        long frames = Volatile.Read(ref counters.FramesSent);
        long beats = Volatile.Read(ref counters.BeatsSent);
        Counters before = ProcessCounters.AtStart();
        Stretch.Pass(seconds, CancellationToken.None);
        Usage usage = ProcessCounters.AtEnd().Since(before);
        double framesPerSecond = (Volatile.Read(ref counters.FramesSent) - frames) / usage.Seconds;
        double beatsPerSecond = (Volatile.Read(ref counters.BeatsSent) - beats) / usage.Seconds;

        // Last, for a collection stops the process, and its groups may wake for that.
        long live = GC.GetTotalMemory(collects);
        return new ReplicaIdle(
            usage.CpuUs / usage.Seconds / 1e4,
            framesPerSecond,
            beatsPerSecond,
            live,
            Environment.WorkingSet,
            _groups.Count(static group => group.Status.Role == "Leader"),
            _groups.Count(static group => group.Status.Leader == 0));
    }

    private async Task<ReplicaWake> WakeAsync(int count)
    {
        Group[] led = [.. _groups.Where(static group => group.Status.Role == "Leader").Take(count)];
        var microseconds = new double[led.Length];
        byte[] command = new byte[16];
        for (int i = 0; i < led.Length; i++)
        {
            long started = Stopwatch.GetTimestamp();
            Receipt receipt = await led[i].ProposeAsync(command);
            microseconds[i] = Stopwatch.GetElapsedTime(started).TotalMicroseconds;
            if (receipt.Outcome != Outcome.Committed)
            {
                throw new IOException($"{led[i].Name} did not wake: {receipt}");
            }
        }

        Array.Sort(microseconds);
        return led.Length == 0 ? new ReplicaWake(0, 0, 0, 0) : new ReplicaWake(
            led.Length, microseconds[led.Length / 2], microseconds[led.Length * 99 / 100], microseconds[^1]);
    }

    private async Task<ReplicaHog> HogAsync(ReplicaCommand command)
    {
        WorkloadShape shape = ShapeOf(command);
        var small = new Workload(_groups[0], shape with { Payload = SmallBytes, Outstanding = SmallOutstanding });
        var hog = new Workload(_groups[1], shape);
        small.Start();
        Stretch.Pass(command.WarmSeconds, CancellationToken.None);
        (Latencies alone, _) = Watch(small, command.Seconds);
        hog.Start();
        Stretch.Pass(command.WarmSeconds, CancellationToken.None);
        long before = hog.Read().Committed;
        (Latencies beside, double rate) = Watch(small, command.Seconds);
        double hogRate = (hog.Read().Committed - before) / command.Seconds;
        await Task.WhenAll(small.StopAsync(), hog.StopAsync());
        return new ReplicaHog(
            alone.PercentileUs(0.5),
            alone.PercentileUs(0.99),
            beside.PercentileUs(0.5),
            beside.PercentileUs(0.99),
            rate,
            hogRate,
            small.Violation ?? hog.Violation);
    }

    private static (Latencies Latencies, double Rate) Watch(Workload workload, double seconds)
    {
        var latencies = new Latencies();
        long before = workload.Read().Committed;
        workload.Measure(latencies);
        Stretch.Pass(seconds, CancellationToken.None);
        workload.Measure(null);
        return (latencies, (workload.Read().Committed - before) / seconds);
    }

    private async Task<ReplicaRun> RunWorkloadAsync(ReplicaCommand command)
    {
        ulong placesBefore = await PlacesAsync();
        ulong termBefore = Terms();
        var workload = new Workload(_groups, ShapeOf(command));
        var latencies = new Latencies();
        await workload.PrepareAsync();
        workload.Start();
        if (command.WarmSeconds > 0)
        {
            Warmup.Run(command.WarmSeconds);
        }

        Write(_output, new ReplicaReply { At = Monotonic.Now() });

        Counters before = ProcessCounters.AtStart();
        Tally first = workload.Read();
        ulong height = _group.HotStuffStatus?.Height ?? 0;
        workload.Measure(latencies);
        ReplicaSnapshot? snapshot = null;
        if (command.WithSnapshot)
        {
            snapshot = await SnapshotAsync();
        }
        else
        {
            Stretch.Pass(command.Seconds, CancellationToken.None);
        }

        workload.Measure(null);
        Tally last = workload.Read();
        ulong blocks = (_group.HotStuffStatus?.Height ?? 0) - height;
        Usage usage = ProcessCounters.AtEnd().Since(before);
        await workload.StopAsync();

        Tally all = workload.Read();
        ulong placesGained = unchecked(await PlacesAsync() - placesBefore);
        return ReplicaRun.Of(last.Committed - first.Committed, latencies, usage) with
        {
            Refused = last.Refused - first.Refused,
            Unknown = all.Unknown,
            RefusalText = workload.RefusalText,
            Violation = workload.Violation ?? Judge(all, placesGained, termBefore),
            Snapshot = snapshot,
            Elections = (long)(Terms() - termBefore),
            BlockRate = blocks / usage.Seconds,
        };
    }

    private Task<OpenRun> OpenAsync(ReplicaCommand command)
    {
        var shape = new OpenShape(command.Payload, command.Rate, command.Run, _settings.Quorum);
        return new OpenLoad(_group, shape)
            .RunAsync(command, () => Write(_output, new ReplicaReply { At = Monotonic.Now() }));
    }

    /// <summary>What the sums say; null when all is well.</summary>
    private string? Judge(in Tally all, ulong placesGained, ulong termBefore)
    {
        bool isSummed = _settings.Shape.Durability == Durability.QuorumDurable;
        if (isSummed && all.Unknown == 0 && all.Places != placesGained)
        {
            return "the receipts do not name exactly the entries that were applied";
        }

        ulong term = Terms();
        return term == termBefore ? null : $"a leader changed during the run (sum of terms {termBefore} to {term})";
    }

    /// <summary>Waits until every group has applied its index, then tells all their states in one.</summary>
    private async Task<ReplicaLedger> LedgerAsync(ulong[] indexes)
    {
        var sum = default(LedgerState);
        ulong applied = 0;
        foreach ((Group group, ulong index) in _groups.Zip(indexes))
        {
            await group.WaitAsync(Frontier.Applied, index).WaitAsync(TimeSpan.FromSeconds(60));
            LedgerState state = await StateAsync(group);
            sum = unchecked(new LedgerState(
                sum.Count + state.Count,
                BitOperations.RotateLeft(sum.Digest, 1) ^ state.Digest,
                0,
                sum.Index + state.Index));
            applied += group.Frontiers.Applied;
        }

        return new ReplicaLedger(sum.Count, sum.Digest, sum.Index, applied);
    }

    private async Task<ulong> PlacesAsync()
    {
        ulong places = 0;
        foreach (Group group in _groups)
        {
            places = unchecked(places + (await StateAsync(group)).Places);
        }

        return places;
    }

    private ulong Terms() => _groups.Aggregate(0UL, static (sum, group) => sum + group.Status.Term);

    private static async Task<LedgerState> StateAsync(Group group)
    {
        QueryResult<LedgerState> answer = await group.QueryAsync<LedgerMachine, int, LedgerState>(
            static (machine, _) => machine.State, 0, Read.Local);
        return answer.IsGranted ? answer.Value : default;
    }

    private static long DurableWritesOf(Engine engine)
    {
        ulong sum = 0;
        foreach (EngineShard shard in engine.Host.Shards)
        {
            sum += shard.Loop.Shard.Log.BatchesDurable;
        }

        return (long)sum;
    }

    private ProcessStatus Status()
    {
        GroupStatus status = _group.Status;
        return new ProcessStatus(
            status.Role,
            status.Term,
            status.Leader,
            status.Frontiers.Applied,
            status.Frontiers.Committed,
            _settings.Shape.IsInMemory ? MemoryRing.Durability : _group.Durability,
            _engine.Backends,
            (_group.Fault ?? _engine.Fault)?.Reason,
            _engine.Host.Loop.Shard.Log.SegmentsZeroed,
            _engine.Host.Loop.Shard.Log.SegmentsRecycled,
            JitInfo.GetCompilationTime().TotalMilliseconds)
        {
            LogBytes = _engine.Host.Loop.Shard.Log.DurableEnd / LogFormat.StreamBytes * LogFormat.PageBytes,
            Blocks = _group.HotStuffStatus?.Height ?? 0,
        };
    }

    private WorkloadShape ShapeOf(ReplicaCommand command) =>
        new(command.Form, command.Payload, command.Outstanding, command.Run, _settings.Quorum);
}
