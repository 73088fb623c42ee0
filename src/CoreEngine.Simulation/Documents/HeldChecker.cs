using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>What a replica has shown it has on its medium: it comes back with all of that.</summary>
internal sealed class HeldChecker(World world)
{
    private readonly VersionVector[] _held = world.PerReplica(static () => new VersionVector());
    private readonly VersionVector[] _lost = world.PerReplica(static () => new VersionVector());

    /// <summary>The events that a medium must hold.</summary>
    internal VersionVector Of(uint replica) => _held[replica];

    /// <summary>How many media hold an event, by what was seen of them; one that was lost since counts: nobody has
    /// heard of that yet.</summary>
    internal int Holders(Dot dot)
    {
        int holders = 0;
        foreach (SimulatedReplica replica in world.Replicas)
        {
            // It may have been taken in within this very turn.
            bool isShown = replica.Document is { IsOpen: true } part && part.State.Vector.Covers(dot.Value);
            bool isHeld = _held[replica.Id].Covers(dot.Value) || _lost[replica.Id].Covers(dot.Value);
            holders += isShown || isHeld ? 1 : 0;
        }

        return holders;
    }

    /// <summary>A replica has recovered the document.</summary>
    internal void Opened(SimulatedReplica replica, DocumentState state)
    {
        VersionVector held = _held[replica.Id];
        DropBeyondEnds(replica.Id, state);
        world.Check(
            Monitor.DocumentHeld,
            replica.Disk.Faults.WasHarmed || state.Vector.Includes(held),
            $"replica {replica.Id} has shown {held}, and comes back with {state.Vector}");
        _lost[replica.Id].Join(held);
        held.CopyFrom(state.Vector);
    }

    /// <summary>A replica has taken something in.</summary>
    internal void Observe(SimulatedReplica replica, DocumentState state)
    {
        VersionVector held = _held[replica.Id];
        DropBeyondEnds(replica.Id, state);
        world.Check(
            Monitor.DocumentHeld,
            state.Vector.Includes(held),
            $"replica {replica.Id} has shown {held}, and now shows {state.Vector}");
        held.CopyFrom(state.Vector);
    }

    /// <summary>Its directory was formatted anew.</summary>
    internal void Wiped(SimulatedReplica replica)
    {
        _lost[replica.Id].Join(_held[replica.Id]);
        _held[replica.Id].Clear();
    }

    /// <summary>What nobody will take of a number that was retired is given up, and written again under another one.
    /// Its writer may not have heard of that yet.</summary>
    private void DropBeyondEnds(uint replica, DocumentState state)
    {
        VersionVector held = _held[replica];
        foreach ((int actor, ActorEnd end) in state.Ends)
        {
            if (end.IsFinal && held[actor] > end.Last)
            {
                _lost[replica][actor] = ulong.Max(_lost[replica][actor], held[actor]);
                held[actor] = end.Last;
            }
        }
    }
}
