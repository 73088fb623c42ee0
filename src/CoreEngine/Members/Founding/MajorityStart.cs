using System;
using CoreEngine.Loop;
using CoreEngine.Members.Records;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Members.Founding;

/// <summary>Decides when a new group of a running cluster may form without the members that are down.</summary>
/// <remarks>
/// The other groups already name each member's directory. So the only risk is that the group has formed before, on
/// replicas that are down. These directories have all listed their groups (<see cref="GroupCensus"/>). One that has
/// formed since then is stored on a majority of them, so any other majority has a copy.
/// </remarks>
internal static class MajorityStart
{
    /// <summary>Sets the incarnation of each initial member that need not be waited for. One that runs is waited for,
    /// because it may have another release.</summary>
    internal static void FindAbsent(EngineLoop loop, Roster roster, uint group, Configuration plan, Span<ulong> absent)
    {
        if (!roster.Record.Current.KnowsIsNew(group, roster.Digest) || !IsSettled(loop, roster, plan))
        {
            return;
        }

        for (int i = 0; i < absent.Length; i++)
        {
            uint id = plan.Members[i].Replica;
            if (id != loop.Shard.Replica && loop.PeerMonitor?.ReachOf(id).IsUp == false)
            {
                absent[i] = loop.Peers.AcceptedIncarnation(id);
            }
        }
    }

    /// <summary>Whether the other groups have exactly the planned members, each with one directory.</summary>
    private static bool IsSettled(EngineLoop loop, Roster roster, Configuration plan)
    {
        bool isSettled = roster.Voters.Length == plan.Members.Length;
        foreach (ConfigurationMember row in roster.Rows)
        {
            ulong directory = row.Replica == loop.Shard.Replica
                ? loop.Shard.Log.Identity.Incarnation
                : loop.Peers.AcceptedIncarnation(row.Replica);
            isSettled &= plan.IndexOf(row.Replica) >= 0 && roster.Names(row, row.Replica, directory);
        }

        return isSettled;
    }
}
