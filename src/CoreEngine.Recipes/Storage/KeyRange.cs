using System;

namespace CoreEngine.Recipes.Storage;

/// <summary>The keys from <paramref name="Start"/> up to, but not including, <paramref name="End"/>.</summary>
/// <param name="Start">The first key.</param>
/// <param name="End">The first key after the range, or null if the range has no end.</param>
public readonly record struct KeyRange(StoreKey Start, StoreKey? End)
{
    /// <summary>Every key. It equals <c>default</c>.</summary>
    public static KeyRange All => default;

    /// <summary>Whether the range contains no key.</summary>
    public bool IsEmpty => End is { } end && end <= Start;

    internal bool IsSingleKey =>
        End is { } end && end.Length == Start.Length + 1 && end.Span[^1] == 0 && end.Span.StartsWith(Start.Span);

    /// <summary>Returns the range that contains one key.</summary>
    public static KeyRange Of(StoreKey key) => new(key, key.Successor());

    /// <summary>Returns the range of all keys that start with a prefix.</summary>
    public static KeyRange WithPrefix(StoreKey prefix)
    {
        byte[] end = prefix.Span.TrimEnd(byte.MaxValue).ToArray();
        if (end.Length == 0)
        {
            return new KeyRange(prefix, null);
        }

        end[^1]++;
        return new KeyRange(prefix, new StoreKey(end));
    }

    /// <summary>Whether the key is in this range.</summary>
    public bool Contains(StoreKey key) => key >= Start && (End is not { } end || key < end);

    /// <summary>Whether the other range lies within this one.</summary>
    public bool Contains(KeyRange other) => other.Start >= Start && CompareEnds(other.End, End) <= 0;

    /// <summary>Whether the ranges share a key.</summary>
    public bool Overlaps(KeyRange other) => !Intersect(other).IsEmpty;

    /// <summary>Returns the keys that are in both ranges. The result may be empty.</summary>
    public KeyRange Intersect(KeyRange other) =>
        new(Start >= other.Start ? Start : other.Start, CompareEnds(End, other.End) <= 0 ? End : other.End);

    /// <summary>Formats the range as a half-open interval.</summary>
    public override string ToString() => End is { } end ? $"['{Start}', '{end}')" : $"['{Start}', end)";

    /// <summary>Orders two ends of ranges. Null sorts last.</summary>
    internal static int CompareEnds(StoreKey? left, StoreKey? right) =>
        left is { } first && right is { } second ? first.CompareTo(second) : right.HasValue.CompareTo(left.HasValue);

    /// <summary>Returns the smallest range that contains both.</summary>
    internal KeyRange Cover(KeyRange other) =>
        new(Start <= other.Start ? Start : other.Start, CompareEnds(End, other.End) >= 0 ? End : other.End);

    /// <summary>Returns the part of this range that follows another, or null if there is none.</summary>
    internal KeyRange? After(KeyRange other) =>
        other.End is { } end && Intersect(new KeyRange(end, null)) is { IsEmpty: false } rest ? rest : null;
}
