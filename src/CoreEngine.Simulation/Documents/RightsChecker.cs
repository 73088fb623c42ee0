using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Checks that bounded-counter rights have one owner: a retired actor's rights are not reassigned while it can
/// still spend them, under any clock or network fault.</summary>
internal sealed class RightsChecker(World world)
{
    /// <summary>Called after each turn, because the replica could compute an ordered change in its next.</summary>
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
