using System.Linq;

namespace CoreEngine.Cli.Show;

/// <summary>The least time in which a write can be committed, from round trips and disks alone.</summary>
internal static class LatencyCalculator
{
    /// <summary>The time from the proposal at the leader to its commit there.</summary>
    /// <param name="roundTripNs">By pair of replicas, symmetric, zero on the diagonal.</param>
    /// <param name="writeNs">One durable write, the same everywhere.</param>
    /// <param name="leader">The leader's index.</param>
    /// <remarks>
    /// The leader writes while it sends, and a follower replies after its write. The commit time is the k-th smallest
    /// acknowledgement time, including the leader's own, where k is a majority.
    /// </remarks>
    internal static long AtLeader(long[][] roundTripNs, long writeNs, int leader) =>
        roundTripNs[leader].Order().ElementAt(roundTripNs.Length / 2) + writeNs;

    /// <summary>The latency at any replica: forwarding to the leader, the commit, and the reply.</summary>
    internal static long At(long[][] roundTripNs, long writeNs, int leader, int origin) =>
        AtLeader(roundTripNs, writeNs, leader) + roundTripNs[leader][origin];
}
