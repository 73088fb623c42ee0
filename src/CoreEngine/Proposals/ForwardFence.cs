namespace CoreEngine.Proposals;

/// <summary>What a follower knows about the Forward frames that it sent before its link to the leader broke.</summary>
/// <remarks>
/// On the new connection it first sends a fence: an empty frame with the next number. The leader answers with the
/// number of the last frame that it received, and from then on drops all that precede the fence.
/// </remarks>
internal sealed class ForwardFence
{
    private ulong _earlierFence;
    private ulong _fence;

    /// <summary>The term of the leader that answered, or 0, and the last frame that it had received.</summary>
    private (ulong Term, ulong Received) _answer;

    internal void Sent(ulong fence) => (_earlierFence, _fence, _answer) = (_fence, fence, default);

    /// <returns>False for the answer to another fence.</returns>
    internal bool TryAnswer(ulong fence, ulong term, ulong received)
    {
        _answer = fence == _fence ? (term, received) : _answer;
        return fence == _fence;
    }

    /// <summary>The proposal can never commit. A term's leader remembers its frames for as long as it leads.</summary>
    internal bool IsLost(ProposalDetails proposal) =>
        proposal.ForwardedTerm == _answer.Term && proposal.ForwardedIn > _answer.Received
        && proposal.ForwardedIn < _fence;

    /// <summary>The proposal may be lost.</summary>
    internal bool IsInDoubt(ProposalDetails proposal)
    {
        // A gap can only precede an earlier fence.
        bool hasArrived = proposal.ForwardedTerm == _answer.Term && proposal.ForwardedIn > _earlierFence
            && proposal.ForwardedIn <= _answer.Received;
        return !hasArrived && proposal.ForwardedIn <= _fence;
    }
}
