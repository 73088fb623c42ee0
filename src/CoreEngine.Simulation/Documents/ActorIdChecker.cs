using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>A replica loses its number for a reason only: while no process has ended, no medium was harmed and no
/// member has left, nobody can have copied or forgotten anything.</summary>
/// <remarks>A number that is retired costs its writer a new one, and its last changes are made again: no promise
/// breaks, so no other check sees it.</remarks>
internal sealed class ActorIdChecker(World world)
{
    private bool _isExcused;

    /// <summary>A replica has taken something in.</summary>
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
