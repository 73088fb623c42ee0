using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Tests.Crdt.Sequences;
using CoreEngine.Protocol.Wire;
using Xunit;
using static CoreEngine.Protocol.Crdt.OperationCode;
using static CoreEngine.Protocol.Tests.Crdt.Clients.ClientSteps;

namespace CoreEngine.Protocol.Tests.Crdt.Clients;

/// <summary>Goal: a client merges like a replica, and converges whatever happens to its deltas. Method: random
/// histories of three clients and two replicas. Each has a twin that is a real actor and does the same.</summary>
public sealed class ClientModelTests
{
    [Fact]
    public void EveryClientAndReplica_ShowsWhatItsTwinShows()
    {
        for (ulong seed = 1; seed <= 8; seed++)
        {
            new History(seed, isRough: false).Run(150);
        }
    }

    [Fact]
    public void WithCutsResetsAndStaleDeltas_AllConvergeAndCountOnce()
    {
        for (ulong seed = 1; seed <= 20; seed++)
        {
            new History(seed, isRough: true).Run(200);
        }
    }

    /// <param name="isRough">Adds what makes clients differ from actors, and compares no twins.</param>
    private sealed class History(ulong seed, bool isRough)
    {
        private static readonly byte[] Total = CrdtReplica.Path((ObjectKind.Counter, "total"));

        private readonly Prng _random = new(seed);
        private readonly CrdtReplica[] _replicas = [new(1), new(2)];
        private readonly ClientState[] _clients = [new("doc", 11), new("doc", 12), new("doc", 13)];

        /// <summary>First those of the clients.</summary>
        private readonly CrdtReplica[] _twins = [new(1), new(2), new(3), new(4), new(5)];
        private readonly List<byte[]> _sent = [];
        private int _now;
        private long _total;

        internal void Run(int steps)
        {
            for (_now = 2; _now < steps; _now++)
            {
                _replicas.Concat(_twins).ToList().ForEach(replica => replica.Clock = (ulong)_now << 16);
                Step((int)_random.Between(0, 3), (int)_random.Between(0, 2));
                for (int i = 0; i < _twins.Length && !isRough && _now % 3 == 0; i++)
                {
                    DotStore store = i < 3 ? _clients[i].State.Store : _replicas[i - 3].State.Store;
                    (string twin, string shown) = (Show(_twins[i].State.Store, false), Show(store, false));
                    Assert.True(twin == shown, $"seed {seed} step {_now} node {i}:\n{twin}\nbut\n{shown}");
                }
            }

            AssertConvergence();
        }

        private void AssertConvergence()
        {
            for (int i = 0; i < 9; i++)
            {
                _clients[i / 3].Pull(_clients[i % 3]);
            }

            _clients[0].Pull(_clients[2]);
            _clients[1].Pull(_clients[2]);
            Assert.Single(_clients.Select(client => client.State.Store.Digest).Distinct());
            Push(0, 0, settles: true);
            foreach (ClientState client in _clients)
            {
                client.Pull(_replicas[0]);
                Assert.Equal((0, _replicas[0].State.Store.Digest), (client.PendingCount, client.State.Store.Digest));
                Assert.Equal(Show(_replicas[0].State.Store), Show(client.State.Store));
            }

            Assert.Equal(_total, _replicas[0].Counter("total"));
        }

        private void Step(int client, int replica)
        {
            int other = (client + 1 + replica) % 3;
            switch (_random.Between(0, isRough ? 20 : 16))
            {
                case < 7:
                    Edit(client);
                    break;
                case < 9:
                    Edit(3 + replica);
                    break;
                case < 12:
                    Deliver(client, _clients[other].Export(_clients[client].SentVersion()), other);
                    break;
                case < 14:
                    Deliver(client, _replicas[replica].DeltaFor(_clients[client]), 3 + replica);
                    break;
                case < 16:
                    Push(client, replica, settles: !isRough);
                    break;
                case 16:
                    _ = Cuts.Close(_replicas);
                    break;
                case 17:
                    byte[] saved = _clients[client].Export(new ClientVersion());
                    _clients[client] = new ClientState("doc", 100 + (ulong)_now);
                    Assert.Equal(RefusalCode.None, _clients[client].Take(saved));
                    break;
                default:
                    RefusalCode code = _sent.Count == 0 ? default : _clients[client].Take(Any(_sent));
                    Assert.Contains(code, (RefusalCode[])[RefusalCode.None, RefusalCode.DeltaOutOfOrder]);
                    break;
            }
        }

        private void Deliver(int client, byte[] delta, int source)
        {
            _sent.Add(delta);
            Assert.Equal(RefusalCode.None, _clients[client].Take(delta));
            _twins[client].Pull(_twins[source]);
        }

        private void Push(int client, int replica, bool settles)
        {
            List<ClientChange> changes = _clients[client].Pending();
            if (settles || changes.Exists(change => change.NeedsOrder)
                || !_replicas[replica].State.Vector.Includes(_clients[client].State.Vector))
            {
                CrdtReplica.Settle(_replicas);
                CrdtReplica.Settle(_twins[3..]);
            }

            changes.ForEach(change => Assert.Equal(default, _replicas[replica].Import(change, _replicas)));
            _twins[3 + replica].Pull(_twins[client]);
            if (settles)
            {
                CrdtReplica.Settle(_replicas);
                CrdtReplica.Settle(_twins[3..]);
            }
        }

        private void Edit(int node)
        {
            bool counts = _random.Chance(1, 8);
            byte[] operations = counts ? Op(Increment, Total, null, CrdtReplica.Amount(_now))
                : [.. AnyOperation(), .. _random.Chance(1, 3) ? AnyOperation() : []];
            OperationRefusal refusal = node < 3
                ? _clients[node].Commit(operations, _now * NsPerMs, new ByteBuffer())
                : _replicas[node - 3].State.Execute(operations, (ulong)_now << 16, new ByteBuffer());
            OperationRefusal twins = _twins[node].State.Execute(operations, (ulong)_now << 16, new ByteBuffer());
            Assert.True(isRough || twins == refusal, $"seed {seed} step {_now}: {twins} but {refusal}");
            _total += counts ? _now : 0;
        }

        private T Any<T>(IReadOnlyList<T> items) => items[(int)_random.Between(0, items.Count)];

        private byte[] AnyOperation()
        {
            ObjectKind map = Any([ObjectKind.Map, ObjectKind.UpdateWinsMap]);
            ObjectKind kind = Any<ObjectKind>([
                ObjectKind.Set, ObjectKind.RemoveWinsSet, ObjectKind.TwoPhaseSet, ObjectKind.GrowSet, ObjectKind.List,
                ObjectKind.EnableWinsFlag, ObjectKind.DisableWinsFlag, ObjectKind.LwwRegister, ObjectKind.LwwMap,
                ObjectKind.MvRegister, ObjectKind.MaxRegister, ObjectKind.Tree, map, map,
                isRough ? ObjectKind.Counter : ObjectKind.Set]);
            bool isNested = kind != map && _random.Chance(1, 2) && (isRough || !SequenceEntries.IsSequence(kind));
            byte[] path = isNested ? CrdtReplica.Path((map, "m"), (kind, "a")) : CrdtReplica.Path((kind, "m"));
            byte[] element = kind == map ? "a"u8.ToArray() : [Any("ab"u8.ToArray())];
            byte[] value = Encoding.UTF8.GetBytes($"{_now}");
            bool adds = _random.Chance(3, 5);
            return kind switch
            {
                _ when kind == map => Op(Remove, path, element),
                _ when _random.Chance(1, 12) && (isRough || !SequenceEntries.IsSequence(kind)) => Op(Reset, path),
                ObjectKind.Counter => Op(Increment, path, null, CrdtReplica.Amount(_random.Between(-5, 9))),
                ObjectKind.List or ObjectKind.Tree => AnyItemOperation(kind, path, value),
                ObjectKind.EnableWinsFlag or ObjectKind.DisableWinsFlag => Op(adds ? Enable : Disable, path),
                ObjectKind.LwwMap => Op(adds ? Assign : Remove, path, element, value),
                >= ObjectKind.LwwRegister => Op(Assign, path, null, value),
                _ => Op(adds || kind == ObjectKind.GrowSet ? Add : Remove, path, element),
            };
        }

        private byte[] AnyItemOperation(ObjectKind kind, byte[] path, byte[] value)
        {
            long parent = kind == ObjectKind.Tree && _random.Chance(1, 2) ? _random.Between(2, 5) : 0;
            var target = new SequenceTarget(_random.Between(2, 5), Any([AnchorKind.Index, AnchorKind.Last]), parent);
            return Op(Any([Insert, Insert, Move, Move, Assign, Remove]), path, SequenceSteps.Element(target), value);
        }
    }
}
