using System;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Forms the QC that commits this replica's batch, one message delay before the leader's arrives.</summary>
/// <remarks>Votes are verified only once a quorum matches, so they cost no more than the leader's QC would.</remarks>
internal sealed class OriginVotes(ReplicaState state, BatchPool pool)
{
    /// <summary>Each member's latest vote, unverified. It can overtake its proposal.</summary>
    private readonly SignedStatement[] _votes = new SignedStatement[state.Committee.Count];

    /// <summary>The last view in which each member's vote was invalid. It gets no second attempt there.</summary>
    private readonly View[] _forgedIn = new View[state.Committee.Count];
    private readonly Certificate _qc = new(SignatureDomain.Vote);

    internal DropReason OnVote(int from, ReadOnlySpan<byte> body)
    {
        if (!SignedStatement.TryRead(ref body, out SignedStatement vote) || !IsWanted(vote.Statement.View)
            || vote.Statement.View <= _votes[from].Statement.View)
        {
            return DropReason.Stale;
        }

        _votes[from] = vote;
        return DropReason.None;
    }

    /// <summary>Waits for this replica's own vote, which the leader may need and which a QC would cancel.</summary>
    internal DropReason Certify()
    {
        SignedStatement own = _votes[state.Committee.Self];
        if (own.Statement.View <= state.HighQC.View || state.Committee.HasBadSigner || !TryCollect(own))
        {
            return DropReason.None;
        }

        for (int member = 0; member < _votes.Length; member++)
        {
            if (member != state.Committee.Self && _qc.Contains(member)
                && !state.Witness.Verify(member, SignatureDomain.Vote, _votes[member]))
            {
                _forgedIn[member] = _qc.View;
                state.WakeAt(0);
                return DropReason.Forged;
            }
        }

        state.AdoptQC(_qc);
        state.EarlyQC = _qc.View;
        return DropReason.None;
    }

    private bool IsWanted(View view) =>
        state.Safety.IsVoting && pool[state.Committee.Self].Count > 0 && view > state.HighQC.View
        && (view.Term == state.Term || view.Term == state.Term + 1)
        && state.LeaderOf(view.Term) != state.Committee.Self;

    private bool TryCollect(in SignedStatement own)
    {
        _qc.Reset(own.Statement);
        _qc.Add(state.Committee.Self, own);
        for (int member = 0; member < _votes.Length && _qc.Count < state.Committee.Quorum; member++)
        {
            if (!_qc.Contains(member) && _votes[member].Statement == own.Statement && _forgedIn[member] != _qc.View)
            {
                _qc.Add(member, _votes[member]);
            }
        }

        return _qc.Count >= state.Committee.Quorum;
    }
}
