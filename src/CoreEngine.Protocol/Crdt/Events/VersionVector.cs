using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>For each actor, the sequence up to which all its events are known (Parker and others 1983).</summary>
/// <remarks>A dense array by actor ID that grows to the highest actor seen. Not thread-safe.</remarks>
internal sealed class VersionVector : IEquatable<VersionVector>
{
    private ulong[] _sequences = [];

    internal VersionVector()
    {
    }

    internal VersionVector(VersionVector other) => CopyFrom(other);

    /// <summary>One more than the highest actor that may have a sequence.</summary>
    internal int Length { get; private set; }

    /// <summary>The sequence of an actor; 0 if none of its events is known.</summary>
    internal ulong this[int actor]
    {
        get => actor < Length ? _sequences[actor] : 0;
        set
        {
            Grow(actor + 1);
            _sequences[actor] = value;
        }
    }

    internal ReadOnlySpan<ulong> Sequences => _sequences.AsSpan(0, Length);

    internal bool Covers(ulong dot)
    {
        int actor = (int)(dot >> Dot.SequenceBits);
        return actor < Length && (dot & Dot.SequenceMax) <= _sequences[actor];
    }

    /// <summary>Whether no sequence of the other vector is greater than this one's.</summary>
    internal bool Includes(VersionVector other)
    {
        for (int actor = 0; actor < other.Length; actor++)
        {
            if (other._sequences[actor] > this[actor])
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Takes the pointwise maximum.</summary>
    internal void Join(VersionVector other)
    {
        Grow(other.Length);
        ReadOnlySpan<ulong> theirs = other.Sequences;
        Span<ulong> ours = _sequences.AsSpan(0, theirs.Length);
        for (int actor = 0; actor < theirs.Length; actor++)
        {
            ours[actor] = ulong.Max(ours[actor], theirs[actor]);
        }
    }

    /// <summary>Takes the pointwise minimum.</summary>
    internal void Meet(VersionVector other)
    {
        for (int actor = 0; actor < Length; actor++)
        {
            _sequences[actor] = ulong.Min(_sequences[actor], other[actor]);
        }
    }

    internal void CopyFrom(VersionVector other)
    {
        Grow(other.Length);
        other.Sequences.CopyTo(_sequences);
        _sequences.AsSpan(other.Length, Length - other.Length).Clear();
        Length = other.Length;
    }

    internal void Clear()
    {
        _sequences.AsSpan(0, Length).Clear();
        Length = 0;
    }

    /// <summary>Writes <c>varint count</c>, then for each known actor <c>varint gap to the actor before | varint
    /// sequence</c>: equal vectors are equal bytes.</summary>
    internal void Write(ByteBuffer target)
    {
        int count = 0;
        foreach (ulong sequence in Sequences)
        {
            count += sequence > 0 ? 1 : 0;
        }

        target.Varint((ulong)count);
        int next = 0;
        for (int actor = 0; actor < Length; actor++)
        {
            if (_sequences[actor] > 0)
            {
                target.Varint((ulong)(actor - next));
                target.Varint(_sequences[actor]);
                next = actor + 1;
            }
        }
    }

    /// <summary>Reads what <see cref="Write"/> wrote.</summary>
    /// <returns>False if the bytes are malformed; the vector must then be discarded.</returns>
    internal bool TryRead(scoped ref ByteReader source)
    {
        // The first pass finds the length, so that the array grows once, and only for valid bytes.
        ByteReader ahead = source;
        Clear();
        return TryRead(ref ahead, stores: false) && TryRead(ref source, stores: true);
    }

    private bool TryRead(scoped ref ByteReader source, bool stores)
    {
        if (!source.TryCount(CrdtLimits.ActorsMax + 1, 2, out int count))
        {
            return false;
        }

        ulong next = 0;
        for (int i = 0; i < count; i++)
        {
            if (!source.TryVarint(out ulong gap) || gap > CrdtLimits.ActorsMax
                || !source.TryVarint(out ulong sequence) || sequence is 0 or > Dot.SequenceMax)
            {
                return false;
            }

            next += gap;
            if (next > CrdtLimits.ActorsMax)
            {
                return false;
            }

            if (stores)
            {
                _sequences[next] = sequence;
            }

            next++;
        }

        Grow((int)next);
        return true;
    }

    /// <inheritdoc/>
    public bool Equals(VersionVector? other) => other is not null && Includes(other) && other.Includes(this);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as VersionVector);

    /// <inheritdoc/>
    public override int GetHashCode() => throw new NotSupportedException("a vector changes: it is no key");

    /// <summary>Such as <c>{1:17, 2:4}</c>.</summary>
    public override string ToString()
    {
        var text = new System.Text.StringBuilder("{");
        for (int actor = 0; actor < Length; actor++)
        {
            if (_sequences[actor] > 0)
            {
                _ = text.Append(text.Length > 1 ? ", " : "").Append(
                    System.Globalization.CultureInfo.InvariantCulture, $"{actor}:{_sequences[actor]}");
            }
        }

        return text.Append('}').ToString();
    }

    private void Grow(int length)
    {
        Invariant.Holds(length <= CrdtLimits.ActorsMax + 1);
        if (length > _sequences.Length)
        {
            Array.Resize(ref _sequences, int.Max(length, int.Min(2 * _sequences.Length, CrdtLimits.ActorsMax + 1)));
        }

        Length = int.Max(Length, length);
    }
}
