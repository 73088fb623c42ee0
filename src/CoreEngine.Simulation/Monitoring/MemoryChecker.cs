using System.Runtime.CompilerServices;
using CoreEngine.Loop;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>Checks at every step that a replica's queues and inbound frames stay within their limits.</summary>
internal static class MemoryChecker
{
    /// <summary>
    /// The limit on frames in flight to one replica. It covers its peers' windows, proposals and votes, duplicated by
    /// the network, during a pause of several seconds.
    /// </summary>
    internal const int FramesMax = 16 * 1024;

    internal static void Check(World world, SimulatedReplica replica)
    {
        GroupRuntime group = replica.Runtime;
        int places = group.Slots.Capacity;
        Check(world, replica, group.Slots.InUse, places, "proposals");
        Check(world, replica, group.Queue.Bytes, world.Options.QueueBytes, "bytes of proposals queued");
        Check(world, replica, group.Pending.Count, 2 * places, "entries whose proposers wait");
        Check(world, replica, group.Proposals.Forwarded, places, "proposals handed to a leader");
        RaftState core = replica.Core;
        Check(world, replica, core.Reads.Count, core.Options.ReadsMax, "reads to confirm");
        Check(world, replica, core.ForwardedReads.Count, core.Options.ReadsMax, "reads asked of a leader");
        Check(world, replica, replica.FramesUnderWay, FramesMax, "frames in flight");
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Check(World world, SimulatedReplica replica, long held, long bound, string what) =>
        world.Check(
            Monitor.BoundedMemory,
            held <= bound,
            $"replica {replica.Id} holds {held} {what}, the bound is {bound}");
}
