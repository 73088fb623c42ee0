using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Protocol.Raft;

/// <summary>Orders a leader's possible successors by where they are.</summary>
internal static class LeaderRank
{
    /// <summary>The preference of a zone that is not listed.</summary>
    internal const int Unlisted = int.MaxValue;

    /// <summary>Smaller differences between round trips may be only load.</summary>
    private const long NoiseNs = 10_000_000;

    /// <summary>The part of a zone before its slash; empty for null.</summary>
    internal static ReadOnlySpan<char> RegionOf(string? zone) =>
        zone.AsSpan().IndexOf('/') is >= 0 and var slash ? zone.AsSpan(0, slash) : zone;

    /// <param name="area">A zone or a region.</param>
    internal static bool IsIn(string? zone, ReadOnlySpan<char> area) =>
        zone is not null && (area.SequenceEqual(zone) || area.SequenceEqual(RegionOf(zone)));

    /// <summary>The position of the member's zone or region among the preferred ones.</summary>
    internal static int PreferenceOf(RaftState state, int member)
    {
        IReadOnlyList<string> preferred = state.Options.PreferredZones;
        for (int i = 0; i < preferred.Count; i++)
        {
            if (IsIn(state.Configuration.Members[member].Zone, preferred[i]))
            {
                return i;
            }
        }

        return Unlisted;
    }

    /// <summary>Negative if the first member is better placed to lead, and 0 if neither is.</summary>
    internal static int Compare(RaftState state, int one, int other)
    {
        int order = KeyOf(state, one).CompareTo(KeyOf(state, other));
        (long oneNs, long otherNs) = (state.Peers[one].RoundTripNs, state.Peers[other].RoundTripNs);
        long nearNs = long.Min(oneNs, otherNs);
        bool areApart = nearNs > 0 && long.Max(oneNs, otherNs) > nearNs + (nearNs / 2) + NoiseNs;
        return order == 0 && areApart ? oneNs.CompareTo(otherNs) : order;
    }

    /// <summary>Whether the member's fsync is at least half as slow as would make it yield; see
    /// <see cref="SlowFlush"/>.</summary>
    internal static bool HasSlowDisk(RaftState state, int member)
    {
        long micros = state.Peers[member].FlushMicros;
        for (int i = 0; i < state.Peers.Length && 2000 * micros >= state.Options.HeartbeatNs / 5; i++)
        {
            long other = i == state.Self ? state.Flush.MedianMicros : state.Peers[i].FlushMicros;
            if (other * state.Options.SlowFlushFactor is > 0 and var bound && 2 * micros >= bound)
            {
                return true;
            }
        }

        return false;
    }

    // A group that has just woken counts every member as in contact, so the node's silence comes first.
    private static (bool, bool, int, int, int) KeyOf(RaftState state, int member)
    {
        ConfigurationMember row = state.Configuration.Members[member];
        string? own = state.Configuration.Find(state.Options.Replica)?.Zone;
        int distance = IsIn(row.Zone, own) ? 0 : IsIn(row.Zone, RegionOf(own)) ? 1 : 2;
        Progress peer = state.Peers[member];
        bool isSuspect = peer.HasStalled || peer.HasFailedTrial;
        return (peer.IsNodeSilent, isSuspect, PreferenceOf(state, member), -row.Priority, distance);
    }
}
