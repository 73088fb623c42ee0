using System;

namespace CoreEngine.Cli.KeyValue;

/// <summary>Writes a command part by part, in the layout of <see cref="KeyValueCommand"/>.</summary>
/// <remarks>Does not count parts. The reader validates the arity.</remarks>
internal ref struct KeyValueCommandWriter
{
    private readonly Span<byte> _target;

    /// <param name="target">The buffer, which is filled from its start.</param>
    /// <param name="operation">What the command does.</param>
    internal KeyValueCommandWriter(Span<byte> target, KeyValueOperation operation)
    {
        _target = target;
        target[0] = (byte)operation;
        Written = 1;
    }

    /// <summary>Bytes written so far.</summary>
    internal int Written { get; private set; }

    /// <summary>Bytes that a part takes.</summary>
    internal static int SizeOf(int length) => length + (length < 1 << 7 ? 1 : length < 1 << 14 ? 2 : 3);

    /// <summary>Adds a part. False, with nothing written, when it does not fit.</summary>
    internal bool TryAdd(ReadOnlySpan<byte> part)
    {
        if (part.Length >= 1 << (7 * KeyValueParts.LengthBytesMax) || SizeOf(part.Length) > _target.Length - Written)
        {
            return false;
        }

        Written += WriteLength(_target[Written..], part.Length);
        part.CopyTo(_target[Written..]);
        Written += part.Length;
        return true;
    }

    /// <summary>Makes a part of the bytes that were built <see cref="KeyValueParts.LengthBytesMax"/> bytes into the
    /// buffer, and returns its size.</summary>
    internal static int Frame(Span<byte> room, int length)
    {
        room.Slice(KeyValueParts.LengthBytesMax, length).CopyTo(room[WriteLength(room, length)..]);
        return SizeOf(length);
    }

    private static int WriteLength(Span<byte> target, int length)
    {
        int written = 0;
        for (; length >= 0x80; length >>= 7)
        {
            target[written++] = (byte)(0x80 | (length & 0x7F));
        }

        target[written] = (byte)length;
        return written + 1;
    }
}
