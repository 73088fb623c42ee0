using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;

namespace CoreEngine.HotStuff;

/// <summary>Linearizable reads. A read waits for the commit of a batch that this replica created after it.</summary>
/// <remarks>That batch follows every write that completed before the read, so no peer has to be trusted.</remarks>
internal sealed class OrderedReads(ShardContext shard, GroupContext group, OwnBatches batches)
{
    private readonly Queue<(ulong Id, ulong Batch, long SinceNs)> _waiting = new();
    private ulong _newestBatch;

    /// <summary>No open batch is new enough for some waiting read.</summary>
    internal bool NeedsBatch => _waiting.Count > 0 && (batches.IsEmpty || _newestBatch > batches.LastCreated);

    internal void Add(ulong id)
    {
        _newestBatch = batches.LastCreated + 1;
        _waiting.Enqueue((id, _newestBatch, shard.Now));
    }

    internal void Refuse(ulong id, Refusal refusal) => group.Outputs.CompleteRead(new(id, 0, default, refusal));

    internal void Grant()
    {
        while (_waiting.Count > 0 && _waiting.Peek().Batch <= batches.LastCommitted)
        {
            CommitCertificate commit = group.Frontiers.Proof;
            var proof = new ReadCertificate(
                commit.Contract, commit.Group, commit.ConfigEpoch, commit.Term, commit.Index, batches.LastCommitted,
                commit.Voters, ReadProof.QuorumBarrier, 0, commit.Stamp);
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
