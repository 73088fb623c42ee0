using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Simulation.Efficiency;

/// <summary>The latency (seconds) and throughput (bytes per second) that links and disks allow a load's worst-placed
/// caller.</summary>
/// <param name="allowed">The only source of knowledge about the engine.</param>
internal sealed class Physics(Conditions conditions, Load load, uint leader, Allowances allowed)
{
    private const double PageBytes = 4096;

    /// <summary>The same run without any allowance.</summary>
    internal Physics Hardware => new(conditions, load, leader, Allowances.None);

    /// <summary>The bytes that one call puts on a link.</summary>
    internal double CallBytes =>
        load.Bytes + (conditions.Kind == Replicated.HotStuff ? allowed.BlockHeaderBytes : allowed.HeaderBytes);

    /// <summary>The longest round trip, and two of the longest fsyncs: one step of an election.</summary>
    internal double StepSeconds => Ids.Max(a => Ids.Max(b => RoundTrip(a, b))) + (2 * Ids.Max(id => Disk(id, 0)));

    /// <summary>The latency of a single call.</summary>
    internal double LoneSeconds => Callers.Max(caller => Latency(caller, RoundsAfterIdle(CallBytes), CallBytes));

    /// <summary>The latency of a lone caller's calls in a row.</summary>
    internal double RepeatedSeconds => allowed.WaitsForOwnDisk && !load.IsRead
        ? Math.Max(LoneSeconds, (CallBytes / DiskRate(Callers.First())) - MeanPauseSeconds)
        : LoneSeconds;

    /// <summary>A call that also waits for all other callers' bytes.</summary>
    internal double LoadedSeconds => LoneSeconds + (int.Max(0, load.Callers - 1) * CallBytes / Capacity);

    /// <summary>The calls per second of all callers.</summary>
    internal double CallsPerSecond
    {
        get
        {
            // A connection that waits for a slow disk goes idle.
            double batch = load.Callers * CallBytes;
            int rounds = conditions.FsyncsMs.Max() > 100 ? RoundsAfterIdle(batch) : 0;
            double latency = Callers.Max(at => Latency(at, rounds, CallBytes));
            double cycle = ((1 + allowed.BatchesAhead) * latency) + MeanPauseSeconds;
            if (batch <= allowed.LockstepBytes)
            {
                cycle = Math.Max(cycle, Callers.Max(at => Latency(at, rounds, batch)));
            }

            return Math.Min(Capacity / CallBytes, load.Callers / cycle);
        }
    }

    /// <summary>The rate of the narrowest uplink, window or disk between a caller and a quorum.</summary>
    private double Capacity => Callers.Min(caller =>
    {
        uint source = SourceFor(caller);
        double rate = -OfQuorum(source, peer => -Math.Min(WindowRate(source, peer), DiskRate(peer)));
        rate = Math.Min(rate, Math.Min(Uplink(source) / (conditions.Replicas - 1), DiskRate(source)));
        if (conditions.Kind == Replicated.HotStuff && allowed.BlockBytes is { } blockBytes)
        {
            rate = Math.Min(rate, BlockRate(blockBytes));
        }

        if (conditions.Kind == Replicated.Document && allowed.WritesBeforeSending)
        {
            rate = 1 / ((1 / rate) + (1 / DiskRate(source)));
        }

        if (allowed.WaitsForOwnDisk)
        {
            rate = Math.Min(rate, DiskRate(caller));
        }

        return Math.Min(rate, Math.Min(Uplink(caller), WindowRate(caller, source)));
    });

    private double MeanPauseSeconds => load.PauseMs / 2000.0;

    private bool IsLogShared => conditions.Groups > 1 || conditions.HasDocument;

    private IEnumerable<uint> Ids => Enumerable.Range(1, conditions.Replicas).Select(static id => (uint)id);

    private IEnumerable<uint> Callers => load.At == 0 ? Ids : [load.At];

    /// <summary>The time to bring a member this many bytes on a new connection.</summary>
    /// <param name="share">How busy the bottleneck is.</param>
    internal double CatchUpSeconds(uint member, double bytes, double share) => SourcesOf(member).Max(source =>
    {
        double rate = Math.Min(Math.Min(Uplink(source), WindowRate(source, member)), DiskRate(member));
        rate = Math.Min(rate, allowed.CatchUpBytesPerSecond);
        return (bytes / (share * rate)) + (SlowStartRounds(bytes) * RoundTrip(source, member));
    });

    /// <summary>The bytes that are in flight to a member when its link breaks.</summary>
    internal double BytesInFlight(uint member) => SourcesOf(member).Max(source => Math.Min(
        TcpStream.WindowBytesMax, Uplink(source) * (RoundTrip(source, member) + (conditions.QueueMs / 1000.0))));

    /// <summary>What a replica's log can write, given its disk's throughput and fsync time.</summary>
    internal double DiskRate(uint id) =>
        (IsLogShared ? allowed.SharedBytesPerFsync : allowed.BytesPerFsync) is { } bytes
            ? bytes / Disk(id, bytes)
            : conditions.DiskBytesPerSecond(id);

    /// <summary>The round trips that pass before a new connection has sent the last of this many bytes.</summary>
    private static int SlowStartRounds(double bytes) =>
        (int)Math.Log2((Math.Min(bytes, 2 * TcpStream.WindowBytesMax) / TcpStream.InitialWindowBytes) + 1);

    private int RoundsAfterIdle(double bytes) => allowed.RestartsSlowStart ? SlowStartRounds(bytes) : 0;

    private double Latency(uint caller, int slowStartRounds, double size)
    {
        uint source = SourceFor(caller);
        double forward = caller == source
            ? 0
            : ((1 + (2 * slowStartRounds)) * RoundTrip(caller, source)) + (size / Uplink(caller));
        double send = size * (conditions.Replicas - 1) / Uplink(source);
        double Round(int rounds, double bytes) => Math.Max(
            Disk(source, bytes), OfQuorum(source, peer => (rounds * RoundTrip(source, peer)) + Disk(peer, bytes)));

        double wait = 0;
        if (allowed.WaitsForWriteInFlight && conditions.Kind == Replicated.HotStuff)
        {
            wait = Round(0, 0) + Round(1, 0);
        }
        else if (allowed.WaitsForWriteInFlight && IsLogShared && !load.IsRead)
        {
            wait = Round(0, 0);
        }

        return forward + send + wait + conditions.Kind switch
        {
            // A block, and then the child whose certificate commits it.
            Replicated.HotStuff when !load.IsRead || allowed.ReadsThroughBlocks =>
                Round(1 + slowStartRounds, size) + Round(1, 0),
            Replicated.Document when allowed.WritesBeforeSending =>
                Disk(source, size) + Round(1 + slowStartRounds, size),
            _ when load.IsRead => OfQuorum(source, peer => RoundTrip(source, peer)),
            _ => Round(1 + slowStartRounds, size),
        };
    }

    /// <summary>The rate with one block in flight, which is sent, written and voted for in turn.</summary>
    private double BlockRate(int blockBytes)
    {
        double bytes = Math.Max(1, blockBytes / (load.Bytes + 64)) * CallBytes;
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
}
