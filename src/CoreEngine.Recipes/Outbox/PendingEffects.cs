using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Recipes.Outbox;

/// <summary>The undelivered effects of one key. It is never empty.</summary>
internal sealed class KeyQueue : LinkedList<StoredEffect>
{
    internal long Bytes { get; set; }

    internal StoredEffect Head => First!.Value;
}

/// <summary>The undelivered effects: one queue per key, each sorted by position.</summary>
internal sealed class PendingEffects
{
    private readonly HashSet<KeyQueue> _large = [];
    private readonly Dictionary<string, KeyQueue> _queues = new(StringComparer.Ordinal);
    private readonly Dictionary<EffectPosition, LinkedListNode<StoredEffect>> _nodes = [];
    private readonly SortedSet<EffectPosition> _parked = [];

    internal int Count => _nodes.Count;

    internal int ParkedCount => _parked.Count;

    internal long Bytes { get; private set; }

    internal ulong Digest { get; private set; }

    /// <summary>The first effect of each key, in no particular order.</summary>
    internal IEnumerable<StoredEffect> Heads => _queues.Values.Select(static queue => queue.Head);

    internal IEnumerable<KeyQueue> Queues => _queues.Values;

    /// <summary>The keys that have their share of <see cref="OutboxLimits.Overflow"/>.</summary>
    internal IEnumerable<KeyQueue> LargeKeys => HasLargeKey() ? _large : [];

    /// <summary>In no particular order.</summary>
    internal IEnumerable<StoredEffect> All => _nodes.Values.Select(static node => node.Value);

    internal StoredEffect? Find(EffectPosition position) => _nodes.GetValueOrDefault(position)?.Value;

    internal StoredEffect? HeadOf(string key) => _queues.GetValueOrDefault(key)?.Head;

    internal KeyQueue? QueueOf(string key) => _queues.GetValueOrDefault(key);

    /// <summary>The effects of a key that follow a position.</summary>
    internal IEnumerable<StoredEffect> After(string key, EffectPosition position)
    {
        KeyQueue? queue = QueueOf(key);
        LinkedListNode<StoredEffect>? node = _nodes.GetValueOrDefault(position);
        for (node = node is not null && node.List == queue ? node : queue?.First; node is not null; node = node.Next)
        {
            if (node.Value.Position > position)
            {
                yield return node.Value;
            }
        }
    }

    internal IEnumerable<StoredEffect> ParkedAfter(EffectPosition position) => _parked
        .GetViewBetween(position, new(ulong.MaxValue, ulong.MaxValue, int.MaxValue))
        .Where(parked => parked > position)
        .Select(parked => _nodes[parked].Value);

    /// <summary>Adds an effect that is the newest or the oldest of its key.</summary>
    internal void Add(StoredEffect effect)
    {
        if (!_queues.TryGetValue(effect.Key, out KeyQueue? queue))
        {
            _queues.Add(effect.Key, queue = new());
        }

        bool isOldest = queue.First is { } first && effect.Position < first.Value.Position;
        _nodes.Add(effect.Position, isOldest ? queue.AddFirst(effect) : queue.AddLast(effect));
        queue.Bytes += effect.Effect.Bytes;
        _ = OutboxLimits.Overflow.IsFull(queue) && _large.Add(queue) && HasLargeKey();
        Enter(effect);
    }

    /// <summary>Whether a key has its share of <see cref="OutboxLimits.Overflow"/>. Forgets those that shrank.
    /// </summary>
    internal bool HasLargeKey()
    {
        _ = _large.RemoveWhere(static queue => !OutboxLimits.Overflow.IsFull(queue));
        return _large.Count > 0;
    }

    internal void Remove(StoredEffect effect)
    {
        KeyQueue queue = _queues[effect.Key];
        queue.Bytes -= effect.Effect.Bytes;
        queue.Remove(_nodes[effect.Position]);
        _ = _nodes.Remove(effect.Position);
        if (queue.Count == 0)
        {
            _ = _queues.Remove(effect.Key);
        }

        Leave(effect);
    }

    internal void SetParking(StoredEffect effect, Parking? parking)
    {
        Leave(effect);
        Enter(_nodes[effect.Position].Value = effect with { Parking = parking });
    }

    private void Enter(StoredEffect effect)
    {
        Bytes += effect.Effect.Bytes;
        Digest = unchecked(Digest + effect.Summand);
        if (effect.Parking is not null)
        {
            _ = _parked.Add(effect.Position);
        }
    }

    private void Leave(StoredEffect effect)
    {
        Bytes -= effect.Effect.Bytes;
        Digest = unchecked(Digest - effect.Summand);
        _ = _parked.Remove(effect.Position);
    }
}
