using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>The replicated protocol state after a block.</summary>
/// <remarks>Layout: <c>u64 height | i64 timestamp | block ID | u64 last batch sequence per member</c>.</remarks>
internal sealed class ChainState(int members)
{
    private const int HeaderBytes = 48;

    private readonly ulong[] _sequences = new ulong[members];

    internal ulong Height { get; private set; }

    internal long TimestampNs { get; private set; }

    internal Digest Id { get; private set; }

    internal Span<ulong> Sequences => _sequences;

    internal void CopyFrom(ChainState other)
    {
        (Height, TimestampNs, Id) = (other.Height, other.TimestampNs, other.Id);
        other.Sequences.CopyTo(_sequences);
    }

    internal bool IsParentOf(Block block) => block.Height == Height + 1 && block.ParentId == Id;

    internal void Advance(in Digest id, Block block)
    {
        Invariant.Holds(IsParentOf(block));
        (Height, TimestampNs, Id) = (block.Height, block.TimestampNs, id);
        block.Advance(_sequences);
    }

    /// <summary>Changes nothing if the state is malformed, or its height or timestamp is out of range.</summary>
    internal bool TryRead(ReadOnlySpan<byte> source)
    {
        if (source.Length != HeaderBytes + (_sequences.Length * sizeof(ulong))
            || BinaryPrimitives.ReadUInt64LittleEndian(source) > long.MaxValue
            || BinaryPrimitives.ReadInt64LittleEndian(source[8..]) < 0)
        {
            return false;
        }

        Height = BinaryPrimitives.ReadUInt64LittleEndian(source);
        TimestampNs = BinaryPrimitives.ReadInt64LittleEndian(source[8..]);
        Id = Digest.Read(source[16..]);
        for (int i = 0; i < _sequences.Length; i++)
        {
            _sequences[i] = BinaryPrimitives.ReadUInt64LittleEndian(source[(HeaderBytes + (i * sizeof(ulong)))..]);
        }

        return true;
    }

    internal void WriteTo(ByteList target)
    {
        target.Append(Height);
        target.Append((ulong)TimestampNs);
        Id.Write(target.Extend(Digest.Bytes));
        foreach (ulong sequence in _sequences)
        {
            target.Append(sequence);
        }
    }
}
