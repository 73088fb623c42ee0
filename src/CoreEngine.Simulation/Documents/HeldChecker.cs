using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Checks that every event a replica has exposed is durable and survives a restart.</summary>
internal sealed class HeldChecker(World world)
{
    private readonly VersionVector[] _held = world.PerReplica(static () => new VersionVector());
    private readonly VersionVector[] _lost = world.PerReplica(static () => new VersionVector());

    /// <summary>The ends at the last check. One turn can discard the events beyond an end and then reopen it.</summary>
    private readonly KeyValuePair<int, ActorEnd>[][] _ends = world.PerReplica(Array.Empty<KeyValuePair<int, ActorEnd>>);

    /// <summary>The events that a disk must hold.</summary>
    internal VersionVector Of(uint replica) => _held[replica];

    /// <summary>Counts the disks observed to hold an event. Disks lost since then count too, because peers do not know
    /// of the loss yet.</summary>
    internal int Holders(Dot dot)
    {
        int holders = 0;
        foreach (SimulatedReplica replica in world.Replicas)
        {
            // It may have been applied during the current turn.
            bool isShown = replica.Document is { IsOpen: true } part && part.State.Vector.Covers(dot.Value);
            bool isHeld = _held[replica.Id].Covers(dot.Value) || _lost[replica.Id].Covers(dot.Value);
            holders += isShown || isHeld ? 1 : 0;
        }

        return holders;
    }

    /// <summary>Checks a replica that has just recovered the document.</summary>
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

    /// <summary>Checks a replica after it has applied changes.</summary>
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

    /// <summary>Resets the expectations for a replica whose disk was deliberately wiped.</summary>
    internal void Wiped(SimulatedReplica replica)
    {
        _lost[replica.Id].Join(_held[replica.Id]);
        _held[replica.Id].Clear();
    }

    /// <summary>Drops a retired actor's events after its final sequence. They are rewritten under a new ID, though
    /// their writer may not know that yet.</summary>
    private void DropBeyondEnds(uint replica, DocumentState state)
    {
        VersionVector held = _held[replica];
        foreach ((int actor, ActorEnd end) in state.Ends.Concat(_ends[replica]))
        {
            if (end.IsFinal && held[actor] > end.Last)
            {
                _lost[replica][actor] = ulong.Max(_lost[replica][actor], held[actor]);
                held[actor] = end.Last;
            }
        }

        _ends[replica] = [.. state.Ends];
    }
}
