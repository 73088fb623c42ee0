using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Rights of bounded counters are in one hand: who may still take under a number that was retired keeps the
/// others from handing its rights on, whatever clocks and links do.</summary>
internal sealed class RightsChecker(World world)
{
    /// <summary>A replica has turned: in its next one it could work out an ordered change.</summary>
    internal void Observe(SimulatedReplica replica, DocumentPart part)
    {
        if (part.State.Ends.Count == 0)
        {
            return;
        }

        foreach (SimulatedReplica other in world.Replicas)
        {
            bool mayTake = other.Document is { IsOpen: true } holder && !other.IsGivenUp
                && part.State.Ends.ContainsKey(holder.State.Actor)
                && holder.Replication!.Rights.IsHeld(other.Clock.Local(world.Now));
            world.Check(
                Monitor.RightsExclusive,
                !mayTake || part.Replication!.Rights.Locked.Contains(other.Document!.State.Actor),
                $"replica {other.Id} may take from bounded counters under a retired actor ID, whose rights replica "
                + $"{replica.Id} may reassign");
        }
    }
}
