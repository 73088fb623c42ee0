using System.Collections.Generic;

namespace CoreEngine.Recipes.Storage;

/// <summary>A map with hashed lookups of keys and ordered enumeration of ranges.</summary>
internal sealed class KeyIndex<T>
    where T : class
{
    private readonly Dictionary<StoreKey, T> _items = [];
    private readonly SortedSet<StoreKey> _order = [];

    internal int Count => _items.Count;

    /// <summary>In no particular order.</summary>
    internal IEnumerable<T> Values => _items.Values;

    internal T? Find(StoreKey key) => _items.GetValueOrDefault(key);

    internal void Add(StoreKey key, T item)
    {
        _items.Add(key, item);
        _order.Add(key);
    }

    internal void Remove(StoreKey key)
    {
        _items.Remove(key);
        _order.Remove(key);
    }

    /// <summary>Enumerates a range in key order. The index must not change meanwhile.</summary>
    internal IEnumerable<T> In(KeyRange range)
    {
        if (Count == 0)
        {
            return [];
        }

        return !range.IsSingleKey ? Enumerate(range) : Find(range.Start) is { } item ? [item] : [];
    }

    private IEnumerable<T> Enumerate(KeyRange range)
    {
        if (range.Start > _order.Max)
        {
            yield break;
        }

        foreach (StoreKey key in _order.GetViewBetween(range.Start, _order.Max))
        {
            if (!range.Contains(key))
            {
                yield break;
            }

            yield return _items[key];
        }
    }
}
