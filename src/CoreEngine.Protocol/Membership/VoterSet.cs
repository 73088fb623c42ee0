using System;
using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Membership;

/// <summary>The weighted voters of one half of a configuration. Immutable.</summary>
/// <remarks>Masks and arrays use the member indexes of the whole configuration.</remarks>
internal sealed class VoterSet
{
    private readonly uint[] _weights;
    private readonly bool _isUniform;

    /// <param name="weights">0 for a member that does not vote in this half.</param>
    /// <param name="electionSize">0 for a majority.</param>
    /// <param name="commitSize">0 for a majority.</param>
    internal VoterSet(ReadOnlySpan<uint> weights, uint electionSize = 0, uint commitSize = 0)
    {
        Invariant.Holds(weights.Length <= Limits.ReplicasMax);
        _weights = weights.ToArray();
        _isUniform = true;
        for (int i = 0; i < weights.Length; i++)
        {
            Voters |= weights[i] > 0 ? 1UL << i : 0;
            Total += weights[i];
            _isUniform &= weights[i] <= 1;
        }

        ElectionSize = electionSize != 0 ? electionSize : (Total / 2) + 1;
        CommitSize = commitSize != 0 ? commitSize : (Total / 2) + 1;
    }

    /// <summary>The mask of members that vote in this half.</summary>
    internal ulong Voters { get; }

    /// <summary>Sum of all weights.</summary>
    internal ulong Total { get; }

    /// <summary>The weight needed to elect a leader. Exceeds <see cref="Total"/> if there are no voters.</summary>
    internal ulong ElectionSize { get; }

    /// <summary>The weight needed to commit an entry or confirm a read.</summary>
    internal ulong CommitSize { get; }

    internal ulong WeightOf(ulong bitmap)
    {
        bitmap &= Voters;
        if (_isUniform)
        {
            return (ulong)BitOperations.PopCount(bitmap);
        }

        ulong weight = 0;
        for (; bitmap != 0; bitmap &= bitmap - 1)
        {
            weight += _weights[BitOperations.TrailingZeroCount(bitmap)];
        }

        return weight;
    }

    /// <summary>The highest value that a commit quorum has reached. Values missing at the end count as zero.</summary>
    internal ulong Reached(ReadOnlySpan<ulong> values)
    {
        Invariant.Holds(values.Length <= _weights.Length);

        // Quadratic, but there are usually only three or five voters.
        ulong best = 0;
        for (int i = 0; i < values.Length; i++)
        {
            if (_weights[i] > 0 && values[i] > best && WeightAbove(values, values[i]) >= CommitSize)
            {
                best = values[i];
            }
        }

        return best;
    }

    private ulong WeightAbove(ReadOnlySpan<ulong> values, ulong least)
    {
        ulong weight = 0;
        for (int i = 0; i < values.Length; i++)
        {
            weight += values[i] >= least ? _weights[i] : 0;
        }

        return weight;
    }
}
