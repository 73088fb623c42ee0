using System;
using System.Collections.Generic;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>An immutable value for every key, stored as ranges. Adjacent ranges have different values.</summary>
/// <remarks>Only the start of each range is stored, so gaps and overlaps cannot be expressed.</remarks>
internal sealed class RangeTable<T>
    where T : struct, IEquatable<T>
{
    private readonly List<(StoreKey Start, T Value)> _ranges = [];

    /// <param name="ranges">In ascending order. Keys before the first start get the default value.</param>
    internal RangeTable(IEnumerable<(StoreKey Start, T Value)> ranges)
    {
        _ranges.Add(default);
        foreach ((StoreKey start, T value) in ranges)
        {
            if (start.Length == 0)
            {
                _ranges[0] = (start, value);
            }
            else if (!_ranges[^1].Value.Equals(value))
            {
                _ranges.Add((start, value));
            }
        }
    }

    internal static RangeTable<T> Empty { get; } = new([]);

    internal int Count => _ranges.Count;

    internal IReadOnlyList<(StoreKey Start, T Value)> Ranges => _ranges;

    internal T this[int index] => _ranges[index].Value;

    internal KeyRange RangeOf(int index) => new(_ranges[index].Start, EndOf(index));

    internal int IndexOf(StoreKey key)
    {
        int low = 0;
        for (int high = Count - 1; low < high;)
        {
            int middle = (low + high + 1) / 2;
            (low, high) = _ranges[middle].Start <= key ? (middle, high) : (low, middle - 1);
        }

        return low;
    }

    /// <summary>The value that all keys of a range share, or null if they differ.</summary>
    internal T? ValueOf(KeyRange range)
    {
        int index = IndexOf(range.Start);
        return RangeOf(index).Contains(range) ? this[index] : null;
    }

    /// <param name="range">Must not be empty.</param>
    internal RangeTable<T> With(KeyRange range, T value)
    {
        var inside = new RangeTable<bool>(
            range.End is { } end ? [(range.Start, true), (end, false)] : [(range.Start, true)]);
        return Combine(inside, (old, isInside) => isInside ? value : old);
    }

    /// <summary>Computes each key's value from its values in both tables.</summary>
    internal RangeTable<T> Combine<TOther>(RangeTable<TOther> other, Func<T, TOther, T> combine)
        where TOther : struct, IEquatable<TOther>
    {
        List<(StoreKey, T)> ranges = [];
        int left = 0;
        int right = 0;
        for (StoreKey? start = default(StoreKey); start is { } key;)
        {
            ranges.Add((key, combine(this[left], other[right])));
            int order = KeyRange.CompareEnds(EndOf(left), other.EndOf(right));
            start = order <= 0 ? EndOf(left) : other.EndOf(right);
            left += order <= 0 ? 1 : 0;
            right += order >= 0 ? 1 : 0;
        }

        return new(ranges);
    }

    private StoreKey? EndOf(int index) => index + 1 < Count ? _ranges[index + 1].Start : default(StoreKey?);
}
