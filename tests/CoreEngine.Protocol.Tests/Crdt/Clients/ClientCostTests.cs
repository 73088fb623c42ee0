using System;
using System.Linq;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Wire;
using Xunit;
using static CoreEngine.Protocol.Crdt.OperationCode;
using static CoreEngine.Protocol.Tests.Crdt.Clients.ClientSteps;

namespace CoreEngine.Protocol.Tests.Crdt.Clients;

/// <summary>Goal: an exchange costs what has changed, and the journal that allows it never gives a wrong delta.
/// Method: allocated bytes at two sizes, and random histories on a document that is large enough for one.</summary>
public sealed class ClientCostTests
{
    private static readonly byte[] Cart = CrdtReplica.Path((ObjectKind.Set, "cart"));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Exchange_CostsTheSame_WithTenTimesTheEntriesOrSessions(bool areSessions)
    {
        Assert.InRange(Measure(20_000), 1, Measure(2_000) * 5 / 4);

        long Measure(int size)
        {
            (var replica, var client) = (new CrdtReplica(1), new ClientState("doc", ulong.MaxValue));
            for (int i = 1; i <= size; i++)
            {
                var visitor = new ClientState("doc", areSessions ? (ulong)i : 1);
                visitor.Do(Op(Add, Cart, Name(i)), i);
                Assert.Equal(OperationRefusal.None, replica.Import(visitor.Pending()[0]));
            }

            client.Pull(replica);
            return Allocated(i =>
            {
                client.Do([.. Op(Add, Cart, Name(-i)), .. Op(Remove, Cart, Name(i))]);
                client.Sync(replica);
            });
        }
    }

    [Fact]
    public void Export_CostsTheSame_BesideTenTimesTheDocuments()
    {
        Assert.InRange(Measure(20_000), 1, Measure(2_000) * 5 / 4);

        static long Measure(int size)
        {
            var replica = new CrdtReplica(1);
            for (int i = 1; i <= size; i++)
            {
                _ = replica.Do(CrdtReplica.Path((ObjectKind.Map, $"{i}"), (ObjectKind.Set, "s")), Add, Name(i), []);
            }

            int root = replica.State.Store.Objects.Find(CrdtReplica.Path((ObjectKind.Map, $"{size}")));
            return Allocated(_ => StateDelta.Write(new ByteBuffer(), replica.State, root, new ClientVersion(), 0));
        }
    }

    [Fact]
    public void WithJournals_AClientGetsExactlyTheReplicasEntries()
    {
        var random = new Prng(1);
        CrdtReplica[] replicas = [new(1), new(2)];
        ClientState[] clients = [new("doc", 11), new("doc", 12), new("doc", 13)];
        byte[] visits = CrdtReplica.Path((ObjectKind.Counter, "visits"));
        Enumerable.Range(0, 400).ToList().ForEach(i => replicas[0].Do(Cart, Add, Name(i), []));
        int journaled = 0;
        for (int step = 0; step < 3000; step++)
        {
            (CrdtReplica replica, ClientState client) = (replicas[random.Between(0, 2)], clients[random.Between(0, 3)]);
            byte[] edit = random.Chance(1, 3) ? Op(Increment, visits, null, CrdtReplica.Amount(1))
                : random.Chance(1, 20) ? Op(Reset, visits)
                : Op(random.Chance(2, 3) ? Add : Remove, Cart, Name((int)random.Between(0, 400)));
            switch (random.Between(0, 20))
            {
                case < 8:
                    Assert.Equal(default, replica.State.Execute(edit, replica.Clock, new ByteBuffer()));
                    break;
                case < 10:
                    client.Do(edit);
                    break;
                case < 12:
                    client.Pull(clients[random.Between(0, 3)]);
                    break;
                case < 14:
                    client.Pull(replica);
                    break;
                case 14:
                    _ = Cuts.Close(replicas);
                    break;
                default:
                    CrdtReplica.Settle(replicas);
                    client.Pending().ForEach(change => Assert.Equal(default, replica.Import(change, replicas)));
                    DotStore store = replica.State.Store;
                    journaled += store.Journals?.Values.Any(one => one.ChangedSince(client.Version) is not null) == true
                        ? 1
                        : 0;
                    client.Pull(replica);
                    Assert.Equal(store.Digest, client.State.Store.Digest);
                    Assert.Equal(Sum(ClientVersion.RangesOf(store)), Sum(client.Version.Ranges));
                    break;
            }
        }

        Assert.InRange(journaled, 100, 3000);

        static ulong Sum(System.Collections.Generic.List<HashedRange> ranges) =>
            ranges.Aggregate(0UL, (sum, range) => unchecked(sum + range.Hash));
    }

    /// <summary>The median, which leaves out the growth of arrays.</summary>
    private static long Allocated(Action<int> action) => Enumerable.Range(1, 21).Select(i =>
    {
        long before = GC.GetAllocatedBytesForCurrentThread();
        action(i);
        return GC.GetAllocatedBytesForCurrentThread() - before;
    }).Order().ElementAt(10);

    private static byte[] Name(int number) => Encoding.UTF8.GetBytes($"{number}");
}
