using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Simulation.Documents;

/// <summary>Where the events of retired numbers end, as anybody knows it.</summary>
internal static class RetiredActors
{
    /// <summary>Some of these events will never count: their writer's number was retired, and ends before them. Who has
    /// taken them, and has not heard of that, closes things beside them that the others never see.</summary>
    internal static bool EndBefore(World world, VersionVector vector, uint document)
    {
        bool isBeyond = false;
        foreach (SimulatedReplica replica in world.Replicas)
        {
            if (replica.Document is { IsOpen: true } part && part.Control.Find(document) is { } known)
            {
                foreach (ControlFence fence in known.Fences)
                {
                    isBeyond |= fence.FinalIndex != 0 && vector[fence.Actor] > fence.Final;
                }
            }
        }

        return isBeyond;
    }
}
