using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sequences;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt.Sequences;

/// <summary>Goal: lists and trees behave like a model that keeps every operation for ever and replays them in
/// timestamp order. Method: random edits, rolled back transactions, deliveries and cuts at three replicas.</summary>
public sealed class SequenceModelTests
{
    [Theory]
    [InlineData((byte)ObjectKind.List)]
    [InlineData((byte)ObjectKind.Tree)]
    public void RandomHistories_MatchTheModel(byte kind)
    {
        for (ulong seed = 1; seed <= 10; seed++)
        {
            new History((ObjectKind)kind, new Prng(seed)).Run(100);
        }
    }

    private sealed record Edit(
        OperationCode Code, long Item, long Parent, string Value, ulong Stamp, ulong Dot, VersionVector Seen);

    private sealed class History(ObjectKind kind, Prng random)
    {
        private readonly CrdtReplica[] _replicas = [new(1), new(2), new(3)];
        private readonly List<Edit> _edits = [];

        /// <summary>Two placements that were seen in one order, by their dots.</summary>
        private readonly HashSet<(ulong, ulong)> _order = [];

        private bool IsTree => kind == ObjectKind.Tree;

        internal void Run(int steps)
        {
            var control = new CrdtControl(_replicas);
            for (int step = 0; step < steps; step++)
            {
                CrdtReplica replica = Any(_replicas);
                replica.Clock += (ulong)random.Between(0, 5);
                switch (random.Between(0, 12))
                {
                    case < 3:
                        replica.Pull(Any(_replicas));
                        break;
                    case 3:
                        control.Cut(replica);
                        break;
                    default:
                        Change(new SequenceSteps(replica, kind), step + 2);
                        break;
                }

                // Sometimes the index has several deliveries to catch up with, and sometimes it is built again.
                _ = random.Chance(2, 3) && Check(new SequenceSteps(replica, kind));
                _ = random.Chance(1, 20) && Check(new SequenceSteps(replica.Restart(), kind));
            }

            control.Finish();
            Assert.All(_replicas, replica => Check(new SequenceSteps(replica, kind)));
        }

        private T Any<T>(IReadOnlyList<T> items) => items[(int)random.Between(0, items.Count)];

        private void Change(SequenceSteps steps, long newItem)
        {
            DocumentState state = steps.Replica.State;
            List<long> items = [.. Placements(state.Vector).Keys];
            OperationCode code = items.Count < 4 ? OperationCode.Insert : Any<OperationCode>(
                [OperationCode.Insert, OperationCode.Move, OperationCode.Move, OperationCode.Move,
                    OperationCode.Assign, OperationCode.Remove]);
            long item = code == OperationCode.Insert ? newItem : Any(items);
            long parent = IsTree && items.Count > 0 && random.Chance(3, 4) ? Any(items) : 0;
            List<long> expected = [.. steps.Children(parent).Where(child => child != item)];
            int index = (int)random.Between(0, expected.Count + 1);
            var target = new SequenceTarget(item, AnchorKind.Index, parent, index);
            RollBack(steps, code, target);
            var seen = new VersionVector(state.Vector);
            OperationRefusal refusal = steps.Try(code, target, $"{newItem}");
            bool isCycle = code == OperationCode.Move && IsWithin(Placements(seen), parent, item);
            Assert.Equal(isCycle ? OperationRefusal.MoveIntoItself : OperationRefusal.None, refusal);
            if (state.Vector.Equals(seen))
            {
                return;
            }

            parent = code == OperationCode.Remove ? SequenceEntries.Trash : parent;
            ulong dot = new Dot(state.Actor, steps.Replica.Sequence).Value;
            _edits.Add(new Edit(code, item, parent, $"{newItem}", state.MaxTimestamp, dot, seen));
            if (code is OperationCode.Insert or OperationCode.Move)
            {
                expected.Insert(index, item);
                Assert.Equal(expected, steps.Children(parent));
            }
        }

        /// <summary>The index has seen the edit when the second operation refuses the transaction.</summary>
        private void RollBack(SequenceSteps steps, OperationCode code, SequenceTarget target)
        {
            byte[] path = CrdtReplica.Path((ObjectKind.Map, "m"), (kind, "s"));
            if (random.Chance(1, 4))
            {
                Assert.NotEqual(OperationRefusal.None, steps.Replica.TryDo(
                    out _,
                    (path, code, SequenceSteps.Element(target), []),
                    (path, OperationCode.Move, SequenceSteps.Element(new(long.MaxValue)), [])));
            }
        }

        private static bool IsWithin(Dictionary<long, Edit> placed, long node, long item) =>
            node == item || (placed.TryGetValue(node, out Edit? edit) && IsWithin(placed, edit.Parent, item));

        private List<Edit> Known(VersionVector vector) =>
            [.. _edits.Where(edit => vector.Covers(edit.Dot)).OrderBy(edit => (edit.Stamp, edit.Dot))];

        /// <summary>The writes of an item's value that no removal from a list has seen.</summary>
        private IEnumerable<Edit> Writes(List<Edit> known, long item) => known.Where(write => write.Item == item
            && write.Code is OperationCode.Insert or OperationCode.Assign
            && (IsTree || !known.Exists(later => later.Item == item && later.Seen.Covers(write.Dot)
                && later.Code is OperationCode.Remove or OperationCode.Assign)));

        private Dictionary<long, Edit> Placements(VersionVector vector)
        {
            List<Edit> known = Known(vector);
            var placed = new Dictionary<long, Edit>();
            foreach (Edit edit in known)
            {
                bool places = edit.Code != OperationCode.Assign && (IsTree || edit.Code != OperationCode.Remove);
                if (places && !IsWithin(placed, edit.Parent, edit.Item))
                {
                    placed[edit.Item] = edit;
                }
            }

            return placed.Where(pair => Writes(known, pair.Key).Any()).ToDictionary();
        }

        private bool Check(SequenceSteps steps)
        {
            List<Edit> known = Known(steps.Replica.State.Vector);
            Dictionary<long, Edit> placed = Placements(steps.Replica.State.Vector);
            foreach (long parent in (long[])[0, 1, .. placed.Keys])
            {
                List<long> children = steps.Children(parent);
                Assert.Equal(placed.Keys.Where(item => placed[item].Parent == parent).Order(), children.Order());
                Assert.All(children, item => Assert.Equal(Writes(known, item).Last().Value, steps.ValueOf(item)));

                // An item that outlives its removal from a list returns to where its writer saw it.
                CheckOrder([.. children
                    .Where(item => IsTree || !known.Exists(e => e.Item == item && e.Code == OperationCode.Remove))
                    .Select(item => placed[item].Dot)]);
            }

            return true;
        }

        private void CheckOrder(List<ulong> placements)
        {
            for (int i = 0; i < placements.Count; i++)
            {
                for (int j = i + 1; j < placements.Count; j++)
                {
                    _ = _order.Add((placements[i], placements[j]));
                    Assert.False(_order.Contains((placements[j], placements[i])), "two items changed their order");
                }
            }
        }
    }
}
