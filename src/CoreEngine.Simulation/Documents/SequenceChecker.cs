using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Crdt.Text;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>An operation on an item, or on a character of the text.</summary>
internal readonly record struct SequenceEdit(byte[] Path, OperationCode Code, long Item);

/// <summary>Compares a replica's text, list and trees with naive models that keep everything and replay it.</summary>
/// <remarks>Once an actor has been retired, acknowledged events can be lost or written again under other dots. Only the
/// live entries are replayed then.</remarks>
internal sealed class SequenceChecker(World world)
{
    private readonly HashSet<SequenceEdit> _requested = [];
    private readonly List<(SequenceEdit Edit, Event Event)> _acknowledged = [];

    /// <summary>Every move that the top-level tree has ever had, including those that were collected.</summary>
    private readonly Dictionary<Event, Move> _moves = [];

    /// <summary>Characters that were neighbours at some replica.</summary>
    private readonly HashSet<(char Left, char Right)> _neighbours = [];

    /// <summary>Whether compactions drop the text's tombstones at once, as they do for every other seed. An insertion
    /// next to one is then displaced, so the order of characters is checked only for the other seeds.</summary>
    internal bool CollectsText => world.Options.Seed % 2 == 1;

    internal int Acknowledged => _acknowledged.Count;

    /// <summary>Checks that could use the whole history.</summary>
    internal long CheckedWithHistory { get; private set; }

    internal static IEnumerable<SequenceNode> ChildrenOf(SequenceNode? node) =>
        Enumerable.Range(0, node?.ChildCount ?? 0).Select(i => node!.ChildAt(i)!);

    internal static string TextOf(DocumentState state) =>
        TextFeed.Read(state, state.Store.Objects.Find(SequenceLoad.Text)).Build(new EditorTable(), out _).ToString();

    internal void Requested(SequenceEdit edit) => _requested.Add(edit);

    internal void Acknowledge(List<SequenceEdit> edits, Dot dot, DocumentState state)
    {
        if (dot.IsValid)
        {
            _acknowledged.AddRange(edits.Select(edit => (edit, Event.Of(state, dot.Value))));
        }
    }

    internal void Expect(string expected, string actual, string subject) => world.Check(
        Monitor.SequencesMatchModel,
        expected == actual,
        $"{subject} gives [{Numbers(actual)}] instead of [{Numbers(expected)}]");

    /// <summary>Records the moves of a state that has changed. Nothing is collected before a stable cut.</summary>
    internal void Observe(DocumentState state)
    {
        DotStore store = state.Store;
        foreach (int slot in SlotsOf(store, SequenceLoad.Tree))
        {
            if (SequenceEntries.IsPlacement(store.ElementOf(slot)) && Event.Of(state, store[slot].Dot) is var key
                && !_moves.ContainsKey(key))
            {
                _moves[key] = Move.Of(store, slot);
            }
        }
    }

    internal void Check(SimulatedReplica replica)
    {
        DocumentState state = replica.Document!.State;
        DotStore store = state.Store;
        foreach (byte[] path in (byte[][])[SequenceLoad.List, SequenceLoad.Tree, SequenceLoad.NestedTree])
        {
            IEnumerable<int> live = SlotsOf(store, path).Where(at => SequenceEntries.IsPlacement(store.ElementOf(at)));
            CheckShape(replica, path, live.Select(slot => Move.Of(store, slot)), "its entries");
        }

        string text = TextOf(state);
        Expect(new string([.. text.Distinct()]), text, $"the text of replica {replica.Id}");
        if (state.Ends.Count == 0)
        {
            CheckedWithHistory++;
            Observe(state);
            IEnumerable<Move> history = _moves.Where(move => move.Key.IsIn(state)).Select(move => move.Value);
            CheckShape(replica, SequenceLoad.Tree, history, "all moves ever made");
            CheckAcknowledged(replica, text);
            CheckOrder(replica, CollectsText ? "" : text);
        }
    }

    private static string Numbers(string text) => string.Join(' ', text.Select(character => (int)character));

    internal static IEnumerable<int> SlotsOf(DotStore store, byte[] path)
    {
        int row = store.Objects.Find(path);
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            yield return slot;
        }
    }

    private static bool IsWithin(Dictionary<long, Move> placed, long node, long item) =>
        node == item || (placed.TryGetValue(node, out Move? move) && IsWithin(placed, move.Parent, item));

    private void CheckShape(SimulatedReplica replica, byte[] path, IEnumerable<Move> moves, string source)
    {
        var placed = new Dictionary<long, Move>();
        foreach (Move move in moves.OrderBy(move => (move.Stamp, move.Dot)))
        {
            _ = IsWithin(placed, move.Parent, move.Item) ? null : placed[move.Item] = move;
        }

        DotStore store = replica.Document!.State.Store;
        HashSet<long> items = [.. SlotsOf(store, path).Where(at => !SequenceEntries.IsPlacement(store.ElementOf(at)))
            .Select(slot => SequenceEntries.ItemOf(store.ElementOf(slot)))];
        ILookup<long, long> children = items.Order()
            .OrderBy(item => placed.GetValueOrDefault(item)?.Key ?? "", StringComparer.Ordinal)
            .ToLookup(item => placed.GetValueOrDefault(item)?.Parent ?? SequenceEntries.Root);
        var index = SequenceIndex.Of(store, store.Objects.Find(path));
        foreach (long parent in (long[])[SequenceEntries.Root, SequenceEntries.Trash, .. items])
        {
            long[] shown = [.. ChildrenOf(index.Find(parent)).Select(child => child.Id)];
            world.Check(
                Monitor.SequencesMatchModel,
                shown.SequenceEqual(children[parent]),
                $"replica {replica.Id} shows [{string.Join(' ', shown)}] under {parent}, but a replay of {source} "
                + $"gives [{string.Join(' ', children[parent])}]");
        }
    }

    /// <summary>An insertion shows unless somebody removed it, and a removal holds unless somebody wrote the item.
    /// </summary>
    private void CheckAcknowledged(SimulatedReplica replica, string text)
    {
        DocumentState state = replica.Document!.State;
        var list = SequenceIndex.Of(state.Store, state.Store.Objects.Find(SequenceLoad.List));
        foreach ((SequenceEdit edit, Event written) in _acknowledged)
        {
            bool isInsert = edit.Code == OperationCode.Insert;
            if ((edit.Path == SequenceLoad.Text || edit.Path == SequenceLoad.List)
                && (isInsert || edit.Code == OperationCode.Remove) && written.IsIn(state)
                && !_requested.Contains(edit with { Code = isInsert ? OperationCode.Remove : OperationCode.Assign }))
            {
                bool isShown = edit.Path == SequenceLoad.List
                    ? list.Find(edit.Item) is not null
                    : text.Contains((char)edit.Item, StringComparison.Ordinal);
                world.Check(
                    Monitor.SequencesMatchModel,
                    isShown == isInsert,
                    $"replica {replica.Id} has {new Dot(written.Dot)}, but does not show its {edit.Code} of "
                    + $"{edit.Item} in the {ObjectPath.KindOf(edit.Path)}");
            }
        }
    }

    /// <summary>Two characters have the same order at every replica and at all times.</summary>
    private void CheckOrder(SimulatedReplica replica, string text)
    {
        for (int i = 1; i < text.Length; i++)
        {
            _ = _neighbours.Add((text[i - 1], text[i]));
            for (int j = 0; j < i; j++)
            {
                world.Check(
                    Monitor.SequencesMatchModel,
                    !_neighbours.Contains((text[i], text[j])),
                    $"replica {replica.Id} shows {(int)text[j]} before {(int)text[i]}, which came first earlier");
            }
        }
    }

    /// <param name="Boot">The actor's generation, because a restored directory writes other events under the same
    /// dots.</param>
    private readonly record struct Event(ulong Dot, ulong Boot)
    {
        internal static Event Of(DocumentState state, ulong dot) =>
            new(dot, state.Boots.At(new Dot(dot).Actor, new Dot(dot).Sequence));

        internal bool IsIn(DocumentState state) =>
            state.Vector.Covers(Dot) && Of(state, Dot).Boot is var boot && (boot == Boot || boot == 0 || Boot == 0);
    }

    /// <param name="Key">In hexadecimal, which sorts like the bytes.</param>
    private sealed record Move(ulong Stamp, ulong Dot, long Item, long Parent, string Key)
    {
        internal static Move Of(DotStore store, int slot)
        {
            bool isTree = store.Objects[store[slot].Object].Kind == ObjectKind.Tree;
            ReadOnlySpan<byte> value = LwwRule.ValueOf(store, slot);
            return new Move(
                LwwRule.TimestampOf(store.ValueOf(slot)),
                store[slot].Dot,
                SequenceEntries.ItemOf(store.ElementOf(slot)),
                isTree ? SequenceEntries.ItemOf(value) : SequenceEntries.Root,
                Convert.ToHexString(value[(isTree ? sizeof(long) : 0)..]));
        }
    }
}
