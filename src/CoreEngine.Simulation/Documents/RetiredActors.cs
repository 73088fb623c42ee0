using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Simulation.Documents;

/// <summary>The final sequences of retired actors, as known to any replica.</summary>
internal static class RetiredActors
{
    /// <summary>Whether some of these events follow a retired actor's final sequence and will be discarded. A replica
    /// that applied them and does not know yet may process a closed cut differently from its peers.</summary>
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
