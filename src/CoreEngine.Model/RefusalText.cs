namespace CoreEngine.Model;

/// <summary>The four explanatory texts of each refusal code.</summary>
internal readonly record struct RefusalText(string Missing, string CannotKnow, string AtRisk, string Statement)
{
    internal static string StatementOf(in Refusal refusal) => refusal switch
    {
        { Code: RefusalCode.NoLeader, Second: not 0 } =>
            "the group has no leader because bootstrap needs every initial member and is waiting for replica {1}; "
            + "start it and open the group there",
        { Code: RefusalCode.LogFull, First: not 0 } =>
            "the disk of replica {0} has no space for another log segment; free space on it, then retry",
        { Code: RefusalCode.NoHistory, First: 0, Second: 0 } =>
            "the token is from before a restore, format or forced recovery, or its state is no longer kept; discard "
            + "the token, and read linearizably",
        { Code: RefusalCode.InvalidCommand, First: not 0 } =>
            "the command starts like one of the outbox's own; start your commands with a byte of your choice other "
            + "than 1",
        { Code: RefusalCode.NotLeader, Second: 1 } =>
            "a leader's job has sent this command, and its term is over; end the job, which runs on the new leader",
        { Code: RefusalCode.ReplicaPaused, Second: 1 } =>
            "the replicas' states differ at entry {0}, and only those with the leader's state serve reads; use "
            + "another replica, or let one with the right state lead and rebuild the others",
        _ => Of(refusal.Code).Statement,
    };

    internal static RefusalText Of(RefusalCode code) => code switch
    {
        RefusalCode.NoLeader => new(
            "an authority certificate of the current term",
            "who may append",
            "single writer",
            "no leader was elected in time; retry, or restore a majority of replicas"),
        RefusalCode.NotLeader => new(
            "an authority certificate for this replica",
            "whether an entry appended here would survive",
            "single writer",
            "this replica is not the leader (leader: {0}; 0 means unknown); use the leader, or enable forwarding"),
        RefusalCode.QueueFull => new(
            "a free slot in the proposal queue",
            "when the call would be served",
            "bounded memory",
            "{0} proposals are already queued; retry when some have completed"),
        RefusalCode.UncommittedFull => new(
            "durable acknowledgements of a quorum",
            "whether the entries in flight will commit",
            "bounded memory",
            "{0} bytes are already uncommitted; retry when the followers have caught up"),
        RefusalCode.EntryTooLarge => new(
            "a frame that could carry the command",
            "nothing: the size is known",
            "bounded memory",
            "the command has {0} bytes, the limit is {1}; split it"),
        RefusalCode.Superseded => new(
            "a commit certificate for the proposal's own term",
            "nothing: the proposal had no effect",
            "agreement",
            "a committed entry of term {1} holds index {0}; propose again"),
        RefusalCode.GroupFaulted => new(
            "a log that can be trusted",
            "what the disk holds",
            "durability",
            "the group stopped on a fault (see Group.Fault); repair the cause and reopen the engine"),
        RefusalCode.Closing => new(
            "an open engine",
            "whether the proposal would be decided",
            "a decided outcome for every accepted proposal",
            "the group was closed or the engine is closing or retiring; use another replica"),
        RefusalCode.NoQuorum => new(
            "a quorum's confirmation of the leader's authority",
            "whether a newer leader has committed more",
            "linearizability",
            "no quorum confirmed the leader within {0} ms; retry, or restore a majority of replicas"),
        RefusalCode.NoAnchor => new(
            "a committed entry of the leader's own term",
            "the true commit index",
            "linearizability",
            "the new leader has not committed in its own term yet; retry"),
        RefusalCode.LinkFull => new(
            "a working connection to the leader",
            "when the call would reach the leader",
            "bounded memory",
            "the connection to leader {0} was full or broke, and the call never arrived; retry"),
        RefusalCode.LogFull => new(
            "a spare log segment on the disk",
            "whether the entry could be made durable",
            "durability",
            "the leader's disk has no space for another log segment; free space on it, then retry"),
        RefusalCode.DiskStalled => new(
            "a completed write on the leader's disk",
            "whether the leader's own entries will become durable",
            "progress",
            "the leader's disk completed no write for {0} ms, so another replica takes over; retry"),
        _ => OfSessions(code),
    };

    private static RefusalText OfSessions(RefusalCode code) => code switch
    {
        RefusalCode.SessionExpired => new(
            "an open session",
            "whether an earlier attempt took effect",
            "exactly-once application",
            "session {0} has expired or was closed; open a new one, and check the state before retrying"),
        RefusalCode.SequenceTooOld => new(
            "the sequence's slot in the session's window",
            "whether an earlier attempt took effect",
            "exactly-once application",
            "sequence {0} is older than the last {1} of its session; check the state before retrying"),
        RefusalCode.MemoryFull => new(
            "free memory on every replica that stores the data",
            "nothing: this attempt had no effect",
            "bounded memory",
            "replica {0} uses {1}% of its memory budget; delete data, or raise its heap limit or MemoryBudgetBytes"),
        RefusalCode.OutboxFull => new(
            "space in the outbox",
            "nothing: this attempt had no effect",
            "bounded memory",
            "the outbox is full, with {0} effects of {1} bytes; retry later, and check the sink and parked effects"),
        RefusalCode.OutboxKeyFull => new(
            "space in the key's share of the outbox",
            "nothing: this attempt had no effect",
            "space for the other keys",
            "a key holds its share of the outbox, with {0} effects of {1} bytes; repair its destination or purge it"),
        RefusalCode.SessionsFull => new(
            "a free slot in the session table",
            "nothing: the command had no effect",
            "bounded memory",
            "the group has reached its limit of {0} sessions or idempotency keys; retry when some have expired, close "
            + "sessions, use a shorter key retention, or raise GroupOptions.MaxIdempotencyKeys on every replica"),
        RefusalCode.SequenceSettled => new(
            "nothing: the outcome is resolved",
            "nothing: the command had no effect",
            "exactly-once application",
            "sequence {0} was resolved as not executed; propose the command with a new sequence"),
        RefusalCode.SequenceExhausted => new(
            "an unused sequence number",
            "whether a further command is a repeat",
            "exactly-once application",
            "session {0} has used its last sequence number; open a new session"),
        RefusalCode.RepeatDiffers => new(
            "a command that is the same as before",
            "which of the two was meant",
            "exactly-once application",
            "this sequence or key was used for a different command at index {0}; use a new one"),
        _ => OfTransfers(code),
    };

    private static RefusalText OfTransfers(RefusalCode code) => code switch
    {
        RefusalCode.TransferInProgress => new(
            "an authority certificate of the next term",
            "who will lead next",
            "single writer",
            "leadership is being transferred to replica {0}; retry in a moment"),
        RefusalCode.TransferTargetUnfit => new(
            "a target that is a voter",
            "whether it would hold every committed entry",
            "leader completeness",
            "replica {0} cannot lead this group; choose a voter that is not a witness"),
        RefusalCode.TransferTargetSilent => new(
            "a recent reply from the target",
            "whether it runs",
            "progress",
            "the target (replica {0}; 0 means any other voter) is unreachable; start it, or choose another"),
        RefusalCode.TransferTimedOut => new(
            "an authority certificate of the target",
            "whether it would have won later",
            "progress",
            "replica {0} did not take over within {1} ms and the leader is unchanged; let it catch up, then retry"),
        RefusalCode.LeadershipMoved => new(
            "an authority certificate of the target",
            "nothing: who leads is known",
            "progress",
            "replica {1} became leader instead of the target ({0}; 0 means any other); retry if necessary"),
        _ => OfRead(code),
    };

    private static RefusalText OfRead(RefusalCode code) => code switch
    {
        RefusalCode.LeaseNotHeld => new(
            "a lease that lasts until the read completes",
            "whether another leader has committed more",
            "linearizability",
            "this replica holds no lease (leader: {0}; 0 means unknown); use the leader, or read linearizably"),
        RefusalCode.LeaseOff => new(
            "a lease duration and a clock bound in the group's contract",
            "whether another leader has committed more",
            "linearizability",
            "the group was opened without leases; set GroupOptions.Lease on every replica, or read linearizably"),
        RefusalCode.NotFresh => new(
            "a recent confirmation from the leader",
            "how much was committed since",
            "bounded staleness",
            "the state is {0} ms old (0: not known), the read allows {1} ms; retry, or raise the bound"),
        RefusalCode.NotReached => new(
            "the entries up to the requested index",
            "what the state will be there",
            "read your writes",
            "this replica has applied {0}, the read needs {1}; wait longer, or use another replica"),
        RefusalCode.KeyUnavailable => new(
            "an answer from the key's group, and the outcome of any transaction that locks the key",
            "the key's latest value",
            "the freshness that the read asked for",
            "the key is locked or moving, or no replica of its group answered in time; retry, or allow more time"),
        RefusalCode.NoHistory => new(
            "a version of the state at the requested index",
            "what the state was there",
            "repeatable reads",
            "the state at index {0} is unavailable: it is no longer kept (oldest kept: {1}; 0 means none), or it is "
                + "from another group or from before a restore, format or forced recovery; discard the token, and "
                + "read linearizably"),
        _ => OfSnapshots(code),
    };

    private static RefusalText OfSnapshots(RefusalCode code) => code switch
    {
        RefusalCode.LogDamaged => new(
            "entry {0} on the leader's disk",
            "whether the leader can send every entry of its log",
            "durability",
            "the leader cannot read entry {0} back, so another replica takes over while it is fetched; retry"),
        RefusalCode.BelowTrim => new(
            "the log entries after the caller's position",
            "what happened between the position and the trim index",
            "an unbroken history",
            "the position {0} is below the trim index {1}; load a snapshot and continue from there"),
        RefusalCode.NoSnapshots => new(
            "a state machine that captures its state",
            "nothing: Capture returned null",
            "bounded restart time",
            "the state machine does not support snapshots; implement IStateMachine.Capture and RestoreAsync"),
        RefusalCode.StateMachineBusy => new(
            "a state machine that is free to serve the call",
            "when it will be free",
            "bounded waiting",
            "the state machine has been in Apply, Capture, RestoreAsync or a query for {0} ms; "
            + "retry later or at another replica"),
        RefusalCode.SnapshotFailed => new(
            "a durable snapshot",
            "whether a later one can be written",
            "bounded log",
            "the state machine threw or the disk is full; the log and Group.Problems name the cause"),
        >= RefusalCode.NotSupportedByProtocol and <= RefusalCode.HandoverPending => HotStuffRefusalText.Of(code),
        >= RefusalCode.NoKeys and <= RefusalCode.SnapshotsDiffer => CheckpointRefusalText.Of(code),
        RefusalCode.OutcomeUnavailable or RefusalCode.OutcomesDiffer => CheckpointRefusalText.Of(code),
        >= RefusalCode.ForeignFeedPosition and <= RefusalCode.TooManyFeedConsumers => FeedRefusalText.Of(code),
        >= RefusalCode.NotDeployed and <= RefusalCode.NotSerializable => ReleaseRefusalText.Of(code),
        RefusalCode.LastServingMember => ReleaseRefusalText.Of(code),
        RefusalCode.NoReplica => new(
            "a replica that serves this client",
            "the group's state",
            "answers that come from the group",
            "this client reached no replica in time, and its health check says why; retry"),
        _ => MemberRefusalText.Of(code),
    };
}
