using System;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Peers;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Raft;

/// <summary>Fills in the parts of a membership change that its caller may omit.</summary>
internal static class MemberDefaults
{
    /// <summary>Adds new members' incarnations, and addresses that only the engine's options have.</summary>
    internal static MemberChange Complete(PeerIncarnations peers, GroupContext group, MemberChange change)
    {
        if (change.IsLeave)
        {
            return change;
        }

        Configuration current = group.Suffix.Configurations.Latest;
        List<ConfigurationMember> rows = [.. AddIncarnations(peers, group, change).Set];
        foreach (ConfigurationMember member in current.Members)
        {
            bool isTouched = Array.IndexOf(change.Remove, member.Replica) >= 0
                || rows.Exists(row => row.Replica == member.Replica);
            if (!isTouched && MemberAddress.Parse(member.Address) is null
                && group.Shard.AddressOf(member.Replica) is { } address && !MemberAddress.IsWildcard(address))
            {
                rows.Add(member with { Address = $"{address}" });
            }
        }

        return change with { Set = [.. rows] };
    }

    /// <summary>Adds new members' incarnations as seen here, since the leader may not know them.</summary>
    internal static MemberChange AddIncarnations(PeerIncarnations peers, GroupContext group, MemberChange change)
    {
        Configuration current = group.Suffix.Configurations.Latest;
        List<ConfigurationMember> rows = [];
        foreach (ConfigurationMember wanted in change.Set)
        {
            bool isNew = current.Find(wanted.Replica) is null;
            ulong incarnation = wanted.Incarnation != 0 || !isNew ? wanted.Incarnation : peers.LastSeen(wanted.Replica);
            rows.Add(wanted with { Incarnation = incarnation });
        }

        return change with { Set = [.. rows] };
    }
}
