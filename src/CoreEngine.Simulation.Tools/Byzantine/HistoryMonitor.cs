using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>Checks that honest replicas apply one sequence of commands and agree on each epoch's members.</summary>
internal sealed class HistoryMonitor(ByzantineWorld world)
{
    /// <summary>Commands from this value up come from faulty replicas, which may repeat their own.</summary>
    internal const ulong FaultyValues = 1UL << 63;

    private readonly List<(ulong Index, ulong Value)> _entries = [];
    private readonly Dictionary<ulong, int> _positions = [];
    private readonly Dictionary<int, ulong> _digests = [];
    private readonly Dictionary<ulong, Digest> _epochs = [];
    private readonly HashSet<ulong> _refused = [];
    private readonly HashSet<VerifyingKey> _usedKeys = [];
    private readonly Dictionary<uint, VerifyingKey> _newestKeys = [];
    private readonly (JournalMachine? Machine, int Count, KeyRing? Ring)[] _seen =
        new (JournalMachine?, int, KeyRing?)[world.Ids.Length + 1];

    internal IReadOnlyList<(ulong Index, ulong Value)> Entries => _entries;

    /// <summary>The newest epoch that an honest replica has entered.</summary>
    internal KeyRing? Ring { get; private set; }

    /// <summary>The memberships that an honest operator has requested.</summary>
    internal List<MemberKey[]> Requested { get; } = [];

    /// <summary>The position of a command in <see cref="Entries"/>, or -1.</summary>
    internal int PositionOf(ulong value) => _positions.GetValueOrDefault(value, -1);

    internal void Refused(ulong value)
    {
        _refused.Add(value);
        world.Check(PositionOf(value) < 0, $"false receipt: command {value} was applied and then refused");
    }

    internal void Observe(ByzantineReplica replica)
    {
        if (!replica.IsHonest)
        {
            return;
        }

        ref (JournalMachine? Machine, int Count, KeyRing? Ring) seen = ref _seen[replica.Id];
        (JournalMachine machine, KeyRing ring) = (replica.Machine, replica.Driver.Consensus.Ring);
        int from = seen.Machine == machine ? seen.Count : 0;
        world.Check(from <= machine.Entries.Count, $"agreement: the state of replica {replica.Id} went back");
        if (from < machine.Entries.Count)
        {
            Compare(replica, from);
        }

        if (ring != seen.Ring)
        {
            EnterEpoch(ring);
        }

        seen = (machine, machine.Entries.Count, ring);
    }

    private void Compare(ByzantineReplica replica, int from)
    {
        JournalMachine machine = replica.Machine;
        for (int i = from; i < machine.Entries.Count; i++)
        {
            if (i == _entries.Count)
            {
                Append(machine.Entries[i].Index, machine.Entries[i].Value);
            }

            world.Check(
                _entries[i] == machine.Entries[i],
                $"agreement: replica {replica.Id} applied {machine.Entries[i]}, another one {_entries[i]}");
        }

        int count = machine.Entries.Count;
        world.Check(
            machine.DivergesAt != 0 || _digests.TryAdd(count, machine.StateDigest)
                || _digests[count] == machine.StateDigest,
            $"agreement: replica {replica.Id} saw other terms or timestamps in the first {count} commands");
    }

    private void Append(ulong index, ulong value)
    {
        bool isFirst = _positions.TryAdd(value, _entries.Count);
        _entries.Add((index, value));
        world.Check(isFirst || value >= FaultyValues, $"exactly once: command {value} was applied twice");
        world.Check(!_refused.Contains(value), $"false receipt: command {value} was refused and then applied");
        world.Check(
            value <= world.Clients.LastValue || value >= FaultyValues, $"validity: nobody proposed command {value}");
    }

    private void EnterEpoch(KeyRing ring)
    {
        world.Check(
            _epochs.TryAdd(ring.Epoch, ring.Digest) || _epochs[ring.Epoch] == ring.Digest,
            $"agreement: epoch {ring.Epoch} has two sets of members");
        world.Check(
            ring.Epoch == 1 || Requested.Exists(members => members.SequenceEqual(ring.Members)),
            $"validity: no honest member requested epoch {ring.Epoch}");
        if (Ring?.Epoch >= ring.Epoch)
        {
            return;
        }

        Ring = ring;
        foreach (MemberKey member in ring.Members)
        {
            world.Check(
                _usedKeys.Add(member.Key) || _newestKeys[member.Replica] == member.Key,
                $"rotated key returned: replica {member.Replica} has a former key in epoch {ring.Epoch}");
            _newestKeys[member.Replica] = member.Key;
        }
    }
}
