using CoreEngine.IO.Transport;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Checks the simulated document after every turn in which a replica changed it.</summary>
internal sealed class DocumentMonitors
{
    private readonly World _world;
    private readonly Seen[] _seen;
    private readonly long[] _sentNs;

    internal DocumentMonitors(World world)
    {
        _world = world;
        _seen = world.PerReplica(static () => new Seen());
        _sentNs = new long[_seen.Length];
        Held = new HeldChecker(world);
        Causality = new CausalityChecker(world);
        Removals = new RemovalChecker(world);
        Cuts = new CutChecker(world, Held);
        Promises = new PromiseChecker(world, Held);
        Receipts = new ReceiptChecker(world, Held);
        ActorIds = new ActorIdChecker(world);
        Rights = new RightsChecker(world);
        Sequences = new SequenceChecker(world);
    }

    /// <summary>Tracks the events on each disk.</summary>
    internal HeldChecker Held { get; }

    internal CausalityChecker Causality { get; }

    internal RemovalChecker Removals { get; }

    internal CutChecker Cuts { get; }

    /// <summary>Checks the guarantees given to clients.</summary>
    internal PromiseChecker Promises { get; }

    internal ReceiptChecker Receipts { get; }

    internal ActorIdChecker ActorIds { get; }

    internal RightsChecker Rights { get; }

    internal SequenceChecker Sequences { get; }

    /// <summary>Runs the checks after each turn of a replica.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        if (replica.Document is not { IsOpen: true } part)
        {
            return;
        }

        Seen seen = _seen[replica.Id];
        DocumentState state = part.State;
        bool isOpened = seen.BootId != replica.BootId;
        if (isOpened)
        {
            Held.Opened(replica, state);
            Removals.Opened(replica);
        }

        if (isOpened || seen.Version != state.Version)
        {
            seen.BootId = replica.BootId;
            seen.Version = state.Version;
            Tell(replica, state);
            Causality.Observe(replica, state, seen.Vector);
            seen.Vector.CopyFrom(state.Vector);
            Held.Observe(replica, state);
            Removals.Observe(replica, part);
            Cuts.Observe(replica, part);
            ActorIds.Observe(replica, part);
            Sequences.Observe(state);
            CheckWhole(replica, state);
            CheckEqual(replica, state);
        }

        DocumentBounds.Check(_world, replica, part);
        Promises.Observe(replica);
        Rights.Observe(replica, part);
    }

    /// <summary>Resets the expectations for a replica whose disk was deliberately wiped.</summary>
    internal void Wiped(SimulatedReplica replica)
    {
        _seen[replica.Id].Vector.Clear();
        Held.Wiped(replica);
        Removals.Wiped(replica);
    }

    /// <summary>Called when a replica sends a frame.</summary>
    internal void Sent(in FrameHeader header) =>
        _sentNs[header.From] = header.Type == (byte)MessageType.Document ? _world.Now : _sentNs[header.From];

    /// <summary>When a replica last sent a document message.</summary>
    internal long LastSentNs(uint replica) => _sentNs[replica];

    private void Tell(SimulatedReplica replica, DocumentState state)
    {
        if (_world.Trace.Writer is not null)
        {
            string confirmed = state.IsUnconfirmed ? $"confirmed through {state.ConfirmedThrough}" : "confirmed";
            _world.Trace.Say(
                _world.Now,
                replica.Id,
                $"document: actor {state.Actor}, {state.Vector}, news {state.Seen}, {confirmed}");
        }
    }

    /// <summary>Checks atomicity: two counters that every transaction changes equally are always equal.</summary>
    private void CheckWhole(SimulatedReplica replica, DocumentState state)
    {
        (long left, long right) = DocumentObjects.Pair(state.Store);
        _world.Check(
            Monitor.WholeTransactions,
            left == right,
            $"replica {replica.Id} shows {left} and {right} where every transaction changes both alike");
    }

    /// <summary>Checks that equal event sets yield equal states, unless some events will be discarded.</summary>
    private void CheckEqual(SimulatedReplica replica, DocumentState state)
    {
        foreach (SimulatedReplica other in _world.Replicas)
        {
            if (other != replica && other.Document is { IsOpen: true } part && part.State.Vector.Equals(state.Vector)
                && !RetiredActors.EndBefore(_world, state.Vector, part.Log.Id))
            {
                DotStore there = part.State.Store;
                _world.Check(
                    Monitor.DocumentsConverge,
                    there.Digest == state.Store.Digest,
                    $"replicas {replica.Id} and {other.Id} reflect {state.Vector}, and their states differ: "
                    + $"{DocumentObjects.Difference(state.Store, there)}");
            }
        }
    }

    /// <summary>A replica's state at the previous check.</summary>
    private sealed class Seen
    {
        internal int BootId { get; set; }

        internal ulong Version { get; set; }

        internal VersionVector Vector { get; } = new();
    }
}
