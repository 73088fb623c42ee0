using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>
/// Reads the fields of control commands, updates and snapshots. After the first malformed field, <see cref="IsValid"/>
/// is false and every read returns 0 or nothing.
/// </summary>
internal ref struct ControlReader(ReadOnlySpan<byte> source)
{
    private ByteReader _reader = new(source);

    internal bool IsValid { get; private set; } = true;

    /// <summary>Whether all bytes were read without an error.</summary>
    internal readonly bool IsComplete => IsValid && _reader.IsAtEnd;

    /// <summary>Marks the input as malformed.</summary>
    internal void Fail() => IsValid = false;

    internal ulong Next(ulong max = ulong.MaxValue)
    {
        ulong value = 0;
        IsValid = IsValid && _reader.TryVarint(out value) && value <= max;
        return IsValid ? value : 0;
    }

    internal uint NextId() => (uint)Next(uint.MaxValue);

    internal ReadOnlySpan<byte> NextBytes(int max)
    {
        ReadOnlySpan<byte> bytes = default;
        IsValid = IsValid && _reader.TryBytes(max, out bytes);
        return IsValid ? bytes : default;
    }

    internal ActorBoots NextBoots()
    {
        var boots = new ActorBoots();
        IsValid = IsValid && boots.TryRead(ref _reader);
        return boots;
    }

    /// <summary>Reads sequences by actor. Rejects a trailing zero, so that the encoding is canonical.</summary>
    internal ulong[] NextVector(int lengthMax)
    {
        int length = 0;
        IsValid = IsValid && _reader.TryCount(lengthMax, 1, out length);
        ulong[] vector = IsValid && length > 0 ? new ulong[length] : [];
        for (int i = 0; i < vector.Length; i++)
        {
            vector[i] = Next(Dot.SequenceMax);
        }

        IsValid &= vector.Length == 0 || vector[^1] != 0;
        return IsValid ? vector : [];
    }
}
