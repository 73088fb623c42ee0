using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using Xunit;
using static CoreEngine.Protocol.Crdt.OperationCode;
using static CoreEngine.Protocol.Tests.Crdt.Clients.ClientSteps;

namespace CoreEngine.Protocol.Tests.Crdt.Clients;

/// <summary>Goal: a client that meets another history keeps its pending changes, and they never affect what it has not
/// seen. Method: a replica goes back to copies of itself, and so uses every dot again.</summary>
public sealed class ClientHistoryTests
{
    private static readonly byte[] Cart = CrdtReplica.Path((ObjectKind.Set, "cart"));
    private static readonly byte[] Visits = CrdtReplica.Path((ObjectKind.Counter, "visits"));
    private static readonly byte[] Shelves = CrdtReplica.Path((ObjectKind.UpdateWinsMap, "m"));
    private static readonly byte[] Shelf = CrdtReplica.Path((ObjectKind.UpdateWinsMap, "m"), (ObjectKind.Set, "a"));

    private readonly ClientState _client = new("doc", 11);
    private readonly HashSet<ChangeId> _confirmed = [];
    private CrdtReplica _replica = new(1);
    private ulong _history;

    [Fact]
    public void Removals_HitWhatWasInTheBackup_AndNotWhatTookALostDot()
    {
        Write(Cart, "tea");
        CrdtReplica backup = _replica.Restart();
        Write(Cart, "milk");
        Fetch(_client);
        _client.Do(Op(Remove, Cart, Bytes("tea")));
        _client.Do(Op(Remove, Cart, Bytes("milk")));
        Restore(backup);
        Write(Cart, "soap");
        Assert.Equal(1, Fetch(_client));
        Assert.Equal("/cart:Set=[soap]", Deliver(_client));
    }

    [Theory]
    [InlineData(false, "/visits:Counter=0")]
    [InlineData(true, "/visits:Counter=12")]
    public void ResetOfACounter_IsKeptOnlyIfTheCounterIsUnchanged(bool isChanged, string expected)
    {
        _ = _replica.Count("visits", 5);
        CrdtReplica backup = _replica.Restart();
        _ = isChanged ? _replica.Count("visits", 4) : 0;
        Fetch(_client);
        _client.Do(Op(Reset, Visits));
        Restore(backup);
        _ = isChanged ? _replica.Count("visits", 7) : 0;
        Assert.Equal(isChanged ? 1 : 0, Fetch(_client));
        _ = Deliver(_client);
        Assert.Equal(expected, $"/visits:Counter={_replica.Counter("visits")}");
    }

    [Fact]
    public void RemovalOfAKey_KeepsWhatTheNewHistoryWroteUnderIt()
    {
        Write(Shelf, "tea");
        CrdtReplica backup = _replica.Restart();
        Write(Cart, "milk");
        Fetch(_client);
        _client.Do(Op(Remove, Shelves, Bytes("a")));
        Restore(backup);
        Write(Shelf, "soap");
        Assert.Equal(1, Fetch(_client));
        Assert.Contains("[soap]", Deliver(_client), System.StringComparison.Ordinal);
    }

    [Fact]
    public void LateDeltasAndPeers_NeverTakeAClientBack()
    {
        var peer = new ClientState("doc", 12);
        CrdtReplica backup = _replica.Restart();
        Write(Cart, "milk");
        byte[] first = _replica.DeltaFor(_client);
        Fetch(_client);
        Fetch(peer);
        Restore(backup);
        byte[] second = _replica.DeltaFor(_client, _history);
        Fetch(_client);
        Assert.Equal(RefusalCode.None, _client.Take(second));
        Restore(backup);
        Write(Cart, "soap");
        Fetch(_client);
        Assert.All(
            [first, second, peer.Export(_client.SentVersion()), peer.Export(new ClientVersion())],
            delta => Assert.Equal(RefusalCode.AnotherHistory, _client.Take(delta)));
        Assert.Equal(RefusalCode.AnotherHistory, peer.Take(_client.Export(peer.SentVersion())));
        Assert.Equal("/cart:Set=[soap]", Show(_client.State.Store));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void WithRestoresAtRandomPoints_EveryPendingChangeCountsOnceAndRemovesOnlyItsTarget()
    {
        for (ulong seed = 1; seed <= 150; seed++)
        {
            new ClientHistoryTests().Run(seed);
        }
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static HashSet<string> ItemsOf(DotStore store)
    {
        int row = store.Objects.Find(Cart);
        return [.. StateDelta.SlotsByDot(store, 0).Where(slot => store[slot].Object == row)
            .Select(slot => Encoding.UTF8.GetString(store.ElementOf(slot)))];
    }

    /// <summary>The model is the set of changes in the replica's history. It is backed up and restored with it.
    /// </summary>
    private void Run(ulong seed)
    {
        var random = new Prng(seed);
        ClientState[] clients = [_client, new("doc", 12), new("doc", 13)];
        Dictionary<ChangeId, (string Item, bool IsRemoval, long Amount)> made = [];
        HashSet<ChangeId> applied = [];
        List<(CrdtReplica State, HashSet<ChangeId> Applied)> backups = [(_replica.Restart(), [])];
        for (int now = 2; now < 120; now++)
        {
            int index = (int)random.Between(0, 3);
            ClientState client = clients[index];
            _replica.Clock = (ulong)now << 16;
            switch (random.Between(0, 20))
            {
                case < 8:
                    Edit(client, now, random, made);
                    break;
                case < 12 when client.Subject.SharesHistory(new DeltaSubject("doc", 7).In(_history)):
                    Send(client, seed, made, applied);
                    break;
                case < 15:
                    FetchAndCheck(client, seed, applied);
                    break;
                case 15:
                    RefusalCode code = client.Take(clients[(index + 1) % 3].Export(client.SentVersion()));
                    Assert.Contains(code, (RefusalCode[])[RefusalCode.None, RefusalCode.AnotherHistory]);
                    break;
                case 16:
                    clients[index] = new ClientState("doc", 100 + (ulong)now);
                    Assert.Equal(RefusalCode.None, clients[index].Take(client.Export(new ClientVersion())));
                    Assert.Equal(client.State.Store.Digest, clients[index].State.Store.Digest);
                    break;
                case 17:
                    backups.Add((_replica.Restart(), [.. applied]));
                    break;
                default:
                    (CrdtReplica state, HashSet<ChangeId> saved) = backups[(int)random.Between(0, backups.Count)];
                    Restore(state);
                    applied = [.. saved];
                    break;
            }
        }

        foreach (ClientState client in clients)
        {
            FetchAndCheck(client, seed, applied);
            Send(client, seed, made, applied);
            _ = Deliver(client);
        }
    }

    private static void Edit(
        ClientState client, int now, Prng random, Dictionary<ChangeId, (string, bool, long)> made)
    {
        string[] items = [.. ItemsOf(client.State.Store).Order()];
        bool isRemoval = items.Length > 0 && random.Chance(1, 3);
        string item = isRemoval ? items[random.Between(0, items.Length)] : $"item {now}";
        long amount = random.Chance(1, 2) ? now : 0;
        byte[] count = amount == 0 ? [] : Op(Increment, Visits, null, CrdtReplica.Amount(amount));
        client.Do([.. Op(isRemoval ? Remove : Add, Cart, Bytes(item)), .. count], now);
        made.Add(client.Pending()[^1].Id, (item, isRemoval, amount));
    }

    private void Send(
        ClientState client,
        ulong seed,
        Dictionary<ChangeId, (string Item, bool IsRemoval, long Amount)> made,
        HashSet<ChangeId> applied)
    {
        foreach (ClientChange change in client.Pending())
        {
            HashSet<string> expected = ItemsOf(_replica.State.Store);
            bool isNew = !IsOvertaken(change.Id, applied) && applied.Add(change.Id);
            Assert.Equal((seed, OperationRefusal.None), (seed, _replica.Import(change)));
            HashSet<string> actual = ItemsOf(_replica.State.Store);
            (string item, bool isRemoval, _) = made[change.Id];
            _ = isNew && (isRemoval ? !actual.Contains(item) && expected.Remove(item) : expected.Add(item));
            Assert.True(expected.SetEquals(actual), $"seed {seed}: {item} left {string.Join(',', actual)}");
            Assert.Equal((seed, applied.Sum(id => made[id].Amount)), (seed, _replica.Counter("visits")));
        }
    }

    /// <summary>Another client saw it confirmed, lost it in a restore, and has delivered its writer's next change.
    /// </summary>
    private bool IsOvertaken(ChangeId id, HashSet<ChangeId> applied) =>
        _confirmed.Contains(id) && applied.Any(other => other.Writer == id.Writer && other.Timestamp > id.Timestamp);

    private void FetchAndCheck(ClientState client, ulong seed, HashSet<ChangeId> applied)
    {
        List<ClientChange> before = client.Pending();
        Fetch(client);
        _confirmed.UnionWith(applied);
        Assert.True(
            before.Select(change => change.Id).Where(id => !applied.Contains(id) && !IsOvertaken(id, applied))
                .SequenceEqual(client.Pending().Select(change => change.Id)),
            $"seed {seed}: a pending change vanished, or stayed although it was applied");
    }

    private void Write(byte[] set, string item) => _replica.Do(set, Add, Bytes(item), []);

    private void Restore(CrdtReplica backup) => (_replica, _history) = (backup.Restart(), _history + 1);

    private int? Fetch(ClientState client)
    {
        Assert.Equal(RefusalCode.None, client.Take(_replica.DeltaFor(client, _history)));
        return client.AffectedChanges;
    }

    private string Deliver(ClientState client)
    {
        client.Pending().ForEach(change => Assert.Equal(OperationRefusal.None, _replica.Import(change)));
        Assert.Null(Fetch(client));
        Assert.Equal((0, _replica.State.Store.Digest), (client.PendingCount, client.State.Store.Digest));
        return Show(_replica.State.Store);
    }
}
