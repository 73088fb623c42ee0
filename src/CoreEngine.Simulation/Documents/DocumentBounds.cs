using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Checks that a document's auxiliary state is bounded, and that its groups stop only after a disk
/// fault.</summary>
internal static class DocumentBounds
{
    internal static void Check(World world, SimulatedReplica replica, DocumentPart part)
    {
        DocumentState state = part.State;
        long bound = world.Options.Document!.EventBytes + CrdtLimits.IntervalBytesMax;
        world.Check(
            Monitor.BoundedMemory,
            state.Events.Bytes <= bound,
            $"replica {replica.Id} keeps {state.Events.Bytes} bytes of events, the bound is {bound}");
    }

    /// <summary>Reports a stopped document group as a bug, unless its disk had a fault.</summary>
    internal static void CheckFaults(World world, SimulatedReplica replica)
    {
        if (replica.Document is not { } part || replica.Loop!.Fault is not null)
        {
            return;
        }

        foreach (GroupRuntime group in part.Groups)
        {
            if (group.Fault is { } fault)
            {
                bool isHarmed = replica.Disk.Faults.WasHarmed || replica.Disk.Faults.HasFailedReads;
                Monitor monitor = fault.Cause is InvariantException broken ? Monitor.OfInvariant(broken)
                    : fault.Cause is { } cause ? Monitor.OfFault(cause)
                    : Monitor.Contradiction;
                world.Check(
                    monitor,
                    isHarmed && fault.Cause is null,
                    $"replica {replica.Id}, group {group.Id}: {fault.Reason} {fault.Cause}");
            }
        }
    }
}
