using System.Collections.Generic;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Checks the guarantees given to document clients against disks and states.</summary>
internal sealed class PromiseChecker(World world, HeldChecker held)
{
    private readonly List<Copies>[] _copies = world.PerReplica(static () => new List<Copies>());
    private readonly List<Session>[] _sessions = world.PerReplica(static () => new List<Session>());

    /// <summary>Changes confirmed to be on more than one disk.</summary>
    internal long Copied { get; private set; }

    /// <summary>Reads that had to reflect a client's earlier observations.</summary>
    internal long Reached { get; private set; }

    /// <summary>Checks that an acknowledged change is on its replica's disk.</summary>
    internal void Acknowledged(SimulatedReplica replica, in DocumentReceipt receipt)
    {
        Dot dot = receipt.Coordinate.Dot;
        DocumentState state = replica.Document!.State;

        // A peer's state may have replaced this one just after the change, which is then reapplied.
        bool isReturning = state.Ends.TryGetValue(dot.Actor, out ActorEnd end) && end.IsFinal
            && dot.Sequence > end.Last;
        world.Check(
            Monitor.DocumentHeld,
            !dot.IsValid || isReturning || state.Vector.Covers(dot.Value),
            $"replica {replica.Id} acknowledged {dot} and does not show it");
    }

    /// <summary>Tracks a client's wait until the given number of replicas have a change.</summary>
    internal void Await(SimulatedReplica replica, DocumentToken token, VersionVector before, int copies) =>
        _copies[replica.Id].Add(new Copies(
            replica.BootId, token.Dot, before, copies, replica.Document!.Replication!.Waits.ForCopies(token, copies)));

    /// <summary>Tracks a read that must reflect what the client saw at another replica.</summary>
    internal void Await(SimulatedReplica replica, VersionVector seen, DocumentRead read) =>
        _sessions[replica.Id].Add(new Session(
            replica.BootId, new VersionVector(seen), replica.Document!.Replication!.Waits.ForState(read)));

    /// <summary>Checks the waits that completed during a replica's turn.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        List<Copies> copies = _copies[replica.Id];
        for (int i = copies.Count - 1; i >= 0; i--)
        {
            if (copies[i].Wait.Done.Task.IsCompleted || copies[i].BootId != replica.BootId)
            {
                Judge(replica, copies[i]);
                copies.RemoveAt(i);
            }
        }

        List<Session> sessions = _sessions[replica.Id];
        for (int i = sessions.Count - 1; i >= 0; i--)
        {
            if (sessions[i].Wait.Done.Task.IsCompleted || sessions[i].BootId != replica.BootId)
            {
                Judge(replica, sessions[i]);
                sessions.RemoveAt(i);
            }
        }
    }

    private void Judge(SimulatedReplica replica, in Copies asked)
    {
        if (asked.BootId == replica.BootId && asked.Wait.Done.Task.Result)
        {
            Copied++;
            int holders = held.Holders(asked.Dot);
            world.Check(
                Monitor.DocumentHeld,
                !asked.Dot.IsValid || holders >= asked.Count,
                $"replica {replica.Id} said that {asked.Count} disks hold {asked.Dot}; {holders} do");
            world.Monitors.Documents.Receipts.Copied(replica, asked.Before, asked.Count);
        }
    }

    private void Judge(SimulatedReplica replica, in Session asked)
    {
        if (asked.BootId == replica.BootId && asked.Wait.Done.Task.Result)
        {
            Reached++;
            VersionVector shown = replica.Document!.State.Vector;
            world.Check(
                Monitor.DocumentSession,
                shown.Includes(asked.Seen),
                $"replica {replica.Id} reads {shown} to a client that had seen {asked.Seen}");
        }
    }

    private readonly record struct Copies(
        int BootId, Dot Dot, VersionVector Before, int Count, DocumentWaits.Wait Wait);

    private readonly record struct Session(int BootId, VersionVector Seen, DocumentWaits.Wait Wait);
}
