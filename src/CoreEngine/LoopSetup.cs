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

/// <summary>The dependencies of a shard's loop.</summary>
/// <param name="BootId">
/// The boot ID, random at every start, so that a replayed entry of an earlier process cannot complete a proposal of
/// this one.
/// </param>
/// <param name="Workers">Runs work off the shard's thread.</param>
/// <param name="Peers">The peers' incarnations, as recovered from the log.</param>
internal sealed record LoopSetup(
    EngineOptions Options,
    uint BootId,
    IIoRing Ring,
    ITransport Transport,
    SegmentedLog Log,
    IWorkers Workers,
    PeerIncarnations Peers)
{
    /// <summary>The snapshots in the data directory; null if there are none.</summary>
    internal SnapshotStore? Snapshots { get; init; }

    /// <summary>The recovered state, including the groups that are not open.</summary>
    internal GroupRecovery Recovery { get; init; } = new(ShardBuilder.Recoveries);

    /// <summary>The failures that a durable write to this shard's directory survives.</summary>
    internal MediumClass Medium { get; init; } = MediumClass.Power;

    /// <summary>A buffer for one frame body, used only by the loop. If null, the loop allocates one.</summary>
    internal byte[]? Scratch { get; init; }

    /// <summary>
    /// The monotonic clock in nanoseconds. It must keep running while the system is suspended, and be the clock that
    /// supplies each turn's time.
    /// </summary>
    internal Func<long> Clock { get; init; } = MonotonicClock.Now;
}
