using System.Runtime.CompilerServices;
using CoreEngine.Loop;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>Checks that an idle replica has empty queues and all slots free.</summary>
/// <remarks>
/// Pending entries may remain if a tail was truncated after their proposals completed. They wait for their index to be
/// applied, and never outnumber the slots.
/// </remarks>
internal static class IdleChecker
{
    internal static void Check(World world, SimulatedReplica replica)
    {
        GroupRuntime group = replica.Runtime;
        RaftState core = replica.Core;
        Check(world, group.Slots.InUse == 0, $"replica {replica.Id} keeps {group.Slots.InUse} proposals");
        Check(
            world,
            group.Pending.Count <= group.Slots.Capacity,
            $"replica {replica.Id} waits for {group.Pending.Count} entries");
        int forwarded = group.Proposals.Forwarded;
        Check(world, forwarded == 0, $"replica {replica.Id} keeps {forwarded} forwarded proposals");
        Check(
            world,
            group.Pending.Undecided == 0 && group.Proposals.TrackedInLog == 0,
            $"replica {replica.Id} counts {group.Pending.Undecided} and {group.Proposals.TrackedInLog} "
            + $"undecided proposals");
        Check(world, group.Queue.Bytes == 0, $"replica {replica.Id} keeps {group.Queue.Bytes} bytes queued");
        Check(world, group.Backlog.IsEmpty, $"replica {replica.Id} has entries that are not staged");
        Check(world, !group.Reads.Inbox.HasQueued, $"replica {replica.Id} has reads in its queue");
        Check(
            world,
            core.Reads.Count + core.ForwardedReads.Count == 0,
            $"replica {replica.Id} keeps {core.Reads.Count} and {core.ForwardedReads.Count} reads");
        world.Monitors.Sessions.CheckBytes(replica);
        world.ThrowIfBroken();
    }

    private static void Check(
        World world, bool holds, [InterpolatedStringHandlerArgument(nameof(holds))] ref ViolationText violation) =>
        world.Check(Monitor.BoundedMemory, holds, ref violation);
}
