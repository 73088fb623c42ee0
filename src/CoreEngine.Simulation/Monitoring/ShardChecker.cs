using System;
using CoreEngine.Model;
using CoreEngine.Simulation.Documents;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>Checks that a shard stops only for a disk failure. A failed invariant is a bug.</summary>
internal static class ShardChecker
{
    internal static void Check(World world)
    {
        foreach (SimulatedReplica replica in world.Replicas)
        {
            if (replica.IsRunning)
            {
                CheckCause(world, replica);
                CheckReason(world, replica);
                DocumentBounds.CheckFaults(world, replica);
            }
        }
    }

    private static void CheckCause(World world, SimulatedReplica replica)
    {
        Exception? cause = replica.Loop!.Fault?.Cause ?? replica.Runtime.Fault?.Cause;
        if (cause is not null)
        {
            Monitor monitor = cause is InvariantException broken
                ? Monitor.OfInvariant(broken)
                : Monitor.OfFault(cause);
            world.Check(monitor, false, $"replica {replica.Id} stopped on {cause}");
        }
    }

    /// <summary>A group that stops without an exception received a message that contradicts its certificates, unless it
    /// failed to read an evicted entry from disk.</summary>
    private static void CheckReason(World world, SimulatedReplica replica)
    {
        string? contradiction = replica.Loop!.Fault is null ? replica.Runtime.Fault?.Reason : null;
        DiskFaults mishaps = replica.Disk.Faults;
        bool isRotten = ((mishaps.Harm & (DiskHarm.Rotten | DiskHarm.LostWrite)) != 0 || mishaps.HasFailedReads)
            && contradiction?.Contains("cannot be read back", StringComparison.Ordinal) == true;
        world.Check(
            Monitor.Contradiction,
            contradiction is null || isRotten,
            $"replica {replica.Id}: {contradiction}");
    }
}
