using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.HotStuff;

namespace CoreEngine.HotStuff;

/// <summary>Linearizable reads. A read waits for a <see cref="ReadQuorum"/>, or for the commit of a batch that this
/// replica created after it. Either follows every write that completed before the read.</summary>
internal sealed class OrderedReads(ShardContext shard, GroupContext group, HotStuffDriver driver)
{
    /// <summary>The query, the round that commits what the answers name, and one to spare.</summary>
    private const int RoundsPerQuery = 3;

    private readonly Queue<(ulong Id, ulong Number, ulong Batch, long SinceNs)> _waiting = new();
    private ulong _newestNumber;
    private ulong _newestBatch;

    /// <summary>Queries do not serve the waiting reads, and no open batch is new enough for all of them.</summary>
    internal bool NeedsBatch => _waiting.Count > 0 && (!MayQuery || IsOverdue)
        && (driver.Batches.IsEmpty || _newestBatch > driver.Batches.LastCreated);

    private HotStuffCore Core => driver.Consensus.Core;

    /// <summary>A read's certificate needs a commit of this epoch. If the group may be unable to commit, a read must
    /// try to, because readiness probes rely on that.</summary>
    private bool MayQuery =>
        driver.Links.HasQuorum && driver.CanCommit && driver.RemainingFaults >= 0 && Core.Height > 0;

    /// <summary>An answer was lost, or names a block that only further work will commit or replace.</summary>
    private bool IsOverdue => shard.Now - _waiting.Peek().SinceNs
        >= (ShardContext.Nanoseconds(shard.Options.ElectionMin) / 3) + (RoundsPerQuery * Core.PathNs);

    internal void Add(ulong id)
    {
        _newestBatch = driver.Batches.LastCreated + 1;
        _waiting.Enqueue((id, ++_newestNumber, _newestBatch, shard.Now));
    }

    internal void Refuse(ulong id, Refusal refusal) => group.Outputs.CompleteRead(new(id, 0, default, refusal));

    /// <summary>Has the current core ask for the waiting reads, unless it has done so.</summary>
    internal void Query()
    {
        if (_waiting.Count > 0 && MayQuery)
        {
            Core.Reads.Request(_newestNumber);
        }
    }

    internal void Grant()
    {
        ReadQuorum quorum = Core.Reads;
        while (_waiting.TryPeek(out var read)
            && (read.Number <= quorum.Confirmed || read.Batch <= driver.Batches.LastCommitted))
        {
            CommitCertificate commit = group.Frontiers.Proof;
            ulong voters = read.Number <= quorum.Confirmed ? quorum.Voters : commit.Voters;
            var proof = new ReadCertificate(
                commit.Contract, commit.Group, commit.ConfigEpoch, commit.Term, commit.Index, read.Number,
                voters, ReadProof.QuorumBarrier, 0, commit.Stamp);
            group.Outputs.CompleteRead(new(_waiting.Dequeue().Id, commit.Index, proof, default));
        }
    }

    /// <param name="obstacle">Why this replica cannot submit batches, or default. It shortens the timeout.</param>
    internal void Expire(Refusal obstacle)
    {
        bool isBlocked = obstacle.Code != RefusalCode.None;
        long timeoutNs = isBlocked ? shard.LeaderlessTimeoutNs : shard.ProposalTimeoutNs;
        Refusal refusal = isBlocked ? obstacle : new(RefusalCode.NoQuorum, (ulong)timeoutNs / 1_000_000);
        while (_waiting.Count > 0 && shard.Now - _waiting.Peek().SinceNs >= timeoutNs)
        {
            Refuse(_waiting.Dequeue().Id, refusal);
        }
    }
}
