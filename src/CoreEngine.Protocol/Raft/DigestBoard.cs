using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Protocol.Raft;

/// <summary>The state digests reported for one log index.</summary>
internal sealed class DigestPoint
{
    private readonly List<(uint Replica, ulong Digest)> _received = [];

    /// <summary>0 if unused.</summary>
    internal ulong Index { get; private set; }

    /// <summary>This replica's digest; null until it has applied the index.</summary>
    internal ulong? Own { get; set; }

    /// <summary>The finding last reported.</summary>
    internal DigestFinding Reported { get; set; }

    /// <summary>The other replicas' digests, one per replica.</summary>
    internal IReadOnlyList<(uint Replica, ulong Digest)> Received => _received;

    /// <summary>The replicas whose state is an unconfirmed copy. They would side with its source, right or wrong.
    /// </summary>
    internal HashSet<uint> Copies { get; } = [];

    internal void Begin(ulong index)
    {
        Index = index;
        Own = null;
        Reported = default;
        _received.Clear();
        Copies.Clear();
    }

    internal void Receive(uint replica, ulong digest)
    {
        for (int i = 0; i < _received.Count; i++)
        {
            if (_received[i].Replica == replica)
            {
                _received[i] = (replica, digest);
                return;
            }
        }

        if (_received.Count < Limits.ReplicasMax)
        {
            _received.Add((replica, digest));
        }
    }

    /// <summary>Compares the digests of the current voters with data. Removed members do not count.</summary>
    internal DigestFinding Compare(uint self, Configuration members)
    {
        DigestFinding all = Compare(self, members, countsCopies: true, out _);
        return all is { Differs: true, Verdict: DigestVerdict.Agreed or DigestVerdict.Minority }
            && Compare(self, members, countsCopies: false, out _).Verdict != all.Verdict
                ? new DigestFinding(DigestVerdict.Tie, true, 0)
                : all;
    }

    /// <summary>Whether all voters have this replica's state, or a majority has it without counting copies.</summary>
    internal bool ConfirmsCopy(uint self, Configuration members) =>
        (!Compare(self, members, countsCopies: true, out int silent).Differs && silent == 0)
        || Compare(self, members, countsCopies: false, out _).Verdict == DigestVerdict.Agreed;

    private DigestFinding Compare(uint self, Configuration members, bool countsCopies, out int silent)
    {
        Invariant.Holds(Own is not null);
        Span<ulong> digests = stackalloc ulong[Limits.ReplicasMax];
        int count = 0;
        int voters = 0;
        foreach (ConfigurationMember member in members.Members)
        {
            if (!member.MayLead)
            {
                continue;
            }

            voters++;
            if (TryFind(self, member.Replica, out ulong digest) && (countsCopies || !Copies.Contains(member.Replica)))
            {
                digests[count++] = digest;
            }
        }

        silent = voters - count;
        return DigestRule.Compare(Own.Value, digests[..count], voters);
    }

    private bool TryFind(uint self, uint replica, out ulong digest)
    {
        digest = Own!.Value;
        if (replica == self)
        {
            return true;
        }

        foreach ((uint from, ulong received) in _received)
        {
            if (from == replica)
            {
                digest = received;
                return true;
            }
        }

        return false;
    }
}

/// <summary>Keeps the last few comparison points, so that a slightly lagging replica is compared too.</summary>
/// <param name="every">The number of entries between two points; at least 1.</param>
internal sealed class DigestBoard(ulong every)
{
    private const int Points = 16;

    private readonly DigestPoint[] _points = new DigestPoint[Points];

    /// <summary>
    /// Gets or starts the point for an index. Null if the index is too old or not a comparison point.
    /// </summary>
    internal DigestPoint? Open(ulong index)
    {
        if (index % every != 0)
        {
            return null;
        }

        DigestPoint point = _points[index / every % Points] ??= new DigestPoint();
        if (point.Index < index)
        {
            point.Begin(index);
        }

        return point.Index == index ? point : null;
    }

    /// <summary>Discards all digests, after the state has been replaced.</summary>
    internal void Clear() => Array.Clear(_points);
}
