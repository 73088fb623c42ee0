using System;
using System.Buffers.Binary;
using System.Numerics;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>A reusable byte string that keeps its largest capacity. Its users bound the length.</summary>
internal sealed class ByteList
{
    private byte[] _bytes = [];

    internal int Length { get; private set; }

    internal Span<byte> Span => _bytes.AsSpan(0, Length);

    internal ByteList Clear()
    {
        Length = 0;
        return this;
    }

    internal void Append(ReadOnlySpan<byte> bytes) => bytes.CopyTo(Extend(bytes.Length));

    internal void Append(ulong value) => BinaryPrimitives.WriteUInt64LittleEndian(Extend(sizeof(ulong)), value);

    /// <summary>Appends space that the caller must fill.</summary>
    internal Span<byte> Extend(int count)
    {
        Length += count;
        if (Length > _bytes.Length)
        {
            Array.Resize(ref _bytes, (int)BitOperations.RoundUpToPowerOf2((uint)Length));
        }

        return _bytes.AsSpan(Length - count, count);
    }

    /// <summary>Inserts space that the caller must fill.</summary>
    internal Span<byte> Insert(int offset, int count)
    {
        _ = Extend(count);
        Span[offset..^count].CopyTo(Span[(offset + count)..]);
        return Span.Slice(offset, count);
    }

    internal void RemoveFirst(int count)
    {
        Span[count..].CopyTo(_bytes);
        Length -= count;
    }
}
