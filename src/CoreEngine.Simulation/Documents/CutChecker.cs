using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Checks that every member has persisted the control group's stable cut.</summary>
internal sealed class CutChecker(World world, HeldChecker held)
{
    private readonly VersionVector _checked = new();

    /// <summary>The number of stable cuts that advanced.</summary>
    internal long Cuts { get; private set; }

    /// <summary>Checks a replica after it has applied changes.</summary>
    internal void Observe(SimulatedReplica replica, DocumentPart part)
    {
        VersionVector stable = part.State.Stable;
        StableCut cut = part.Control.Find(part.Log.Id)?.Cut ?? StableCut.None;
        bool isTold = Vectors.Covers(cut.Vector, stable.Sequences);
        if (_checked.Includes(stable) || cut.Epoch != part.Control.Epoch || !isTold)
        {
            // The membership at the cut is no longer known, or not yet known if a fetched state is ahead of the local
            // control log. The next cut uses the current members.
            return;
        }

        Cuts++;
        _checked.Join(stable);
        foreach (ControlMember member in part.Control.Members)
        {
            SimulatedReplica other = world[member.Replica];
            bool isExcused = other.Disk.Faults.WasHarmed
                || (member.Incarnation != 0 && other.Incarnation != member.Incarnation);
            world.Check(
                Monitor.StableCut,
                isExcused || Includes(held.Of(member.Replica), stable),
                $"replica {replica.Id} takes {stable} for stable, and member {member.Replica} has "
                + $"{held.Of(member.Replica)}");
        }
    }

    /// <summary>Actor 0 is the control group itself, whose events are delivered with the cuts.</summary>
    private static bool Includes(VersionVector held, VersionVector stable)
    {
        bool includes = true;
        for (int actor = 1; actor < stable.Length; actor++)
        {
            includes &= held[actor] >= stable[actor];
        }

        return includes;
    }
}
