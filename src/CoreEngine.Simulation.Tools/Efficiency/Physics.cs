using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Simulation.Efficiency;

/// <summary>The latency (seconds) and throughput (bytes per second) that links and disks allow a load's worst-placed
/// caller.</summary>
internal sealed class Physics(Conditions conditions, Load load, uint leader)
{
    private const double PageBytes = 4096;
    private const double SmallBatchBytes = 128 * 1024;

    /// <summary>The bytes that one call puts on a link: its command, headers, and in HotStuff two signed blocks.
    /// </summary>
    internal double CallBytes => load.Bytes + (conditions.Kind == Replicated.HotStuff ? 1500 : 250);

    /// <summary>The longest round trip, and two of the longest fsyncs: one step of an election.</summary>
    internal double StepSeconds => Ids.Max(a => Ids.Max(b => RoundTrip(a, b))) + (2 * Ids.Max(id => Disk(id, 0)));

    /// <summary>The latency of a single call on connections in slow start.</summary>
    internal double LoneSeconds => Callers.Max(caller => Latency(caller, SlowStartRounds(CallBytes), CallBytes));

    /// <summary>The latency of a lone caller's calls in a row. Its own replica must write them at the same rate, even
    /// if no quorum needs that disk.</summary>
    internal double RepeatedSeconds =>
        Math.Max(LoneSeconds, load.IsRead ? 0 : (CallBytes / DiskRate(Callers.First())) - (load.PauseMs / 2000.0));

    /// <summary>A call that also waits for all other callers' bytes.</summary>
    internal double LoadedSeconds => LoneSeconds + (int.Max(0, load.Callers - 1) * CallBytes / Capacity);

    /// <summary>The callers' calls per second. Each call may wait for the batch before it at every stage.</summary>
    internal double CallsPerSecond
    {
        get
        {
            // A connection that waits for a slow disk goes idle.
            int rounds = conditions.FsyncsMs.Max() > 100 ? SlowStartRounds(load.Callers * CallBytes) : 0;
            double cycle = (2 * Callers.Max(at => Latency(at, rounds, CallBytes))) + (load.PauseMs / 2000.0);

            // Callers that fit into one small batch can move in step, so that its links and disks take turns.
            double batch = load.Callers * CallBytes;
            cycle = batch > SmallBatchBytes ? cycle : Math.Max(cycle, Callers.Max(at => Latency(at, rounds, batch)));
            return Math.Min(Capacity / CallBytes, load.Callers / cycle);
        }
    }

    /// <summary>The rate of the narrowest uplink, window or disk between a caller and a quorum.</summary>
    internal double Capacity => Callers.Min(caller =>
    {
        uint source = SourceFor(caller);
        double quorum = -OfQuorum(source, peer => -Math.Min(WindowRate(source, peer), DiskRate(peer)));
        double shared = Math.Min(Uplink(source) / (conditions.Replicas - 1), DiskRate(source));
        shared = conditions.Kind switch
        {
            Replicated.HotStuff => Math.Min(shared, BlockRate()),

            // Callers that wait for each other's batch are written here first, and only then elsewhere.
            Replicated.Document => 1 / ((1 / Math.Min(quorum, shared)) + (1 / DiskRate(source))),
            _ => shared,
        };

        // The caller's replica answers from its own state, so its log must keep up even if no quorum needs it.
        double own = Math.Min(DiskRate(caller), Math.Min(Uplink(caller), WindowRate(caller, source)));
        return Math.Min(Math.Min(quorum, shared), own);
    });

    private IEnumerable<uint> Ids => Enumerable.Range(1, conditions.Replicas).Select(static id => (uint)id);

    private IEnumerable<uint> Callers => load.At == 0 ? Ids : [load.At];

    /// <summary>The time to bring a member this many bytes on a new connection, with the bottleneck 70% busy.</summary>
    internal double CatchUpSeconds(uint member, double bytes) => SourcesOf(member).Max(source =>
    {
        double rate = Math.Min(Math.Min(Uplink(source), WindowRate(source, member)), DiskRate(member));
        rate = Math.Min(rate, new SnapshotOptions().SendBytesPerSecond);
        return (bytes / (0.7 * rate)) + (SlowStartRounds(bytes) * RoundTrip(source, member));
    });

    /// <summary>The bytes that are in flight to a member when its link breaks.</summary>
    internal double BytesInFlight(uint member) => SourcesOf(member).Max(source => Math.Min(
        TcpStream.WindowBytesMax, Uplink(source) * (RoundTrip(source, member) + (conditions.QueueMs / 1000.0))));

    /// <summary>What a replica's log can write, given its disk's throughput and fsync time.</summary>
    internal double DiskRate(uint id) => BytesPerFsync / Disk(id, BytesPerFsync);

    /// <summary>The round trips that pass before a new connection has sent the last of this many bytes.</summary>
    private static int SlowStartRounds(double bytes) =>
        (int)Math.Log2((Math.Min(bytes, 2 * TcpStream.WindowBytesMax) / TcpStream.InitialWindowBytes) + 1);

    private double Latency(uint caller, int slowStartRounds, double size)
    {
        uint source = SourceFor(caller);
        double forward = caller == source
            ? 0
            : ((1 + (2 * slowStartRounds)) * RoundTrip(caller, source)) + (size / Uplink(caller));
        double send = size * (conditions.Replicas - 1) / Uplink(source);
        double Round(int rounds, double bytes) => Math.Max(
            Disk(source, bytes), OfQuorum(source, peer => (rounds * RoundTrip(source, peer)) + Disk(peer, bytes)));

        // A small write waits for one that is in flight, and a block also for the round in progress.
        bool isShared = conditions is { Groups: > 1 } or { HasDocument: true } && !load.IsRead;
        double wait = conditions.Kind == Replicated.HotStuff ? Round(0, 0) + Round(1, 0) : isShared ? Round(0, 0) : 0;
        return forward + send + wait + conditions.Kind switch
        {
            // A block, and then the child whose certificate commits it.
            Replicated.HotStuff => Round(1 + slowStartRounds, size) + Round(1, 0),

            // A change leaves only once it is durable.
            Replicated.Document => Disk(source, size) + Round(1 + slowStartRounds, size),
            _ when load.IsRead => OfQuorum(source, peer => RoundTrip(source, peer)),
            _ => Round(1 + slowStartRounds, size),
        };
    }

    /// <summary>HotStuff has one block in flight, which is sent, written and voted for in turn.</summary>
    private double BlockRate()
    {
        double bytes = Math.Max(1, Protocol.HotStuff.Block.MaxBytes / (load.Bytes + 64)) * CallBytes;
        return bytes / ((bytes * (conditions.Replicas - 1) / Uplink(leader))
            + OfQuorum(leader, peer => RoundTrip(leader, peer) + Disk(peer, bytes)));
    }

    /// <summary>The cost of the slowest peer in the fastest quorum.</summary>
    private double OfQuorum(uint source, Func<uint, double> cost)
    {
        int count = conditions.Replicas;
        int quorum = conditions.Kind == Replicated.HotStuff ? count - ((count - 1) / 3) : (count / 2) + 1;
        return Ids.Where(id => id != source).Select(cost).Order().ElementAt(quorum - 2);
    }

    private uint SourceFor(uint caller) => conditions.Kind == Replicated.Document ? caller : leader;

    private IEnumerable<uint> SourcesOf(uint member) =>
        conditions.Kind == Replicated.Raft ? [leader] : Ids.Where(id => id != member);

    private double RoundTrip(uint a, uint b) =>
        conditions.RoundTripMs(a, b) / 1000 * (1 + (conditions.JitterPercent / 100.0));

    private double Uplink(uint id) => conditions.UplinkBytesPerSecond(id);

    private double WindowRate(uint a, uint b) => TcpStream.WindowBytesMax / RoundTrip(a, b);

    private double Disk(uint id, double bytes) =>
        (conditions.FsyncMs(id) / 1000) + ((bytes + PageBytes) / conditions.DiskBytesPerSecond(id));

    /// <summary>The log keeps four writes of 256 KiB in flight, and two if groups share it.</summary>
    private double BytesPerFsync => (conditions is { Groups: > 1 } or { HasDocument: true } ? 2 : 4) * 256 * 1024;
}
