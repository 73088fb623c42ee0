using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>What the control group calls stable every member has on its medium.</summary>
internal sealed class CutChecker(World world, HeldChecker held)
{
    private readonly VersionVector _checked = new();

    /// <summary>Cuts that told something new.</summary>
    internal long Cuts { get; private set; }

    /// <summary>A replica has taken something in.</summary>
    internal void Observe(SimulatedReplica replica, DocumentPart part)
    {
        VersionVector stable = part.State.Stable;
        StableCut cut = part.Control.Find(part.Log.Id)?.Cut ?? StableCut.None;
        bool isTold = Vectors.Covers(cut.Vector, stable.Sequences);
        if (_checked.Includes(stable) || cut.Epoch != part.Control.Epoch || !isTold)
        {
            // Who was a member then is not to be known any more; or not yet, where a state that was fetched is ahead
            // of the control group's log here. The next cut counts on those of now.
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

    /// <summary>Actor 0 is the control group itself: its events are told with the cuts.</summary>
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
