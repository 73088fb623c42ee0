using System;
using CoreEngine.Context;
using CoreEngine.Model.Signing;
using CoreEngine.Proposals;

namespace CoreEngine.HotStuff;

/// <summary>Keeps the last space of a full log for the snapshot that frees it, which needs log entries.</summary>
/// <remarks>If a quorum has space, a full replica takes no blocks and downloads that quorum's next snapshot. Otherwise
/// all members submit only checkpoint entries. A false report of a full disk does no more than silence or requests for
/// snapshots would.</remarks>
internal sealed class LogReserve(ShardContext shard, GroupContext group, HotStuffDriver driver, RingMemory memory)
{
    private const int QueueBytes = 64 * 1024;

    private readonly ProposalQueue _queue = new(QueueBytes, memory);
    private bool _wasFull;
    private bool _hasQuorumWithSpace;

    /// <summary>The replica whose full disk keeps this one from submitting commands, or 0.</summary>
    internal uint FullReplica { get; private set; }

    /// <summary>Takes the checkpoint entries while the group's own queue is held; otherwise null.</summary>
    internal ProposalQueue? Queue => FullReplica == 0 ? null : _queue;

    /// <summary>A peer's newer snapshot would free entries.</summary>
    internal bool NeedsSnapshot => shard.IsLogFull && group.Suffix.BaseIndex < group.Suffix.LastIndex;

    /// <summary>Whether a full member has stopped taking blocks, and needs a snapshot after this index.</summary>
    internal bool IsSnapshotAwaited(ulong after)
    {
        foreach (PeerReport peer in driver.Links.Peers)
        {
            if (peer.IsFull && peer.Trimmed < peer.LastIndex && peer.LastIndex >= after
                && driver.Ring.IndexOf(peer.Replica) >= 0)
            {
                return _hasQuorumWithSpace;
            }
        }

        return false;
    }

    /// <summary>Whether a member takes no blocks, because it is full and a quorum has space.</summary>
    internal bool IsSuspended(uint replica) => _hasQuorumWithSpace && IsFull(replica);

    internal void Step()
    {
        if (_wasFull != shard.IsLogFull)
        {
            _wasFull = shard.IsLogFull;
            driver.Links.Announce();
        }

        KeyRing ring = driver.Ring;
        int withSpace = 0;
        uint full = 0;
        for (int i = 0; i < ring.Count; i++)
        {
            uint replica = ring[i].Replica;
            if (driver.Links.IsUpAndVoting(replica))
            {
                bool isFull = IsFull(replica);
                withSpace += isFull ? 0 : 1;
                full = isFull ? replica : full;
            }
        }

        _hasQuorumWithSpace = withSpace >= ring.Quorum;
        driver.Writes.IsSuspended = IsSuspended(shard.Replica);
        bool needsFullPeer = driver.Links.HasQuorum && !_hasQuorumWithSpace;
        FullReplica = shard.IsLogFull ? shard.Replica
            : needsFullPeer ? full
            : 0;
    }

    /// <summary>Submits the queued checkpoint entries, if they can commit.</summary>
    internal void Flush()
    {
        if (_queue.Bytes > 0 && !driver.Writes.IsSuspended && driver.Links.HasQuorum
            && driver.Consensus.Core.IsVoting && driver.Batches.HasControlCapacity)
        {
            Span<byte> entries = _queue.Peek(QueueBytes);
            driver.Batches.Add(entries, default);
            _queue.Consume(entries.Length);
        }
    }

    private bool IsFull(uint replica) =>
        replica == shard.Replica ? shard.IsLogFull : driver.Links.Find(replica) is { IsFull: true };
}
