using System;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.HotStuff;

/// <summary>Estimates the time that links and disks add to a round, so that a slow leader is not taken for a dead one.
/// </summary>
/// <remarks>The leader's disk counts only as one of a quorum: if it is much slower, another member should lead.
/// </remarks>
internal sealed class RoundPace(ShardContext shard, GroupLinks links, LogWrites writes)
{
    private readonly long[] _rounds = new long[Limits.ReplicasMax + 1];
    private long _measuredNs = shard.Now;

    /// <summary>How long this replica would wait for a quorum's votes. Only more than f members can raise it.</summary>
    private long _quorumNs;

    /// <summary>The total time for which large frames from leaders, or to them from here, were arriving.</summary>
    internal long TransferNs { get; private set; }

    /// <summary>One round trip and one write, under a given leader.</summary>
    internal long RoundNs(uint leader) => long.Max(
        _quorumNs, links.FindUp(leader) is null ? 0 : long.Min(shard.Paths.RoundTripNs(leader), Pace.DelayNsMax));

    /// <summary>Once per heartbeat: updates the estimates, and what this replica reports.</summary>
    internal void Measure(KeyRing ring, uint leader)
    {
        // This replica votes too, so its own disk may be the one that a quorum waits for.
        _rounds[0] = writes.LatencyNs;
        (int up, bool isSending) = (1, false);
        for (int i = 0; i < ring.Count; i++)
        {
            if (links.FindUp(ring[i].Replica) is { } peer)
            {
                _rounds[up++] = shard.Paths.RoundTripNs(peer.Replica) + peer.Delivery.Claim.DiskNs;
                isSending |= peer.Delivery.IsSending;
            }
        }

        // A quorum does not wait for the slowest members.
        _rounds.AsSpan(0, up).Sort();
        _quorumNs = long.Min(_rounds[int.Min(ring.Quorum, up) - 1], 3 * Pace.DelayNsMax);
        links.Pace = new Pace(writes.LatencyNs, isSending);

        bool isBusy = leader == shard.Replica
            ? isSending
            : links.FindUp(leader)?.Delivery is { IsSending: true } or { Claim.IsSending: true };
        long elapsedNs = long.Min(shard.Now - _measuredNs, ShardContext.Nanoseconds(shard.Options.ElectionMax));
        (TransferNs, _measuredNs) = (TransferNs + (isBusy ? elapsedNs : 0), shard.Now);
    }
}
