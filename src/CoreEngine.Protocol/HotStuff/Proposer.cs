using System;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>The leader's part: proposes, and collects the votes for its own proposal.</summary>
/// <remarks>Proposal: <c>QC | TC | signed statement | block</c>; a block that is certified again is left out.
/// So is one that a member has not lost: the rest is a probe, which makes it repeat its vote.</remarks>
internal sealed class Proposer(ReplicaState state, BatchPool pool)
{
    private readonly BlockBuilder _builder = new(pool, state.Committee.Count);
    private readonly Certificate _votes = new(SignatureDomain.Vote);
    private readonly ByteList _message = new();
    private (ulong Term, ulong Ticket) _claim;
    private long _retryAt;
    private long? _sentNs;
    private int _headBytes;
    private bool _hasUnsentQC;

    private bool IsCollecting => _votes.View.Term == state.Term && _votes.View > state.HighQC.View;

    internal void Tick(long wallNs, long timeoutNs)
    {
        if (!IsCollecting && state.Leader == state.Committee.Self)
        {
            ProposeIfNeeded(wallNs);
        }

        long intervalNs = state.Options.RetryNsFor(_message.Length, timeoutNs) + (2 * state.PathNs);
        if (IsCollecting && state.IsDue(ref _retryAt, intervalNs))
        {
            ulong lacking = _sentNs is { } sentNs ? state.LostSince(sentNs) : ulong.MaxValue;
            _sentNs = state.Now;
            state.Outbox.Broadcast(MessageType.HotStuffProposal, _message.Span, _votes.Signers | ~lacking);
            state.Outbox.Broadcast(MessageType.HotStuffProposal, _message.Span[.._headBytes], _votes.Signers | lacking);
        }
    }

    /// <summary>Sends a new QC that no proposal carries, because the leader is idle or its term is over.</summary>
    internal void AnnounceQC()
    {
        if (_hasUnsentQC)
        {
            _hasUnsentQC = false;
            state.BroadcastCertificates();
        }
    }

    internal DropReason OnVote(int from, ReadOnlySpan<byte> body)
    {
        if (!SignedStatement.TryRead(ref body, out SignedStatement vote) || !body.IsEmpty)
        {
            return DropReason.Malformed;
        }

        // A different vote in the same view is verified only because it may be evidence.
        bool matches = vote.Statement == _votes.Statement;
        if (vote.Statement.View != _votes.View || (matches && (!IsCollecting || _votes.Contains(from))))
        {
            return DropReason.Stale;
        }

        if (!state.Witness.Verify(from, SignatureDomain.Vote, vote))
        {
            return DropReason.Forged;
        }

        if (!matches)
        {
            return DropReason.Stale;
        }

        _votes.Add(from, vote);
        if (_votes.Count >= state.Committee.Quorum)
        {
            _hasUnsentQC = true;
            state.AdoptQC(_votes);
        }

        return DropReason.None;
    }

    private void ProposeIfNeeded(long wallNs)
    {
        Statement qc = state.HighQC.Statement;
        if (state.StateAfter(qc.BlockId) is not { } parent)
        {
            return;
        }

        View next = state.Next(qc.View);
        bool extends = next.Term == state.Term;
        if ((extends && !NeedsChild(qc, parent)) || !HasClaimedTerm())
        {
            return;
        }

        int offset = state.WriteCertificates(_message.Clear()).Length;
        _ = _message.Extend(SignedStatement.Bytes);
        Statement proposal = qc with { View = new View(state.Term, 0), Justify = qc.View };
        if (extends)
        {
            Block block = _builder.Append(_message, parent, next.Term, wallNs);
            proposal = new Statement(next, qc.View, block.Height, block.ComputeId(), qc.BlockId);
            _ = state.Store.Add(proposal.BlockId, block);
        }

        ByteList signed = state.Outbox.Begin();
        state.Witness.Sign(SignatureDomain.Proposal, proposal).WriteTo(signed);
        signed.Span.CopyTo(_message.Span[offset..]);
        state.Store.Proposal = proposal;
        _votes.Reset(proposal);
        (_retryAt, _sentNs, _headBytes, _hasUnsentQC) = (0, null, offset + SignedStatement.Bytes, false);
    }

    /// <summary>A block that was certified again always gets a child: others may lack its commit proof.</summary>
    private bool NeedsChild(in Statement qc, ChainState parent) =>
        pool.HasBatchAfter(parent) || state.HasUndeliveredBatches(qc)
        || (qc.Height > 0 && state.Next(qc.Justify) != qc.View);

    private bool HasClaimedTerm()
    {
        if (state.Safety.Rules.TryLead(state.Term))
        {
            _claim = (state.Term, state.Safety.Save());
        }

        return _claim.Term == state.Term && state.Safety.EnsureDurable(_claim.Ticket);
    }
}
