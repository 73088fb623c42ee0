using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Membership;

/// <summary>Two quorums with no common member, as masks by member index.</summary>
internal readonly record struct DisjointQuorums(ulong First, ulong Second);

/// <summary>
/// Checks exhaustively that quorums intersect. Election quorums must intersect each other and all commit quorums;
/// commit quorums need not intersect each other (Flexible Paxos, section 4).
/// </summary>
internal static class QuorumCheck
{
    /// <summary>
    /// Up to this many voters, all subsets (about a million) are tried. Beyond it, only weights count.
    /// </summary>
    internal const int VotersTriedMax = 20;

    /// <summary>Returns false, with a counterexample, if the required quorums do not intersect.</summary>
    internal static bool Intersect(VoterSet set, out DisjointQuorums witness) =>
        Intersect(set, set.ElectionSize, set, set.ElectionSize, out witness)
        && Intersect(set, set.ElectionSize, set, set.CommitSize, out witness);

    /// <summary>
    /// Whether the quorums of two configurations intersect, so that replicas may use either during a change and no
    /// joint configuration is needed (Raft thesis, 4.1).
    /// </summary>
    internal static bool IntersectAcross(VoterSet before, VoterSet after) =>
        Intersect(before, before.ElectionSize, after, after.ElectionSize, out _)
        && Intersect(before, before.ElectionSize, after, after.CommitSize, out _)
        && Intersect(before, before.CommitSize, after, after.ElectionSize, out _);

    private static bool Intersect(
        VoterSet left, ulong leftSize, VoterSet right, ulong rightSize, out DisjointQuorums witness)
    {
        witness = default;
        ulong voters = left.Voters | right.Voters;
        if (BitOperations.PopCount(voters) > VotersTriedMax)
        {
            return IsProvenByWeight(left, leftSize, right, rightSize, out witness);
        }

        // Enumerate every subset of the voters, and give all the rest to the other quorum.
        for (ulong chosen = voters; ; chosen = (chosen - 1) & voters)
        {
            ulong rest = voters & ~chosen;
            if (left.WeightOf(chosen) >= leftSize && right.WeightOf(rest) >= rightSize)
            {
                witness = new DisjointQuorums(chosen, rest);
                return false;
            }

            if (chosen == 0)
            {
                return true;
            }
        }
    }

    /// <summary>
    /// Two quorums of one voter set intersect if their sizes exceed its total weight. Anything else is refused, and the
    /// reported sets are just the first voters and the rest.
    /// </summary>
    private static bool IsProvenByWeight(
        VoterSet left, ulong leftSize, VoterSet right, ulong rightSize, out DisjointQuorums witness)
    {
        witness = default;
        if (ReferenceEquals(left, right) && leftSize + rightSize > left.Total)
        {
            return true;
        }

        ulong voters = left.Voters | right.Voters;
        ulong chosen = 0;
        for (int i = 0; i < Limits.ReplicasMax && left.WeightOf(chosen) < leftSize; i++)
        {
            chosen |= voters & (1UL << i);
        }

        witness = new DisjointQuorums(chosen, voters & ~chosen);
        return false;
    }
}
