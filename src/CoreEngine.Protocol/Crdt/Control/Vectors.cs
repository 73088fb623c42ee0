using System;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>Version vectors as arrays indexed by actor ID. Elements past the end count as 0.</summary>
internal static class Vectors
{
    internal static ulong At(ReadOnlySpan<ulong> vector, int actor) => actor < vector.Length ? vector[actor] : 0;

    internal static void Write(ByteBuffer target, ReadOnlySpan<ulong> vector)
    {
        target.Varint((ulong)vector.Length);
        foreach (ulong sequence in vector)
        {
            target.Varint(sequence);
        }
    }

    internal static VersionVector ToVersion(ReadOnlySpan<ulong> vector)
    {
        var version = new VersionVector();
        for (int actor = 0; actor < vector.Length; actor++)
        {
            version[actor] = vector[actor];
        }

        return version;
    }

    /// <summary>Whether no element of the other vector is greater.</summary>
    internal static bool Covers(ReadOnlySpan<ulong> vector, ReadOnlySpan<ulong> other)
    {
        for (int actor = 0; actor < other.Length; actor++)
        {
            if (At(vector, actor) < other[actor])
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The pointwise minimum, without trailing zeros.</summary>
    internal static ulong[] Minimum(ReadOnlySpan<ulong> vector, ReadOnlySpan<ulong> other)
    {
        int length = int.Min(vector.Length, other.Length);
        while (length > 0 && ulong.Min(vector[length - 1], other[length - 1]) == 0)
        {
            length--;
        }

        ulong[] minimum = length == 0 ? [] : new ulong[length];
        for (int actor = 0; actor < length; actor++)
        {
            minimum[actor] = ulong.Min(vector[actor], other[actor]);
        }

        return minimum;
    }
}
