namespace CoreEngine.Protocol.Raft;

/// <summary>A leadership transfer in progress. A replica has at most one.</summary>
internal sealed class TransferState
{
    /// <summary>Whether a transfer is in progress. Otherwise only the last seven fields are meaningful.</summary>
    internal bool IsOpen;

    /// <summary>The local caller's transfer ID; 0 if another replica or the leader itself started it.</summary>
    internal ulong Id;

    /// <summary>The replica that forwarded the request and its transfer ID; 0 for a local request.</summary>
    internal uint Requester;
    internal ulong RequestId;

    /// <summary>Leader: why it hands over.</summary>
    internal StepDownCause Cause;

    internal TransferKind Kind;

    /// <summary>Leader: the target has yet to pass its <see cref="SuccessorTrial"/>.</summary>
    internal bool NeedsProof;

    /// <summary>The requested leader; 0 for any other member.</summary>
    internal uint Wanted;

    /// <summary>Leader: the chosen successor.</summary>
    internal uint Target;

    /// <summary>The leader and the term at the time of the request.</summary>
    internal uint From;
    internal ulong Term;

    /// <summary>When the transfer times out, and the timeout's length.</summary>
    internal long DeadlineNs;
    internal long WithinNs;

    /// <summary>Leader: proposals are held from this time at the latest, so that the target can catch up.</summary>
    internal long HoldNs;

    /// <summary>Leader: proposals are refused.</summary>
    internal bool IsHolding;

    /// <summary>Leader: whether TimeoutNow was sent, and when it is next repeated.</summary>
    internal bool IsSent;
    internal long ResendNs;

    /// <summary>
    /// The last index and term when TimeoutNow was sent, or 0. Until a later entry commits, the target can win an
    /// election without waiting for a timeout.
    /// </summary>
    internal ulong BarrierIndex;
    internal ulong BarrierTerm;

    /// <summary>The target, if this replica's last leadership ended in a transfer; otherwise 0.</summary>
    internal uint Successor;

    /// <summary>The last term in which this replica campaigned because of TimeoutNow, or 0.</summary>
    internal ulong CampaignTerm;

    /// <summary>The last leader that this replica followed, or 0; its term; and when it was first heard.</summary>
    internal uint Predecessor;
    internal ulong PredecessorTerm;
    internal long PredecessorSinceNs;

    internal void StartTimers(long nowNs)
    {
        DeadlineNs = nowNs + long.Min(WithinNs, long.MaxValue - nowNs);
        HoldNs = nowNs + (WithinNs / 2);
    }
}
