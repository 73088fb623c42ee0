using System;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Context;

/// <summary>The timeout of a leadership transfer that the engine requests on a caller's behalf.</summary>
/// <remarks>If it ends during the target's election, the leader resumes writing and that election fails.</remarks>
internal static class TransferTimeout
{
    /// <summary>Any thread. Enough for the target to catch up, persist its vote and collect the others.</summary>
    internal static TimeSpan Of(GroupContext group)
    {
        ShardContext shard = group.Shard;
        long roundTripNs = 0;
        foreach (ConfigurationMember member in group.Configuration.Members)
        {
            roundTripNs = long.Max(roundTripNs, shard.Paths.RoundTripNs(member.Replica));
        }

        // The local disk stands for the others. Proposals wait meanwhile, so they must keep time to commit.
        long pathNs = (4 * roundTripNs) + (6 * shard.Log.Latency.At(shard.Now));
        long timeoutNs = shard.LeaderlessTimeoutNs + long.Min(pathNs, shard.ProposalTimeoutNs / 2);
        return TimeSpan.FromTicks(long.Min(timeoutNs / 100, TimeSpan.TicksPerHour));
    }
}
