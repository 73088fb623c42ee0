using System.Collections.Generic;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks that all replicas apply the same command at each index and reach the same state, across crashes. Acknowledged
/// commands must persist, none may be applied twice, and those of one replica keep their order.
/// </summary>
internal sealed class HistoryChecker(World world)
{
    private readonly Dictionary<ulong, (ulong Value, ulong Before)> _history = [];
    private readonly Dictionary<ulong, ulong> _placed = [];
    private readonly Dictionary<ulong, ulong> _digests = [];
    private readonly (int BootId, int Count)[] _seen = new (int, int)[world.Options.Replicas + 1];

    /// <summary>Who proposed each value, and as which call. Null if it was proposed again, in any order.</summary>
    private readonly Dictionary<ulong, ((uint Replica, int BootId) Origin, long Call)?> _proposed = [];
    private readonly Dictionary<(uint Replica, int BootId), (long Call, ulong Value)> _lastApplied = [];
    private long _calls;

    /// <summary>Values whose proposers received Committed, with their index.</summary>
    internal Dictionary<ulong, ulong> Acknowledged { get; } = [];

    /// <summary>Compares a replica with the history recorded so far.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        IReadOnlyList<(ulong Index, ulong Value)> entries = replica.Machine.Entries;
        ref (int BootId, int Count) seen = ref _seen[replica.Id];
        if (seen.BootId == replica.BootId && seen.Count == entries.Count)
        {
            return;
        }

        int first = seen.BootId == replica.BootId ? seen.Count : 0;
        for (int i = first; i < entries.Count; i++)
        {
            ulong before = i == 0 ? 0 : entries[i - 1].Index;
            ObserveEntry(replica, entries[i].Index, entries[i].Value, before);
        }

        seen = (replica.BootId, entries.Count);
        if (entries.Count > 0 && replica.Machine.DivergesAt == 0)
        {
            ulong last = entries[^1].Index;
            ulong digest = replica.Machine.StateDigest;
            world.Check(
                Monitor.StateDigest,
                _digests.TryAdd(last, digest) || _digests[last] == digest,
                $"replica {replica.Id} has a different state after index {last}");
        }
    }

    /// <summary>Called before a value is proposed.</summary>
    internal void Propose(SimulatedReplica replica, ulong value) =>
        _proposed[value] = _proposed.ContainsKey(value) ? null : ((replica.Id, replica.BootId), ++_calls);

    /// <summary>Called when a proposer receives Committed.</summary>
    internal void Acknowledge(ulong value, in Receipt receipt)
    {
        world.Check(
            Monitor.ReceiptEvidence,
            receipt.Certificate.IsValid,
            $"value {value} was acknowledged without a certificate");
        world.Check(
            Monitor.ReceiptEvidence,
            receipt.Certificate.Index >= receipt.Coordinate.Index,
            $"the certificate of {value} does not cover it");
        world.Check(
            Monitor.ReceiptEvidence,
            !_history.TryGetValue(receipt.Coordinate.Index, out (ulong Value, ulong Before) at) || at.Value == value,
            $"value {value} was acknowledged at index {receipt.Coordinate.Index}, where {at.Value} is stored");
        world.Check(
            Monitor.Once,
            Acknowledged.TryAdd(value, receipt.Coordinate.Index),
            $"value {value} was acknowledged twice");
    }

    /// <summary>Checks that the replica has every acknowledged command at the index in its receipt.</summary>
    internal void CheckHolds(SimulatedReplica replica)
    {
        var held = new Dictionary<ulong, ulong>();
        foreach ((ulong index, ulong value) in replica.Machine.Entries)
        {
            world.Check(
                Monitor.Once,
                held.TryAdd(value, index),
                $"replica {replica.Id} applied {value} twice, at {index} again");
        }

        foreach ((ulong value, ulong index) in Acknowledged)
        {
            world.Check(
                Monitor.AcknowledgedStays,
                held.TryGetValue(value, out ulong at) && at == index,
                $"value {value}, acknowledged at index {index}, is missing at replica {replica.Id}");
        }

        world.ThrowIfBroken();
    }

    private void ObserveEntry(SimulatedReplica replica, ulong index, ulong value, ulong before)
    {
        world.Check(
            Monitor.Once,
            index > before,
            $"replica {replica.Id} applied index {index} again, after {before}");
        if (_history.TryAdd(index, (value, before)))
        {
            world.Check(
                Monitor.Once,
                _placed.TryAdd(value, index),
                $"value {value} appears twice: at {_placed[value]} and at {index}");
            CheckOrder(value);
            return;
        }

        (ulong known, ulong knownBefore) = _history[index];
        world.Check(
            Monitor.StateMachineSafety,
            known == value,
            $"replica {replica.Id} applied {value} at index {index}, another applied {known}");
        world.Check(
            Monitor.StateMachineSafety,
            knownBefore == before,
            $"replica {replica.Id} applied {index} right after {before}, another after {knownBefore}");
    }

    private void CheckOrder(ulong value)
    {
        if (_proposed.GetValueOrDefault(value) is var (origin, call))
        {
            (long lastCall, ulong lastValue) = _lastApplied.GetValueOrDefault(origin);
            world.Check(
                Monitor.OriginOrder,
                call > lastCall,
                $"value {value} takes effect after {lastValue}, which replica {origin.Replica} proposed later");
            _lastApplied[origin] = (call, value);
        }
    }
}
