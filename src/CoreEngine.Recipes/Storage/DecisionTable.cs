using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Recipes.Storage;

/// <summary>The decisions of the transactions and plain writes that are anchored at a group's keys.</summary>
/// <remarks>Every write adds one, so they are structs in arrays, and only a move sorts them by key.</remarks>
internal sealed class DecisionTable
{
    private readonly HashSet<RequestId> _unfinished = [];
    private RequestTable<Slot> _decisions = new();

    /// <summary>The sorted IDs of the range that a move last asked for. Some may have been removed since.</summary>
    private (KeyRange Range, RequestId[] Ids)? _sorted;

    /// <summary>How many of the first sorted IDs are known to be removed. Each step of a drop starts after them.
    /// </summary>
    private int _removed;

    /// <summary>An ID up to this timestamp may have lost its decision, so it can never get one. It only rises.
    /// </summary>
    internal ulong Floor { get; private set; }

    internal int Count => _decisions.Count;

    internal int UnfinishedCount => _unfinished.Count;

    internal ulong Digest { get; private set; }

    /// <summary>A copy, in no particular order.</summary>
    internal IEnumerable<Decision> All => _decisions.All.ToArray().Select(static row => row.Value.ToDecision(row.Id));

    /// <summary>In no particular order.</summary>
    internal IEnumerable<Decision> Unfinished => _unfinished.Select(id => Find(id)!);

    /// <summary>The time from which the next eviction's age is counted, or null if there is nothing to evict.</summary>
    internal ulong? Oldest =>
        _decisions.FindOldest() is var (id, slot) ? ulong.Max(id.Timestamp, slot.Timestamp) : null;

    internal Decision? Find(RequestId id) => _decisions.Find(id)?.ToDecision(id);

    internal void RaiseFloor(ulong timestamp) => Floor = ulong.Max(Floor, timestamp);

    /// <summary>Enumerates, in order, the decisions anchored in a range.</summary>
    /// <param name="range">The anchors.</param>
    /// <param name="first">Where to start, if not at the start of the range.</param>
    internal IEnumerable<Decision> In(KeyRange range, RequestId? first = null)
    {
        if (_sorted?.Range.Contains(range) != true)
        {
            _sorted = (range, [.. _decisions.All.Select(static row => row.Id).Where(id => range.Contains(id.Anchor))]);
            Array.Sort(_sorted.Value.Ids);
            _removed = 0;
        }

        RequestId[] ids = _sorted!.Value.Ids;
        while (_removed < ids.Length && _decisions.Find(ids[_removed]) is null)
        {
            _removed++;
        }

        int start = Array.BinarySearch(ids, first ?? new RequestId(range.Start, 0, 0));
        return ids.Skip(int.Max(_removed, start < 0 ? ~start : start))
            .TakeWhile(id => range.Contains(id.Anchor)).Select(Find).OfType<Decision>();
    }

    /// <summary>Adds a decision, unless its ID has one.</summary>
    internal void Add(Decision decision)
    {
        (LockOwner owner, StoreStatus status, ulong timestamp, EntryCoordinate entry, _, _) = decision;
        Decision? whole = decision is { Prepares: [], Unfinished: null } ? null : decision;
        TryAdd(owner.Id, new Slot(owner.Hash, timestamp, entry.Term, entry.Index, entry.Group, status, whole));
    }

    /// <summary>Adds a commit without other participants, unless its ID has a decision.</summary>
    internal bool TryAddCommit(LockOwner owner, ulong timestamp, EntryCoordinate entry) =>
        TryAdd(owner.Id, new Slot(owner.Hash, timestamp, entry.Term, entry.Index, entry.Group, StoreStatus.Ok, null));

    internal void Remove(Decision decision) => Remove(decision.Id);

    /// <summary>Evicts the finished decision with the oldest ID if it is old enough or there are too many.</summary>
    internal bool TryEvict(ulong olderThan, int countMax)
    {
        // Both times count: an ID from a fast clock must not lift the floor above the IDs of correct clocks.
        if (_decisions.FindOldest() is not var (id, slot)
            || (Count - UnfinishedCount <= countMax && ulong.Max(id.Timestamp, slot.Timestamp) >= olderThan))
        {
            return false;
        }

        Remove(id);
        RaiseFloor(id.Timestamp);
        return true;
    }

    private bool TryAdd(RequestId id, in Slot slot)
    {
        if (!_decisions.TryAdd(id, slot, !slot.IsUnfinished))
        {
            return false;
        }

        Digest ^= slot.DigestOf(id);
        if (_sorted?.Range.Contains(id.Anchor) == true)
        {
            _sorted = null;
        }

        if (slot.IsUnfinished)
        {
            _unfinished.Add(id);
        }

        return true;
    }

    private void Remove(RequestId id)
    {
        Slot slot = _decisions.Find(id)!.Value;
        _decisions.Remove(id, !slot.IsUnfinished);
        Digest ^= slot.DigestOf(id);
        if (slot.IsUnfinished)
        {
            _unfinished.Remove(id);
        }

        if (_decisions is { IsSparse: true } sparse)
        {
            (_decisions, _sorted) = (new(), null);
            foreach ((RequestId kept, Slot value) in sparse.All)
            {
                _ = _decisions.TryAdd(kept, value, !value.IsUnfinished);
            }
        }
    }

    /// <summary>A decision without its ID.</summary>
    /// <param name="Whole">The decision itself if it has other participants.</param>
    private readonly record struct Slot(
        ulong Hash, ulong Timestamp, ulong Term, ulong Index, uint Group, StoreStatus Status, Decision? Whole)
    {
        internal bool IsUnfinished => Whole?.Unfinished is not null;

        private EntryCoordinate Entry => new(Group, Term, Index);

        internal Decision ToDecision(RequestId id) => Whole ?? new(new(id, Hash), Status, Timestamp, Entry, [], null);

        internal ulong DigestOf(RequestId id)
        {
            StableHash hash = new StableHash(Timestamp).Add(id).Add(Hash).Add((ulong)Status).Add(Entry);
            foreach (EntryCoordinate prepare in Whole?.Prepares ?? [])
            {
                hash = hash.Add(prepare);
            }

            return (Whole?.Unfinished is { } range ? hash.Add(range) : hash).Value;
        }
    }
}
