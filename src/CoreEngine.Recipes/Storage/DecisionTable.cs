using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Recipes.Storage;

/// <summary>The decisions of the transactions and plain writes that are anchored at a group's keys.</summary>
internal sealed class DecisionTable
{
    private readonly Dictionary<RequestId, Decision> _decisions = [];
    private readonly SortedSet<RequestId> _order = [];
    private readonly HashSet<RequestId> _unfinished = [];

    /// <summary>The finished decisions, oldest ID first. Removed ones stay until they reach the front.</summary>
    private readonly PriorityQueue<Decision, (ulong Timestamp, ulong Nonce, StoreKey Anchor)> _evictable = new();

    /// <summary>An ID up to this timestamp may have lost its decision, so it can never get one. It only rises.
    /// </summary>
    internal ulong Floor { get; private set; }

    internal int Count => _decisions.Count;

    internal int UnfinishedCount => _unfinished.Count;

    internal ulong Digest { get; private set; }

    /// <summary>In no particular order.</summary>
    internal IEnumerable<Decision> All => _decisions.Values;

    /// <summary>In no particular order.</summary>
    internal IEnumerable<Decision> Unfinished => _unfinished.Select(id => _decisions[id]);

    internal Decision? Find(RequestId id) => _decisions.GetValueOrDefault(id);

    internal void RaiseFloor(ulong timestamp) => Floor = ulong.Max(Floor, timestamp);

    /// <summary>Enumerates, in order, the decisions anchored in a range.</summary>
    /// <param name="range">The anchors.</param>
    /// <param name="first">Where to start, if not at the start of the range.</param>
    internal IEnumerable<Decision> In(KeyRange range, RequestId? first = null)
    {
        RequestId start = first ?? new RequestId(range.Start, 0, 0);
        return Count == 0 || start.CompareTo(_order.Max) > 0
            ? []
            : _order.GetViewBetween(start, _order.Max)
                .TakeWhile(id => range.Contains(id.Anchor)).Select(id => _decisions[id]);
    }

    /// <summary>Adds a decision, unless its ID has one.</summary>
    internal void Add(Decision decision)
    {
        RequestId id = decision.Id;
        if (!_decisions.TryAdd(id, decision))
        {
            return;
        }

        _order.Add(id);
        Digest ^= HashOf(decision);
        if (decision.Unfinished.HasValue)
        {
            _unfinished.Add(id);
        }
        else
        {
            _evictable.Enqueue(decision, (id.Timestamp, id.Nonce, id.Anchor));
        }
    }

    internal void Remove(Decision decision)
    {
        _decisions.Remove(decision.Id);
        _order.Remove(decision.Id);
        Digest ^= HashOf(decision);
        if (decision.Unfinished.HasValue)
        {
            _unfinished.Remove(decision.Id);
        }
    }

    /// <summary>Evicts the finished decision with the oldest ID if it is old enough or there are too many.</summary>
    internal bool TryEvict(ulong olderThan, int countMax)
    {
        while (_evictable.TryPeek(out Decision? oldest, out _))
        {
            // Both times count: an ID from a fast clock must not lift the floor above the IDs of correct clocks.
            bool isDue = ulong.Max(oldest.Timestamp, oldest.Id.Timestamp) < olderThan;
            bool isPresent = ReferenceEquals(Find(oldest.Id), oldest);
            if (isPresent && !isDue && Count - UnfinishedCount <= countMax)
            {
                return false;
            }

            _evictable.Dequeue();
            if (isPresent)
            {
                Remove(oldest);
                RaiseFloor(oldest.Id.Timestamp);
                return true;
            }
        }

        return false;
    }

    private static ulong HashOf(Decision decision)
    {
        StableHash hash = new StableHash(decision.Timestamp)
            .Add(decision.Id).Add(decision.Owner.Hash).Add((ulong)decision.Status).Add(decision.Entry);
        foreach (EntryCoordinate prepare in decision.Prepares)
        {
            hash = hash.Add(prepare);
        }

        return (decision.Unfinished is { } range ? hash.Add(range) : hash).Value;
    }
}
