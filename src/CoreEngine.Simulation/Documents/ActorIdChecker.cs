using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Checks that no actor ID is retired without cause. State cannot have been copied or lost unless a process
/// ended, a disk was corrupted or a member left.</summary>
/// <remarks>After a retirement the writer gets a new ID and reapplies its last changes. That violates no guarantee, so
/// no other check would detect it.</remarks>
internal sealed class ActorIdChecker(World world)
{
    private bool _isExcused;

    /// <summary>Checks a replica after it has applied changes.</summary>
    internal void Observe(SimulatedReplica replica, DocumentPart part)
    {
        foreach (SimulatedReplica other in world.Replicas)
        {
            _isExcused |= other.BootId > 1 || other.Disk.Faults.WasHarmed || other.Disk.Faults.HasFailedReads;
        }

        for (int number = 1; number <= part.Control.Actors.Count && !_isExcused; number++)
        {
            ControlActor actor = part.Control.Actors[number];
            _isExcused |= actor.Reason == RetireReason.Removed;
            world.Check(
                Monitor.NumberKept,
                _isExcused || actor.Reason == RetireReason.None,
                $"actor ID {number} of replica {actor.Replica} is retired as {actor.Reason}, as replica "
                + $"{replica.Id} hears, though nothing has happened to anybody");
        }
    }
}
