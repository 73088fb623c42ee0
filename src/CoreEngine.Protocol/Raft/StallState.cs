namespace CoreEngine.Protocol.Raft;

/// <summary>What a replica remembers to notice that it cannot commit or that its disk falls behind.</summary>
/// <remarks>Only liveness depends on it. Times are monotonic nanoseconds.</remarks>
internal struct StallState
{
    /// <summary>Leader: the term and commit index at the last tick.</summary>
    internal ulong Term;
    internal ulong Commit;

    /// <summary>Leader: since when entries have waited with none being committed; 0 if none waits.</summary>
    internal long WaitsSinceNs;

    /// <summary>Leader: when so many followers were last down or stalled that no successor could be elected.</summary>
    internal long OthersStalledNs;

    /// <summary>A committed index that the disk had not reached, and the time when that was noticed.</summary>
    internal ulong LagIndex;
    internal long LagSinceNs;

    /// <summary>Leader: when it steps down unless its transfer has succeeded; 0 for never.</summary>
    internal long LeaveAtNs;

    /// <summary>When this replica last stepped down to let others lead; 0 for never.</summary>
    internal long LeftNs;

    /// <summary>The time and number of recent handovers; see <see cref="Handover.Factor"/>.</summary>
    internal long HandoverNs;
    internal byte Handovers;

    /// <summary>Until when this replica asks not to be preferred; see <see cref="Handover.RecordStall"/>.</summary>
    internal long DeclinesUntilNs;

    /// <summary>Follower: when its poll for a <see cref="SuccessorTrial"/> expires.</summary>
    internal long PollEndsNs;

    /// <summary>Why the last leadership ended.</summary>
    internal StepDownCause Cause;

    /// <summary>Follower: node liveness ended the trust in the last leader, not the election timer.</summary>
    internal bool IsLeaderLost;

    /// <summary>Follower: bulk bytes arrived from the leader between its last two heartbeats.</summary>
    internal bool IsReceiving;

    /// <summary>Leader: a follower's forwarded proposals are overdue.</summary>
    internal bool IsTestWanted;
}
