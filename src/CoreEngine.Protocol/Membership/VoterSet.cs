using System;
using System.Collections.Generic;
using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Membership;

/// <summary>The weighted voters of one half of a configuration. Immutable.</summary>
/// <remarks>Masks and arrays use the member indexes of the whole configuration. In a grid, each zone casts one
/// vote, which takes a majority of the weight within it. Two sets that share a zone's vote therefore share a member.
/// </remarks>
internal sealed class VoterSet
{
    private readonly uint[] _weights;
    private readonly bool _isUniform;

    /// <summary>Each zone's voters, and the weight of a majority of them; null unless this is a grid.</summary>
    private readonly (ulong Voters, ulong Majority)[]? _zones;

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

    /// <summary>Creates a grid.</summary>
    /// <param name="weights">0 for a member that does not vote in this half.</param>
    /// <param name="zones">By member index.</param>
    /// <param name="failures">The number of zones that may fail.</param>
    internal VoterSet(ReadOnlySpan<uint> weights, string?[] zones, int failures)
        : this(weights)
    {
        List<(ulong, ulong)> found = [];
        for (ulong rest = Voters; rest != 0;)
        {
            string? zone = zones[BitOperations.TrailingZeroCount(rest)];
            ulong inside = 0;
            for (int i = 0; i < zones.Length; i++)
            {
                inside |= zones[i] == zone ? Voters & (1UL << i) : 0;
            }

            found.Add((inside, (SumOf(inside) / 2) + 1));
            rest &= ~inside;
        }

        _zones = [.. found];
        Total = (ulong)_zones.Length;
        CommitSize = (ulong)failures + 1;

        // Elections must also intersect while a grid lacks a zone, because its only voter is being replaced.
        ElectionSize = (ulong)int.Max(_zones.Length - failures, (_zones.Length / 2) + 1);
    }

    /// <summary>The mask of members that vote in this half.</summary>
    internal ulong Voters { get; }

    /// <summary>The sum of all weights, or a grid's number of zones.</summary>
    internal ulong Total { get; }

    /// <summary>The weight needed to elect a leader. Exceeds <see cref="Total"/> if there are no voters.</summary>
    internal ulong ElectionSize { get; }

    /// <summary>The weight needed to commit an entry or confirm a read.</summary>
    internal ulong CommitSize { get; }

    /// <summary>The members' total weight, or the number of a grid's zones in which they are a majority.</summary>
    internal ulong WeightOf(ulong bitmap)
    {
        if (_zones is null)
        {
            return SumOf(bitmap);
        }

        ulong zones = 0;
        foreach ((ulong voters, ulong majority) in _zones)
        {
            zones += SumOf(bitmap & voters) >= majority ? 1UL : 0;
        }

        return zones;
    }

    /// <summary>The highest value that a commit quorum has reached. Values missing at the end count as zero.</summary>
    internal ulong Reached(ReadOnlySpan<ulong> values)
    {
        Invariant.Holds(values.Length <= _weights.Length);

        // Quadratic, but there are usually only three or five voters.
        ulong best = 0;
        for (int i = 0; i < values.Length; i++)
        {
            if (_weights[i] > 0 && values[i] > best && WeightOf(AtLeast(values, values[i])) >= CommitSize)
            {
                best = values[i];
            }
        }

        return best;
    }

    /// <summary>How many of the running members can fail in the worst case while the rest still commit and elect; -1
    /// if they cannot now. Allocates.</summary>
    internal int ToleranceOf(ulong running)
    {
        ulong quorum = ulong.Max(ElectionSize, CommitSize);
        if (_zones is null)
        {
            return FailuresToBreak(running, quorum) - 1;
        }

        // The weakest zones fail first, until fewer than a quorum remain.
        int[] zones = Array.ConvertAll(_zones, zone => FailuresToBreak(running & zone.Voters, zone.Majority));
        Array.Sort(zones);
        int failures = 0;
        for (int i = 0; i <= zones.Length - (int)quorum; i++)
        {
            failures += zones[i];
        }

        return failures - 1;
    }

    private static ulong AtLeast(ReadOnlySpan<ulong> values, ulong least)
    {
        ulong members = 0;
        for (int i = 0; i < values.Length; i++)
        {
            members |= values[i] >= least ? 1UL << i : 0;
        }

        return members;
    }

    private ulong SumOf(ulong bitmap)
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

    /// <summary>In the worst case the heaviest voters fail first.</summary>
    private int FailuresToBreak(ulong running, ulong quorum)
    {
        uint[] weights = new uint[_weights.Length];
        for (int i = 0; i < weights.Length; i++)
        {
            weights[i] = ((running >> i) & 1) != 0 ? _weights[i] : 0;
        }

        Array.Sort(weights);
        int failures = 0;
        for (ulong left = SumOf(running); left >= quorum; left -= weights[^failures])
        {
            failures++;
        }

        return failures;
    }
}
