namespace CoreEngine.Protocol.HotStuff;

/// <summary>Decides what a replica may sign. Agreement depends on these rules and on persisting their fields.</summary>
/// <remarks>
/// This is the two-chain rule of Jolteon (Gelashvili and others 2021): a block is committed when it and its child are
/// certified in consecutive views. Here a child may be proposed <em>only</em> in the consecutive view, and after a
/// timeout the leader has the highest certified block certified again. Every QC therefore commits its block's parent.
/// The safety argument is in docs/internals/hotstuff.md.
/// </remarks>
internal sealed class SafetyRules(int roundsPerLeader)
{
    internal Statement LastVote { get; private set; }

    internal Statement LastTimeout { get; private set; }

    /// <summary>The highest term in which this replica may have proposed.</summary>
    internal ulong LedTerm { get; private set; }

    internal void Restore(in Statement vote, in Statement timeout, ulong ledTerm) =>
        (LastVote, LastTimeout, LedTerm) = (vote, timeout, ledTerm);

    /// <summary>Whether a proposal follows from its certificates. It is not compared with any local lock.</summary>
    internal bool IsJustified(in Statement proposal, in Statement qc, Certificate tc)
    {
        if (proposal.Justify != qc.View || proposal.View <= qc.View)
        {
            return false;
        }

        if (proposal.Height == qc.Height + 1 && proposal.ParentId == qc.BlockId)
        {
            return proposal.View == qc.View.Next(roundsPerLeader);
        }

        bool isSameBlock = proposal == qc with { View = proposal.View, Justify = qc.View };
        return isSameBlock && FollowsTimeout(proposal, tc);
    }

    /// <summary>At most one vote per view, and none in a term that this replica has abandoned.</summary>
    internal bool MayVote(View view) => view > LastVote.View && view.Term > LastTimeout.View.Term;

    /// <summary>Records a vote. Later timeouts must report at least the QC that justified it.</summary>
    internal bool TryVote(in Statement proposal, View highQC)
    {
        if (!MayVote(proposal.View) || highQC < proposal.Justify)
        {
            return false;
        }

        LastVote = proposal;
        return true;
    }

    /// <summary>Records at most one timeout per term, in increasing terms.</summary>
    internal bool TryTimeOut(ulong term, View highQC)
    {
        if (term <= LastTimeout.View.Term)
        {
            return false;
        }

        LastTimeout = Statement.ForTimeout(term, highQC);
        return true;
    }

    /// <summary>Claims a term once. Proposals are not persisted, so a restarted leader cannot resume.</summary>
    internal bool TryLead(ulong term)
    {
        if (term <= LedTerm)
        {
            return false;
        }

        LedTerm = term;
        return true;
    }

    private static bool FollowsTimeout(in Statement proposal, Certificate tc) =>
        proposal.View == new View(tc.View.Term + 1, 0) && proposal.Justify >= tc.HighestReported;
}
