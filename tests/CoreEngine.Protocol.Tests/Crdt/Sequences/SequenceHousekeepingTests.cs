using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Tests.Crdt.Clients;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt.Sequences;

/// <summary>Goal: collecting, purging and rekeying change neither what a list or tree shows nor what a later merge
/// gives. Method: two clusters with offline clients get the same random edits and deliveries. Only one has cuts, and
/// bursts of short-lived items that force new keys and overflow the trash.</summary>
/// <remarks>The edits stay within the bounds that the manual states: see <c>History.IsWithinBounds</c>.</remarks>
public sealed class SequenceHousekeepingTests
{
    [Theory]
    [InlineData((byte)ObjectKind.List, 2)]
    [InlineData((byte)ObjectKind.Tree, 2)]
    [InlineData((byte)ObjectKind.Tree, 0)]
    public void RandomEdits_GiveTheSameResultWithAndWithoutHousekeeping(byte kind, int clients)
    {
        for (ulong seed = 1; seed <= 6; seed++)
        {
            Exception? failure = Record.Exception(new History((ObjectKind)kind, clients, new Prng(seed)).Run);
            Assert.True(failure is null, $"Seed {seed}: {failure}");
        }
    }

    /// <summary>Writers are numbered: first the replicas, then the clients.</summary>
    private sealed class Cluster(ObjectKind kind, int clients)
    {
        internal CrdtReplica[] Replicas { get; } = [new(1), new(2)];

        internal ClientState[] Clients { get; } =
            [.. Enumerable.Range(1, clients).Select(writer => new ClientState("doc", (ulong)writer))];

        internal DotStore StoreOf(int writer) =>
            (writer < 2 ? Replicas[writer].State : Clients[writer - 2].State).Store;

        internal SequenceIndex IndexOf(int writer) =>
            SequenceIndex.Of(StoreOf(writer), StoreOf(writer).Objects.Find(SequenceSteps.PathOf(kind)));
    }

    private sealed class History(ObjectKind kind, int clients, Prng random)
    {
        private const int Steps = 240;
        private readonly Cluster _plain = new(kind, clients);
        private readonly Cluster _tidied = new(kind, clients);

        /// <summary>Nodes that were in the trash when it overflowed.</summary>
        private readonly HashSet<long> _purged = [];

        /// <summary>The nodes that each client has moved since its last exchange.</summary>
        private readonly HashSet<(int Writer, long Item)> _moved = [];
        private long _nextNoise = 1_000_000;

        internal void Run()
        {
            for (int step = 1; step <= Steps; step++)
            {
                ulong now = new HybridClock(0).Next(step * ClientSteps.NsPerMs);
                Both(cluster => Array.ForEach(cluster.Replicas, replica => replica.Clock = now));
                int writer = (int)random.Between(0, 2 + clients);
                Action act = random.Between(0, 20) switch
                {
                    _ when step % 100 == 0 => Burst,
                    0 => Close,
                    < 4 => () => Exchange(writer, sends: random.Chance(2, 3)),
                    _ => () => Edit(writer, step),
                };
                act();
                Assert.Equal(ClientSteps.Show(_plain.StoreOf(writer)), ClientSteps.Show(_tidied.StoreOf(writer)));
            }

            Enumerable.Range(0, 2 + clients).ToList().ForEach(writer => Exchange(writer, sends: true));
            Close();
            Assert.Equal(ClientSteps.Show(_plain.StoreOf(0)), ClientSteps.Show(_tidied.StoreOf(0)));
            Assert.Empty(Below(_plain.IndexOf(0).Trash).Except(_purged).Except(Below(_tidied.IndexOf(0).Trash)));
        }

        private static List<long> Below(SequenceNode node) => [.. Enumerable.Range(0, node.ChildCount)
            .Select(i => node.ChildAt(i)!).SelectMany(child => Below(child).Prepend(child.Id))];

        private T Any<T>(List<T> items) => items[(int)random.Between(0, items.Count)];

        private void Both(Action<Cluster> act) => Array.ForEach([_plain, _tidied], act);

        private void Edit(int writer, int step)
        {
            SequenceIndex index = _plain.IndexOf(writer);
            List<long> items = Below(index.Root);
            OperationCode code = items.Count < 4 ? OperationCode.Insert : Any<OperationCode>(
                [OperationCode.Insert, OperationCode.Insert, OperationCode.Move, OperationCode.Move,
                    OperationCode.Assign, OperationCode.Remove]);
            long item = code == OperationCode.Insert ? step + 1 : Any(items);
            long parent = kind == ObjectKind.Tree && items.Count > 0 && random.Chance(2, 3) ? Any(items) : 0;
            if (!IsWithinBounds(code, item, parent) || index.Moves?.IsWithin(parent, item) == true)
            {
                return;
            }

            int siblings = SequenceSteps.ChildrenOf(index.Find(parent)).Count(child => child != item);
            var target = new SequenceTarget(item, AnchorKind.Index, parent, (int)random.Between(0, siblings + 1));
            byte[] operation = ClientSteps.Op(
                code, SequenceSteps.PathOf(kind), SequenceSteps.Element(target), [(byte)('a' + (step % 26))]);
            _ = code == OperationCode.Move && writer >= 2 && _moved.Add((writer, item));
            Both(cluster => Assert.Equal(OperationRefusal.None, writer < 2
                ? cluster.Replicas[writer].State.Execute(operation, cluster.Replicas[writer].Clock, new ByteBuffer())
                : cluster.Clients[writer - 2].Commit(operation, step * ClientSteps.NsPerMs, new ByteBuffer())));
        }

        /// <summary>No list item is removed, moved and written at once, no purged node is moved, and only replicas
        /// form cycles.</summary>
        private bool IsWithinBounds(OperationCode code, long item, long parent) => kind == ObjectKind.List
            ? code != ((OperationCode[])[OperationCode.Move, OperationCode.Assign, OperationCode.Remove])[item % 3]
            : code != OperationCode.Move || (!_purged.Contains(item) && (clients == 0 || parent < item));

        private void Exchange(int writer, bool sends)
        {
            _ = _moved.RemoveWhere(move => sends && move.Writer == writer);
            Both(cluster =>
            {
                CrdtReplica replica = cluster.Replicas[writer % 2];
                if (writer < 2)
                {
                    replica.Pull(cluster.Replicas[1 - writer]);
                }
                else if (sends)
                {
                    cluster.Clients[writer - 2].Sync(replica);
                }
                else
                {
                    cluster.Clients[writer - 2].Pull(replica);
                }
            });
        }

        private void Close()
        {
            CrdtReplica.Settle(_plain.Replicas);
            _ = Cuts.Close(_tidied.Replicas);
        }

        private void Burst()
        {
            Close();
            while (_moved.FirstOrDefault(move => Below(_plain.IndexOf(0).Trash).Contains(move.Item)).Writer
                is >= 2 and int writer)
            {
                Exchange(writer, sends: true);
                Close();
            }

            _purged.UnionWith(Below(_plain.IndexOf(0).Trash));
            var noise = new SequenceSteps(_tidied.Replicas[0], kind);
            int at = (int)random.Between(0, noise.Index.Root.ChildCount + 1);
            long first = _nextNoise;
            for (; _nextNoise < first + SequenceGarbage.TrashMax + 100; _nextNoise++)
            {
                noise.Do(OperationCode.Insert, new(_nextNoise, AnchorKind.Index, 0, at));
                at += (int)random.Between(0, 2);
            }

            for (long item = first; item < _nextNoise; item++)
            {
                noise.Remove(item);
            }

            Close();
            for (int i = 0; i < 50; i++, _nextNoise++)
            {
                noise.Do(OperationCode.Insert, new(_nextNoise, AnchorKind.Last));
                noise.Remove(_nextNoise);
            }

            Assert.All(_purged, item => Assert.Null(noise.Index.Find(item)));
            Close();
        }
    }
}
