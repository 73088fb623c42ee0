using System;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Checks proposals, persists a vote with its blocks, and sends the vote once that is durable.</summary>
internal sealed class Voter(ReplicaState state, BatchPool pool, Proposer proposer, OriginVotes origin)
{
    /// <summary>The last view whose block was validated, so that an invalid one is checked only once.</summary>
    private View _validated;
    private ulong _ticket;
    private bool _hasUnsentVote;

    private SafetyRules Rules => state.Safety.Rules;

    /// <summary>Accepts a proposal whose certificates have been verified.</summary>
    internal DropReason OnProposal(int from, Certificate qc, Certificate tc, ReadOnlySpan<byte> body)
    {
        if (!SignedStatement.TryRead(ref body, out SignedStatement signed)
            || !Rules.IsJustified(signed.Statement, qc.Statement, tc)
            || from != state.LeaderOf(signed.Statement.View.Term))
        {
            return DropReason.Malformed;
        }

        if (!state.Witness.Verify(from, SignatureDomain.Proposal, signed))
        {
            return DropReason.Forged;
        }

        Statement proposal = signed.Statement;
        _hasUnsentVote |= proposal == Rules.LastVote;
        bool isProbe = body.IsEmpty && proposal.Height > qc.Statement.Height;
        if (isProbe || proposal.View <= state.Store.Proposal.View)
        {
            return DropReason.Stale;
        }

        DropReason reason = proposal.Height > qc.Statement.Height ? Store(proposal, new Block(body))
            : body.IsEmpty ? DropReason.None : DropReason.Malformed;
        if (reason == DropReason.None)
        {
            state.Store.Proposal = proposal;
            state.Store.Prune(state.HighQC.View);
        }

        return reason;
    }

    internal void SendDurableVote()
    {
        if (!_hasUnsentVote)
        {
            return;
        }

        // Sign while the write is in flight. The witness keeps the signature for the next call.
        SignedStatement signed = state.Witness.Sign(SignatureDomain.Vote, Rules.LastVote);
        if (!state.Safety.EnsureDurable(_ticket))
        {
            return;
        }

        _hasUnsentVote = false;
        ByteList vote = state.Outbox.Begin();
        signed.WriteTo(vote);
        int leader = state.LeaderOf(Rules.LastVote.View.Term);
        ulong collectors = (1UL << leader) | OriginsOf(Rules.LastVote);
        state.Outbox.Broadcast(MessageType.HotStuffVote, vote.Span, except: ~collectors);
        if (((collectors >> state.Committee.Self) & 1) != 0)
        {
            _ = OnVote(state.Committee.Self, vote.Span);
        }
    }

    /// <summary>Collects a vote as the leader of its view, or else as the origin of a batch.</summary>
    internal DropReason OnVote(int from, ReadOnlySpan<byte> body)
    {
        DropReason reason = proposer.OnVote(from, body);
        return reason == DropReason.Stale ? origin.OnVote(from, body) : reason;
    }

    /// <summary>Votes for the latest proposal once its blocks are here. One vote is written at a time.</summary>
    /// <param name="delayNs">How long a proposal may have been in flight.</param>
    /// <returns>Why the proposal was rejected, if it was.</returns>
    internal DropReason Vote(long wallNs, long delayNs)
    {
        Statement proposal = state.Store.Proposal;
        if (_hasUnsentVote || !IsOpen(proposal.View))
        {
            return DropReason.None;
        }

        StoredBlock? stored = state.Store.Find(proposal.BlockId);
        bool isNew = stored is not null && stored.Block.Term == proposal.View.Term;
        if (state.StateAfter(isNew ? proposal.ParentId : proposal.BlockId) is not { } certified)
        {
            return DropReason.None;
        }

        _validated = proposal.View;
        DropReason reason = isNew ? Validate(stored!.Block, certified, wallNs, delayNs) : DropReason.None;
        if (reason == DropReason.None && Rules.TryVote(proposal, state.HighQC.View))
        {
            // A QC must imply that honest replicas can supply the block and its ancestors after a restart.
            Save(proposal.ParentId, proposal.View);
            Save(proposal.BlockId, proposal.View);
            _ticket = state.Safety.Save();
            _hasUnsentVote = true;
            state.WakeAt(0);
        }

        return reason;
    }

    /// <summary>A bitmap of the members that wait for the parent of an empty block to commit.</summary>
    /// <remarks>Under load, votes to every origin would be quadratic, and an early QC would start the leader's timer
    /// a whole block transfer too soon.</remarks>
    private ulong OriginsOf(in Statement vote)
    {
        ulong origins = 0;
        if (state.Store.Find(vote.BlockId) is { Block.BatchCount: 0 }
            && state.Store.Find(vote.ParentId) is { } stored && stored.Block.Height > state.Root.Height)
        {
            for (int i = 0; i < stored.Block.BatchCount; i++)
            {
                origins |= 1UL << stored.Block[i].Origin;
            }
        }

        return origins;
    }

    private bool IsOpen(View view) =>
        view > _validated && view > state.HighQC.View && view.Term == state.Term && Rules.MayVote(view);

    private DropReason Store(in Statement proposal, Block block)
    {
        if (!block.IsWellFormed(state.Committee.Count) || block.Height != proposal.Height
            || block.Term != proposal.View.Term || block.ParentId != proposal.ParentId)
        {
            return DropReason.Malformed;
        }

        if (block.ComputeId() != proposal.BlockId || !block.BodiesMatchHead())
        {
            return DropReason.Forged;
        }

        _ = state.Store.Add(proposal.BlockId, block);
        return DropReason.None;
    }

    private DropReason Validate(Block block, ChainState parent, long wallNs, long delayNs)
    {
        // The parent's timestamp is never too far ahead, so the group survives clocks that are set back.
        long ahead = block.TimestampNs - long.Max(wallNs, 0);
        bool isTimely = block.TimestampNs >= parent.TimestampNs
            && (ahead <= state.Options.MaxClockSkewNs || block.TimestampNs == parent.TimestampNs)
            && (ahead >= 0 || -ahead - delayNs <= state.Options.MaxClockSkewNs);
        return isTimely ? pool.Validate(block, parent.Sequences) : DropReason.Malformed;
    }

    private void Save(in Digest id, View view)
    {
        if (state.Store.Find(id) is not { } stored || stored.Block.Height <= state.Root.Height)
        {
            return;
        }

        stored.VotedIn = view;
        if (!stored.IsSaved)
        {
            stored.IsSaved = true;
            state.Host.SaveBlock(stored.Block.Height, stored.Buffer.Span);
        }
    }
}
