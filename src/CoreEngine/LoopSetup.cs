using System;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Peers;
using CoreEngine.Recovery;
using CoreEngine.Shards;
using CoreEngine.Threading;

namespace CoreEngine;

/// <summary>What a shard is made of.</summary>
/// <param name="Options">Checked.</param>
/// <param name="Life">Random at every start: a replayed entry of an earlier life must not answer for a proposal of
/// this one.</param>
/// <param name="Ring">The way to the disk.</param>
/// <param name="Transport">The way to the other replicas.</param>
/// <param name="Log">Open.</param>
/// <param name="Workers">Where work runs that is not the shard's.</param>
/// <param name="Peers">The incarnations met so far, from the log.</param>
internal sealed record LoopSetup(
    EngineOptions Options,
    uint Life,
    IIoRing Ring,
    ITransport Transport,
    SegmentedLog Log,
    IWorkers Workers,
    PeerIncarnations Peers)
{
    /// <summary>The snapshots in the data directory; null: none are there.</summary>
    internal SnapshotStore? Snapshots { get; init; }

    /// <summary>What recovery found, including the groups that are not open.</summary>
    internal GroupRecovery Recovery { get; init; } = new(ShardBuilder.Recoveries);

    /// <summary>What a durable write to this shard's directory survives.</summary>
    internal MediumClass Medium { get; init; } = MediumClass.Power;

    /// <summary>Room for one frame body, the loop's alone while it lives; null: made.</summary>
    internal byte[]? Scratch { get; init; }

    /// <summary>The monotonic clock as it is now, which goes on while the machine is suspended. Nanoseconds; what turns
    /// are given is read from the same one.</summary>
    internal Func<long> Clock { get; init; } = MonotonicClock.Now;
}
