using System;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.HotStuff;

/// <summary>Estimates the time that links and disks add to a round, so that a slow leader is not taken for a dead one.
/// </summary>
/// <remarks>Only the leader, or more than f members, can raise the estimate, and only up to a limit.</remarks>
internal sealed class RoundPace(ShardContext shard, GroupLinks links, LogWrites writes)
{
    private readonly long[] _rounds = new long[Limits.ReplicasMax];
    private long _observedNs = shard.Now;

    /// <summary>The total time for which leaders have reported large frames in flight.</summary>
    internal long TransferNs { get; private set; }

    /// <summary>One round trip and one write, under a given leader.</summary>
    internal long RoundNs(uint leader)
    {
        long leaderNs = links.FindUp(leader) is { } peer
            ? long.Max(shard.Paths.RoundTripNs(leader), peer.Delivery.Claim.RoundNs)
            : 0;
        return long.Min(long.Max(links.Pace.RoundNs, leaderNs), Pace.RoundNsMax);
    }

    /// <summary>Once per heartbeat: updates what this replica reports.</summary>
    internal void Measure(KeyRing ring, uint leader)
    {
        (int up, bool isBusy) = (0, false);
        for (int i = 0; i < ring.Count; i++)
        {
            if (links.FindUp(ring[i].Replica) is { } peer)
            {
                _rounds[up++] = shard.Paths.RoundTripNs(peer.Replica) + peer.Delivery.Claim.DiskNs;
                isBusy |= peer.Delivery.IsBusy;
            }
        }

        // A quorum does not wait for the slowest members.
        _rounds.AsSpan(0, up).Sort();
        int needed = int.Min(ring.Quorum - 1, up);
        long diskNs = writes.LatencyNs;
        links.Pace = new Pace(diskNs, long.Max(diskNs, needed == 0 ? 0 : _rounds[needed - 1]), isBusy);
        if (leader == shard.Replica)
        {
            Observe(isBusy);
        }
    }

    /// <summary>Records the leader's status. One that has died sends none, and so gains no time.</summary>
    internal void Observe(bool isBusy)
    {
        long elapsedNs = long.Min(shard.Now - _observedNs, ShardContext.Nanoseconds(shard.Options.ElectionMax));
        (TransferNs, _observedNs) = (TransferNs + (isBusy ? elapsedNs : 0), shard.Now);
    }
}
