using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>The signed fields of a proposal or vote. Timeouts, batches and reads sign the same layout.</summary>
/// <param name="View">The view of the proposal.</param>
/// <param name="Justify">The view of the quorum certificate (QC) that justifies it.</param>
/// <param name="Height">The height of the block.</param>
/// <param name="BlockId">The block that a quorum of these votes certifies.</param>
/// <param name="ParentId">The block that a quorum of these votes commits.</param>
internal readonly record struct Statement(View View, View Justify, ulong Height, Digest BlockId, Digest ParentId)
{
    internal const int Bytes = 104;

    internal static Statement ForTimeout(ulong term, View highQC) => new(new(term, 0), highQC, 0, default, default);

    internal static Statement ForBatch(ulong sequence, in Digest body) =>
        new(default, default, sequence, body, default);

    internal static Statement ForRead(ulong number, in Digest nonce) => new(new(0, number), default, 0, nonce, default);

    /// <summary>Consumes a statement. Rejects counters so large that arithmetic on them could overflow.</summary>
    internal static bool TryRead(scoped ref ReadOnlySpan<byte> source, out Statement statement)
    {
        statement = default;
        if (source.Length < Bytes)
        {
            return false;
        }

        statement = new Statement(
            View.Read(source),
            View.Read(source[16..]),
            BinaryPrimitives.ReadUInt64LittleEndian(source[32..]),
            Digest.Read(source[40..]),
            Digest.Read(source[72..]));
        source = source[Bytes..];
        return (statement.View.Term | statement.View.Round | statement.Height) <= long.MaxValue;
    }

    internal void Write(Span<byte> target)
    {
        View.Write(target);
        Justify.Write(target[16..]);
        BinaryPrimitives.WriteUInt64LittleEndian(target[32..], Height);
        BlockId.Write(target[40..]);
        ParentId.Write(target[72..]);
    }
}
