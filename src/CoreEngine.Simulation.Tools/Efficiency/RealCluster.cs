using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Documents;
using CoreEngine.Simulation.Scripting;

namespace CoreEngine.Simulation.Efficiency;

/// <summary>A Raft or HotStuff world on real links and disks, with all its safety checks.</summary>
internal sealed class RealCluster : IDisposable
{
    internal const long Millisecond = 1_000_000;
    internal const long Second = 1000 * Millisecond;

    /// <summary>Smaller than the default, which would take long to scan at every start.</summary>
    private const long SegmentBytes = 16 * 1024 * 1024;

    /// <summary>Random, so that compression saves nothing.</summary>
    private static readonly byte[] Filler = CreateFiller();

    private readonly byte[] _command = [.. Filler];

    /// <summary>Starts all replicas.</summary>
    /// <param name="memory">Reused between clusters, or null.</param>
    internal RealCluster(Conditions conditions, SimulationMemory? memory = null)
    {
        Conditions = conditions;
        Ids = [.. Enumerable.Range(1, conditions.Replicas).Select(static id => (uint)id)];
        var snapshots = new SnapshotOptions { Compression = SnapshotCompression.None };
        snapshots = conditions.SnapshotBytes == 0 ? snapshots : snapshots with { KeptLogBytes = 0 };
        HotStuff = conditions.Kind == Replicated.HotStuff ? new(HotStuffOptionsOf(snapshots), memory) : null;
        Raft = HotStuff is null ? new(RaftOptionsOf(snapshots), memory) : null;
        SimulatedNetwork network = Raft?.Network ?? HotStuff!.Network;
        Links = network.Real = new RealLinks(network, conditions.Replicas, conditions.Seed)
        {
            JitterPercent = conditions.JitterPercent,
            LossPerMille = conditions.LossPerMille,
            QueueNs = conditions.QueueMs * Millisecond,
        };
        Trace.Listener = (replica, line) => Log.Add((Now, replica, line.Event, line.Message));
        foreach (uint id in Ids)
        {
            Links.SetUplink(id, (long)conditions.UplinkBytesPerSecond(id));
            Array.ForEach(Ids, to => Links.SetRoundTrip(id, to, (long)(conditions.RoundTripMs(id, to) * Millisecond)));
            Raft?[id].MachineMaker = CreateMachine;
            HotStuff?[id].CreateMachine = CreateMachine;
            SetDisk(id, conditions.FsyncMs(id), conditions.DiskBytesPerSecond(id));
            Start(id);
        }
    }

    internal Conditions Conditions { get; }

    internal uint[] Ids { get; }

    /// <summary>The world, unless it runs HotStuff.</summary>
    internal World? Raft { get; }

    internal ByzantineWorld? HotStuff { get; }

    internal RealLinks Links { get; }

    /// <summary>What the replicas have logged.</summary>
    internal List<(long TimeNs, uint Replica, LogEvent Event, string Text)> Log { get; } = [];

    internal Trace Trace => Raft?.Trace ?? HotStuff!.Trace;

    internal long Now => Raft?.Now ?? HotStuff!.Now;

    internal IEnumerable<uint> Running => Ids.Where(IsRunning);

    /// <summary>The first group's leader in the highest term, or 0.</summary>
    internal uint Leader => Running.Select(id => GroupOf(id).Status).MaxBy(static status => status.Term).Leader;

    /// <summary>The first group's highest term.</summary>
    internal ulong Term => Running.Max(id => GroupOf(id).Status.Term);

    internal bool IsRunning(uint id) => Raft?[id].IsRunning ?? HotStuff![id].IsRunning;

    /// <summary>The first group at a running replica.</summary>
    internal Group GroupOf(uint id) => Raft?[id].Group ?? HotStuff![id].Group;

    internal void Start(uint id)
    {
        Raft?[id].Start();
        HotStuff?[id].Start();
    }

    internal void Kill(uint id)
    {
        Raft?[id].Kill();
        HotStuff?[id].Crash();
    }

    /// <summary>Makes a replica turn, after a call from outside its loop.</summary>
    internal void Wake(uint id)
    {
        Raft?[id].Wake();
        HotStuff?[id].Wake();
    }

    /// <summary>Sets a disk's speed for the operations that start from now on.</summary>
    internal void SetDisk(uint id, double fsyncMs, double bytesPerSecond)
    {
        long fsyncNs = (long)(fsyncMs * Millisecond);
        var timing = new DiskTiming(fsyncNs * 9 / 10, fsyncNs + 1) { BytesPerSecond = (long)bytesPerSecond };
        Raft?[id].Timing = timing;
        HotStuff?[id].Timing = timing;
        if (IsRunning(id))
        {
            RingOf(id).Timing = timing;
        }
    }

    /// <summary>While a disk hangs, its operations start and do not end.</summary>
    internal void HangDisk(uint id, bool hangs = true) => RingOf(id).IsHeld = hangs;

    /// <summary>Proposes a new command of at least eight bytes to the first group.</summary>
    internal Task<Receipt> WriteAsync(uint id, int bytes = 16)
    {
        if (Raft is null)
        {
            return HotStuff!.Clients.WriteAsync(HotStuff[id], Filler.AsSpan(0, bytes - sizeof(ulong)));
        }

        ulong value = Raft.NextValue();
        BinaryPrimitives.WriteUInt64LittleEndian(_command, value);
        Wake(id);
        return Raft[id].Watch(value, GroupOf(id).ProposeAsync(_command.AsSpan(0, bytes)));
    }

    /// <summary>Reads the first group linearizably.</summary>
    internal Task<QueryResult<int>> ReadAsync(uint id) =>
        Raft?[id].CountAsync() ?? HotStuff!.Clients.ReadAsync(HotStuff[id]);

    /// <summary>Sets a register of the document to a new value. Only the local disk is awaited.</summary>
    internal Task<DocumentReceipt> ChangeAsync(uint id, int bytes = 16, string register = "value")
    {
        BinaryPrimitives.WriteUInt64LittleEndian(_command, Raft!.NextValue());
        Wake(id);
        return Raft[id].Document!.Document!.Register(register).SetBytesAsync(_command.AsSpan(0, bytes), 1).AsTask();
    }

    /// <summary>Goes to the next instant at which anything happens, but not beyond a limit.</summary>
    internal void Step(long limitNs)
    {
        Raft?.Step(limitNs);
        HotStuff?.Step(limitNs);
    }

    internal void RunFor(long durationNs) => _ = TryRunUntil(static () => false, durationNs);

    internal bool TryRunUntil(Func<bool> condition, long withinNs)
    {
        for (long end = Now + withinNs; !condition(); Step(end))
        {
            if (Now >= end)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Runs until a call has ended, and returns its result.</summary>
    /// <exception cref="ScenarioException">It did not end in time.</exception>
    internal T Await<T>(Task<T> call, long withinNs = 60 * Second) => TryRunUntil(() => call.IsCompleted, withinNs)
        ? call.GetAwaiter().GetResult()
        : throw new ScenarioException($"a call did not end within {withinNs / Millisecond} ms; {this}");

    /// <summary>Runs until every group has a leader that all know, and the document is open. Then asks for replica 1
    /// to lead the Raft groups.</summary>
    /// <exception cref="ScenarioException">The cluster did not form within a minute.</exception>
    internal void Settle()
    {
        AwaitLeaders();
        for (uint number = 1; Raft is not null && number <= Conditions.Groups; number++)
        {
            Wake(1);
            _ = Await(Raft[1].Loop!.Find(number)!.Driver.TransferAsync(1, 10 * Second).AsTask());
        }

        AwaitLeaders();
    }

    public override string ToString() => Raft?.Describe() ?? HotStuff!.ToString();

    public void Dispose()
    {
        Raft?.Dispose();
        HotStuff?.Dispose();
    }

    private void AwaitLeaders()
    {
        if (!TryRunUntil(() => Array.TrueForAll(Ids, IsReady), 60 * Second))
        {
            throw new ScenarioException($"the cluster did not form within 60 s; {this}");
        }
    }

    private bool IsReady(uint id) => Raft is null
        ? HotStuff![id].Status.IsVoting
        : GroupOf(id).Status is { Leader: not 0, Frontiers.Applied: > 0 } status && status.Term == Term
            && Raft[id].Others.TrueForAll(static other => other.Group.Frontiers.Committed > 0)
            && Raft[id].Document is null or { IsOpen: true, State.Actor: > 0, Replication.Members: > 1 };

    private SimulatedRing RingOf(uint id) => Raft?[id].Ring ?? HotStuff![id].Ring;

    private JournalMachine CreateMachine() => new() { PaddingBytes = Conditions.SnapshotBytes };

    private WorldOptions RaftOptionsOf(SnapshotOptions snapshots) => new()
    {
        Seed = Conditions.Seed,
        Replicas = Conditions.Replicas,
        Groups = Conditions.Groups,
        SegmentBytes = SegmentBytes,
        HasDefaultBuffers = true,
        SubmitBytesMin = new IO.Log.LogOptions().SubmitBytesMin,
        QuiesceAfterMs = (int)EngineOptions.DefaultQuiesceAfter.TotalMilliseconds,
        Snapshots = snapshots,
        Document = Conditions.HasDocument ? new DocumentOptions { Number = DocumentPart.Number } : null,
    };

    private ByzantineOptions HotStuffOptionsOf(SnapshotOptions snapshots) => new()
    {
        Seed = Conditions.Seed,
        Members = Conditions.Replicas,
        SegmentBytes = SegmentBytes,
        HasDefaultLimits = true,
        DigestEvery = GroupOptions.Raft().DigestEvery,
        Snapshots = snapshots,
    };

    private static byte[] CreateFiller()
    {
        var random = new Prng(1);
        return [.. Enumerable.Range(0, Limits.EntryBytesMax).Select(_ => (byte)random.Between(0, 256))];
    }
}
