using System;
using System.Buffers.Binary;
using CoreEngine.Model.Certificates;

namespace CoreEngine.Recovery;

/// <summary>What was committed, and where the log ended, when a group stopped cleanly.</summary>
/// <remarks>It extends the body of the last hard state. Releases up to 0.3.0 ignore the extra bytes.</remarks>
/// <param name="RanIndex">The state machine had run every command up to this index, and skipped none.</param>
internal sealed record CleanStop(CommitCertificate Proof, ulong LastIndex, ulong LastTerm, ulong RanIndex)
{
    internal const int Bytes = 9 * sizeof(ulong);

    internal static CleanStop Read(uint group, ReadOnlySpan<byte> source)
    {
        Span<ulong> words = stackalloc ulong[Bytes / sizeof(ulong)];
        for (int i = 0; i < words.Length; i++)
        {
            words[i] = BinaryPrimitives.ReadUInt64LittleEndian(source[(i * sizeof(ulong))..]);
        }

        CommitCertificate proof = new(words[0], group, words[1], words[2], words[3], words[4], words[5]);
        return new(proof, words[6], words[7], words[8]);
    }

    /// <summary>The stored certificate if the log is intact and has not changed since; otherwise default.</summary>
    internal static CommitCertificate ProofOf(RecoveredGroup group, ulong contract) =>
        group is { Stop: { } stop, IsCorrupt: false, Suffix: var log }
        && (stop.LastIndex, stop.LastTerm, stop.Proof.Contract) == (log.LastIndex, log.LastTerm, contract)
        && stop.Proof.Index <= log.LastIndex
            ? stop.Proof
            : default;

    internal void Write(Span<byte> target)
    {
        ReadOnlySpan<ulong> words =
        [
            Proof.Contract, Proof.ConfigEpoch, Proof.Term, Proof.Index, Proof.Voters, Proof.Stamp, LastIndex, LastTerm,
            RanIndex,
        ];
        for (int i = 0; i < words.Length; i++)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(target[(i * sizeof(ulong))..], words[i]);
        }
    }
}
