using System;
using System.Text;
using System.Text.Unicode;

namespace CoreEngine.Recipes.Storage;

/// <summary>An immutable key. Keys are ordered by their bytes, and <c>default</c> is the empty key.</summary>
public readonly struct StoreKey : IEquatable<StoreKey>, IComparable<StoreKey>
{
    private static readonly UTF8Encoding StrictUtf8 = new(false, throwOnInvalidBytes: true);

    private readonly byte[]? _bytes;

    /// <summary>Creates a key from a copy of the bytes.</summary>
    public StoreKey(ReadOnlySpan<byte> bytes) => _bytes = bytes.ToArray();

    /// <summary>Creates a key from the UTF-8 encoding of a text.</summary>
    /// <exception cref="ArgumentException">The text is null or has a lone surrogate.</exception>
    public StoreKey(string text) => _bytes = StrictUtf8.GetBytes(text);

    private StoreKey(StoreKey previous)
    {
        _bytes = new byte[previous.Length + 1];
        previous.Span.CopyTo(_bytes);
    }

    /// <summary>The key's bytes.</summary>
    public ReadOnlySpan<byte> Span => _bytes;

    /// <summary>The number of bytes.</summary>
    public int Length => Span.Length;

    /// <summary>Creates a key from the UTF-8 encoding of a text.</summary>
    public static implicit operator StoreKey(string text) => new(text);

    /// <summary>Whether the keys have the same bytes.</summary>
    public static bool operator ==(StoreKey left, StoreKey right) => left.Equals(right);

    /// <summary>Whether the keys differ.</summary>
    public static bool operator !=(StoreKey left, StoreKey right) => !left.Equals(right);

    /// <summary>Whether the left key sorts first.</summary>
    public static bool operator <(StoreKey left, StoreKey right) => left.CompareTo(right) < 0;

    /// <summary>Whether the left key sorts last.</summary>
    public static bool operator >(StoreKey left, StoreKey right) => left.CompareTo(right) > 0;

    /// <summary>Whether the left key sorts first or is equal.</summary>
    public static bool operator <=(StoreKey left, StoreKey right) => left.CompareTo(right) <= 0;

    /// <summary>Whether the left key sorts last or is equal.</summary>
    public static bool operator >=(StoreKey left, StoreKey right) => left.CompareTo(right) >= 0;

    /// <summary>Returns the next key in the order: this key followed by a zero byte.</summary>
    public StoreKey Successor() => new(previous: this);

    /// <inheritdoc/>
    public int CompareTo(StoreKey other) => Span.SequenceCompareTo(other.Span);

    /// <inheritdoc/>
    public bool Equals(StoreKey other) => Span.SequenceEqual(other.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is StoreKey other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        var hash = default(HashCode);
        hash.AddBytes(Span);
        return hash.ToHashCode();
    }

    /// <summary>Returns the key as text if it is valid UTF-8, and otherwise as <c>0x</c> and hex digits.</summary>
    public override string ToString() =>
        Utf8.IsValid(Span) ? StrictUtf8.GetString(Span) : "0x" + Convert.ToHexString(Span);
}
