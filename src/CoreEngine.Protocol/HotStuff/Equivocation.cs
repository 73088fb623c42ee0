using System;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>A pair of statements that no honest replica signs.</summary>
internal enum EvidenceKind : byte
{
    None,

    /// <summary>A proposal, and a different proposal or vote in the same view.</summary>
    DoubleProposal,

    /// <summary>Two different votes in one view.</summary>
    DoubleVote,

    /// <summary>Two different timeouts for one term.</summary>
    DoubleTimeout,

    /// <summary>A vote, and a timeout for that term or a later one that hides the vote's QC.</summary>
    Amnesia,

    /// <summary>Two different batches with one sequence.</summary>
    DoubleBatch,
}

/// <summary>Evidence that anyone with the epoch's public keys can check.</summary>
/// <remarks>Layout: <c>u8 member index | u8 first domain | u8 second domain | two signed statements</c>.</remarks>
internal static class Equivocation
{
    internal const int Bytes = 3 + (2 * SignedStatement.Bytes);

    internal static bool Verify(
        ReadOnlySpan<byte> evidence, Committee committee, out uint replica, out EvidenceKind kind)
    {
        (replica, kind) = (0, EvidenceKind.None);
        if (evidence.Length != Bytes || evidence[0] >= committee.Count)
        {
            return false;
        }

        ReadOnlySpan<byte> rest = evidence[3..];
        if (!SignedStatement.TryRead(ref rest, out SignedStatement first)
            || !SignedStatement.TryRead(ref rest, out SignedStatement second))
        {
            return false;
        }

        var firstDomain = (SignatureDomain)evidence[1];
        var secondDomain = (SignatureDomain)evidence[2];
        EvidenceKind found = Classify(firstDomain, first.Statement, secondDomain, second.Statement);
        if (found == EvidenceKind.None
            || !committee.Verify(evidence[0], firstDomain, first)
            || !committee.Verify(evidence[0], secondDomain, second))
        {
            return false;
        }

        (replica, kind) = (committee.Ring[evidence[0]].Replica, found);
        return true;
    }

    /// <summary>Compares two statements of one member, given in the order of their domains.</summary>
    internal static EvidenceKind Classify(
        SignatureDomain firstDomain, in Statement first, SignatureDomain secondDomain, in Statement second)
    {
        if (firstDomain == SignatureDomain.Vote && secondDomain == SignatureDomain.Timeout)
        {
            bool hides = second.View.Term >= first.View.Term && second.Justify < first.Justify;
            return hides ? EvidenceKind.Amnesia : EvidenceKind.None;
        }

        bool isSameSlot = firstDomain == SignatureDomain.Batch
            ? first.Height == second.Height
            : first.View == second.View;
        return isSameSlot && first != second ? KindOf(firstDomain, secondDomain) : EvidenceKind.None;
    }

    private static EvidenceKind KindOf(SignatureDomain first, SignatureDomain second) => (first, second) switch
    {
        (SignatureDomain.Proposal, SignatureDomain.Proposal or SignatureDomain.Vote) => EvidenceKind.DoubleProposal,
        (SignatureDomain.Vote, SignatureDomain.Vote) => EvidenceKind.DoubleVote,
        (SignatureDomain.Timeout, SignatureDomain.Timeout) => EvidenceKind.DoubleTimeout,
        (SignatureDomain.Batch, SignatureDomain.Batch) => EvidenceKind.DoubleBatch,
        _ => EvidenceKind.None,
    };
}
