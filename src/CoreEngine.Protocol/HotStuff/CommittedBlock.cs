using System;
using System.Buffers.Binary;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>A batch's origin replica, its sequence and the position of its body in the encoded block.</summary>
internal readonly record struct BatchRange(uint Origin, ulong Sequence, int Offset, int Length);

/// <summary>A block as it is delivered to the host.</summary>
internal readonly ref struct CommittedBlock(
    Block block, ReadOnlySpan<byte> proof, ReadOnlySpan<byte> state, ReadOnlySpan<BatchRange> batches)
{
    private readonly Block _block = block;

    /// <summary>The head followed by the batch bodies. Identical on all replicas.</summary>
    internal ReadOnlySpan<byte> Encoded => _block.Encoded;

    /// <summary>A QC that names this block as its parent. It can differ between replicas.</summary>
    internal ReadOnlySpan<byte> Proof { get; } = proof;

    /// <summary>What a new core needs to continue after this block. Identical on all replicas.</summary>
    internal ReadOnlySpan<byte> State { get; } = state;

    /// <summary>The batches in execution order. None was delivered before.</summary>
    internal ReadOnlySpan<BatchRange> Batches { get; } = batches;

    /// <summary>The bitmap of the members that signed <see cref="Proof"/>.</summary>
    internal ulong Signers => BinaryPrimitives.ReadUInt64LittleEndian(Proof[Statement.Bytes..]);

    internal int HeadBytes => _block.HeadBytes;

    internal ulong Height => _block.Height;

    internal ulong Term => _block.Term;

    internal long TimestampNs => _block.TimestampNs;
}
