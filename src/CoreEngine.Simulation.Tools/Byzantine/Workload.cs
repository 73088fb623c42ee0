using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Wire;
using CoreEngine.Simulation.Hosting;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>Random writes, reads, retries through other replicas, and membership and key changes.</summary>
internal sealed class Workload(ByzantineWorld world, Prng random)
{
    private const int DisputedPadding = 77;

    /// <summary>The length of the commands on which validators may disagree.</summary>
    internal static readonly int DisputedLength = CommandEnvelope.Seal(0, new byte[DisputedPadding]).Length;

    private readonly List<(ulong Value, EntryIdentity Identity)> _retriable = [];

    /// <summary>Batches in flight must fit into the reserve of a full log, which is 1.5 MiB with these segments. Large
    /// commands take up to 4 MiB per member, and need larger segments (docs/operations/hotstuff.md).</summary>
    private readonly int _maxPadding =
        world.Options.SmallVolumes.Count > 0 ? 16_000 : random.Pick([1, 1, 2000, 200_000]);
    private Task<Session>? _session;
    private ulong _sequence;
    private Member[] _wanted = [];
    private ulong _wantedAfterEpoch;

    internal bool IsStopped { get; set; }

    internal void Start()
    {
        world.Repeat(random, random.Pick([20, 60, 300]) * ByzantineWorld.Millisecond, Burst);
        if (world.Options.Spares > 0)
        {
            world.Repeat(random, ByzantineWorld.Second, Reconfigure);
        }

        if (random.Chance(1, 3))
        {
            world.Repeat(random, 2 * ByzantineWorld.Second, RotateTwoKeys);
        }
    }

    private void Burst()
    {
        for (int left = random.Pick([1, 2, 12]); left > 0 && !IsStopped; left--)
        {
            if (random.Pick(world.Replicas) is { IsHealthy: true } replica)
            {
                Call(replica);
            }
        }
    }

    private void Call(ByzantineReplica replica)
    {
        switch (random.Below(8))
        {
            case 0 or 1:
                _ = world.Clients.ReadAsync(replica);
                break;
            case 2 when replica.IsHonest:
                WriteInSession(replica);
                break;
            case 3:
                WriteOnce(replica, EntryIdentity.OfKey(random.Next(), random.Next(), 86_400, 0, sweeps: true));
                break;
            case 4 when _retriable.Count > 0:
                (ulong value, EntryIdentity identity) = _retriable[^(1 + random.Below(int.Min(8, _retriable.Count)))];
                _ = world.Clients.WriteAsync(replica, value, identity);
                break;
            default:
                // Twins can order one unkeyed command of theirs twice, which is not a violation.
                ulong fresh = world.Clients.NextValue() | (replica.IsHonest ? 0 : HistoryMonitor.FaultyValues);
                int padding = random.Chance(1, 8) ? random.Pick([random.Below(_maxPadding), DisputedPadding]) : 0;
                _ = world.Clients.WriteAsync(replica, fresh, default, padding);
                break;
        }
    }

    private void WriteInSession(ByzantineReplica replica)
    {
        if (_session is { IsCompletedSuccessfully: true, Result.IsOpen: true } && !random.Chance(1, 30))
        {
            WriteOnce(replica, EntryIdentity.OfSession(_session.Result.Number, ++_sequence));
            return;
        }

        var options = new SessionOptions { Timeout = TimeSpan.FromSeconds(random.Pick([2, 60])) };
        (_session, _sequence) = (CheckedClients.OpenSessionAsync(replica, options), 0);
    }

    private void WriteOnce(ByzantineReplica replica, EntryIdentity identity)
    {
        _retriable.Add((world.Clients.NextValue(), identity));
        _ = world.Clients.WriteAsync(replica, world.Clients.LastValue, identity);
    }

    /// <summary>Requests one change on the honest members until it has happened, then chooses the next.</summary>
    private void Reconfigure()
    {
        if (IsStopped || world.History.Ring is not { } ring)
        {
            return;
        }

        if (_wantedAfterEpoch != ring.Epoch)
        {
            ChooseMembers(ring);
        }

        foreach (ByzantineReplica replica in world.Honest.Where(each => each.IsHealthy && ring.IndexOf(each.Id) >= 0))
        {
            replica.Wake();
            _ = replica.Group.ReconfigureAsync(_wanted);
        }
    }

    private void ChooseMembers(KeyRing ring)
    {
        SortedSet<uint> ids = [.. ring.Members.Select(static key => key.Replica).OrderBy(_ => random.Next()).Take(3)];
        for (int size = random.Pick([4, 5, 7]); ids.Count < size;)
        {
            ids.Add(random.Pick(world.Ids));
        }

        uint rotated = random.Pick(Array.FindAll(world.Honest, replica => ids.Contains(replica.Id))).Id;
        MemberKey KeyOf(uint id) => !world[id].IsHonest ? world[id].Keys.Member
            : id == rotated || ring.IndexOf(id) < 0 ? world[id].AddKey()
            : ring[ring.IndexOf(id)];
        (_wanted, _wantedAfterEpoch) = (Request([.. ids.Select(KeyOf)]), ring.Epoch);
    }

    /// <summary>Two operators each rotate a key on half of the members, starting from the list that they see there.
    /// </summary>
    private void RotateTwoKeys()
    {
        if (IsStopped || world.History.Ring is not { } ring)
        {
            return;
        }

        ByzantineReplica[] members = [.. ring.Members.Select(key => world[key.Replica]).OrderBy(_ => random.Next())];
        MemberKey[] keys = [.. members.Where(static each => each.IsHonest).Take(2).Select(each => each.AddKey())];
        world.Count("concurrent key changes");
        foreach ((int i, ByzantineReplica replica) in members.Where(static each => each.IsHealthy).Index())
        {
            MemberKey fresh = keys[i % keys.Length];
            IReadOnlyList<MemberKey> seen = [.. replica.Driver.Ring.Members];
            replica.Wake();
            _ = replica.Group.ReconfigureAsync(
                Request([.. seen.Select(key => key.Replica == fresh.Replica ? fresh : key)]));
        }
    }

    private Member[] Request(MemberKey[] keys)
    {
        world.History.Requested.Add(keys);
        return [.. keys.Select(static key => new Member { Replica = key.Replica, Key = key })];
    }
}
