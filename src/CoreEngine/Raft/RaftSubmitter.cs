using System;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>Appends queued proposals on the leader and forwards them from a follower.</summary>
internal sealed class RaftSubmitter(EngineLoop loop, GroupRuntime group, IRaftCore core)
{
    internal Forwarding Forwarding => field ??= new Forwarding(loop, group, core, Early);

    private EarlyAcknowledger Early => RaftDriver.Of(group).Early;

    /// <inheritdoc cref="IGroupDriver.Submit"/>
    internal int Submit(Span<byte> batch, out Refusal refusal)
    {
        if (group.Sessions.Rows is not null && Forwarding.MustExecute(batch))
        {
            return Forwarding.Execute(batch, out refusal);
        }

        ProposeResult result = core.Propose(new ProposalReader(batch), group.Outputs);
        int taken = Accept(batch, result);
        refusal = result.Refusal;
        bool mustForward = refusal.Code is RefusalCode.NotLeader && taken == 0;
        return mustForward ? Forwarding.Send(batch, (uint)refusal.First) : taken;
    }

    /// <summary>Records the log indexes of the accepted proposals, and returns their size in bytes.</summary>
    private int Accept(ReadOnlySpan<byte> batch, in ProposeResult result)
    {
        var reader = new ProposalReader(batch);
        long deadline = group.Proposals.HeadDeadline;
        for (int i = 0; i < result.Accepted; i++)
        {
            ulong index = result.FirstIndex + (ulong)i;
            if (reader.TrySkipFastPath(out ulong correlation, out Model.Durability level))
            {
                if (level == Model.Durability.QuorumDurable)
                {
                    group.Pending.Add(index, result.Term, correlation, deadline);
                }
                else
                {
                    Early.AddFastPath(level, new(index, result.Term, correlation, deadline));
                }

                continue;
            }

            bool read = reader.TryRead(out Proposal proposal);
            Invariant.Holds(read);
            Track(proposal, index, result.Term);
        }

        loop.Proposals.Proposing.Add(group.Proposals);
        loop.Shard.Counters.Proposals += result.Accepted;
        RaftDriver.Of(group).Layout?.CountProposals(loop.Shard.Replica, result.Accepted);
        loop.Latencies?.Accepted(group, result, loop.Shard.Now);
        return batch.Length - reader.Left;
    }

    /// <summary>Starts to track an appended proposal that is not on the fast path.</summary>
    private void Track(in Proposal proposal, ulong index, ulong term)
    {
        if (group.Proposals.Dequeue(proposal) is not { } source)
        {
            return;
        }

        loop.Proposals.Leave(source, ProposalStage.InLog, group.Proposals.HeadDeadline);
        source.Details.LastIndex = index;
        source.Details.LastTerm = term;
        group.Pending.Add(new PendingEntry(index, term, proposal.Origin.Correlation));
        if (proposal.Level != Model.Durability.QuorumDurable)
        {
            Early.Add(proposal.Level, proposal.Origin, index, term);
        }
    }
}
