using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>The result of comparing this replica's state digest with the others at one index.</summary>
internal enum DigestVerdict : byte
{
    /// <summary>Too few voters have reported.</summary>
    Open,

    /// <summary>Most voters hold the same state.</summary>
    Agreed,

    /// <summary>Most voters hold another state: this replica must stop.</summary>
    Minority,

    /// <summary>No digest has or can still reach a majority, so the correct state is unknown.</summary>
    Tie,
}

/// <summary>A verdict and its evidence.</summary>
/// <param name="Differs">Whether two different digests are known.</param>
/// <param name="Majority">The majority's digest, if there is one.</param>
internal readonly record struct DigestFinding(DigestVerdict Verdict, bool Differs, ulong Majority);

/// <summary>Detects diverged state machines by a majority of the voters that hold data (Raft S59).</summary>
/// <remarks>
/// A deterministic state machine has the same digest at the same index, so any difference proves a fault and the
/// majority shows where. Each replica decides only about itself; none stops another.
/// </remarks>
internal static class DigestRule
{
    /// <summary>Compares this replica's digest with the voters' at one index.</summary>
    /// <param name="digests">One digest per voter that has reported, including this replica if it votes.</param>
    /// <param name="voters">The number of voters that hold data.</param>
    internal static DigestFinding Compare(ulong own, ReadOnlySpan<ulong> digests, int voters)
    {
        Invariant.Holds(digests.Length <= voters);
        int best = 0;
        ulong majority = own;
        bool differs = false;
        foreach (ulong digest in digests)
        {
            int count = digests.Count(digest);
            differs |= digest != own;
            if (count > best)
            {
                (best, majority) = (count, digest);
            }
        }

        if (2 * best > voters)
        {
            return new DigestFinding(
                majority == own ? DigestVerdict.Agreed : DigestVerdict.Minority, differs, majority);
        }

        int silent = voters - digests.Length;
        bool isTie = differs && 2 * (best + silent) <= voters;
        return new DigestFinding(isTie ? DigestVerdict.Tie : DigestVerdict.Open, differs, 0);
    }
}
