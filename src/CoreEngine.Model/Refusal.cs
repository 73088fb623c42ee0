using System;
using System.Globalization;

namespace CoreEngine.Model;

/// <summary>The reason for a <see cref="Refusal"/>. Its arguments are in <see cref="Refusal.First"/> and
/// <see cref="Refusal.Second"/>.</summary>
public enum RefusalCode : byte
{
    /// <summary>Not refused.</summary>
    None = 0,

    /// <summary>No leader is known, and none appeared in two election timeouts or by a read's deadline. Second
    /// argument: an initial member that bootstrap is waiting for, or 0.</summary>
    NoLeader,

    /// <summary>This replica does not lead, and forwarding is off. Argument: the leader, or 0.</summary>
    NotLeader,

    /// <summary>The queue of proposals is full. Argument: proposals held.</summary>
    QueueFull,

    /// <summary>More is uncommitted than can commit in time, or than the limit. Argument: uncommitted bytes.</summary>
    UncommittedFull,

    /// <summary>The command is larger than the limit. Arguments: its bytes, the limit.</summary>
    EntryTooLarge,

    /// <summary>A committed entry of another term holds the proposal's index. Arguments: index, that term.</summary>
    Superseded,

    /// <summary>The group stopped on a fault.</summary>
    GroupFaulted,

    /// <summary>The group was closed, or the engine is being disposed.</summary>
    Closing,

    /// <summary>
    /// No quorum confirmed the leader's authority in time. Argument: the timeout in milliseconds.
    /// </summary>
    NoQuorum,

    /// <summary>The leader has not yet committed an entry of its own term.</summary>
    NoAnchor,

    /// <summary>The connection to the leader was full or broke, and the call never arrived. Argument: the leader.
    /// </summary>
    LinkFull,

    /// <summary>A disk has no space for another log segment: the Raft leader's, or with HotStuff that of the replica
    /// in <see cref="Refusal.First"/>.</summary>
    LogFull,

    /// <summary>The leader stepped down because its disk stalled. Argument: the duration in milliseconds.</summary>
    DiskStalled,

    /// <summary>The leader stepped down because a log entry is unreadable. Argument: its index.</summary>
    LogDamaged = 70,

    /// <summary>This replica holds no lease, or it ended before the answer. Argument: the leader, or 0.</summary>
    LeaseNotHeld = 55,

    /// <summary>The group was opened without leases.</summary>
    LeaseOff = 56,

    /// <summary>The state is older than the read allows, or its age is not known. Arguments: the age in milliseconds
    /// (0: not known), the bound in milliseconds.</summary>
    NotFresh = 57,

    /// <summary>The requested index was not applied in time. Arguments: the applied and requested indexes.</summary>
    NotReached = 58,

    /// <summary>The requested version is no longer kept or is from another group or history. Arguments: its index and
    /// the oldest available index, or 0. Both are 0 for a sharded store.</summary>
    NoHistory = 59,

    /// <summary>A sharded store could not read a key in time: it is locked or moving, or its group did not
    /// answer.</summary>
    KeyUnavailable = 195,

    /// <summary>The session has expired, was closed or never existed. Argument: the session ID.</summary>
    SessionExpired = 60,

    /// <summary>The sequence has left the session's window. Arguments: the sequence, the window.</summary>
    SequenceTooOld = 61,

    /// <summary>The table of sessions or idempotency keys is full. Argument: its size.</summary>
    SessionsFull = 62,

    /// <summary>The sequence was resolved before its command arrived, so it never runs. Argument: the
    /// sequence.</summary>
    SequenceSettled = 63,

    /// <summary>This sequence or key was used for a different command. Argument: that command's index.</summary>
    RepeatDiffers = 64,

    /// <summary>The session has used its last sequence number. Argument: the session ID.</summary>
    SequenceExhausted = 120,

    /// <summary>Another membership change is in progress. Argument: its configuration epoch.</summary>
    ChangeInProgress = 40,

    /// <summary>The configuration is not the one that the caller saw. Arguments: expected, in effect.</summary>
    ConfigurationChanged = 41,

    /// <summary>There is no joint configuration to leave. Argument: the configuration epoch.</summary>
    NotJoint = 42,

    /// <summary>The replica is not a member. Argument: the replica ID.</summary>
    NoSuchMember = 43,

    /// <summary>A member's settings are invalid. Arguments: the replica ID and its weight.</summary>
    MemberInvalid = 44,

    /// <summary>The replica's incarnation is unknown or differs from the member's. Arguments: the replica ID and the
    /// member's incarnation, or 0.</summary>
    AnotherIncarnation = 45,

    /// <summary>A new voter has not caught up as a learner. Arguments: the replica ID and its lag in entries.</summary>
    LearnerLags = 46,

    /// <summary>No voter with data would be left, or there would be too many members. Arguments: members,
    /// limit.</summary>
    NobodyCouldLead = 47,

    /// <summary>Two quorums would not intersect. Arguments: their bit masks, in order of replica ID.</summary>
    QuorumsDisjoint = 48,

    /// <summary>A quorum would be larger than all votes together. Arguments: its size, all votes.</summary>
    QuorumTooLarge = 49,

    /// <summary>One declared failure domain would hold a quorum. Arguments: the domain, its voters, a bit per
    /// member.</summary>
    QuorumInOneDomain = 80,

    /// <summary>This replica was removed from the group. Argument: the configuration without it.</summary>
    Removed = 81,

    /// <summary>This replica is a witness and does not serve requests.</summary>
    WitnessServesNothing = 82,

    /// <summary>Forced recovery is unnecessary because this replica leads a quorum. Argument: its term.</summary>
    QuorumStands = 83,

    /// <summary>An election would be impossible without a witness. Arguments: the other voters' weight and the election
    /// quorum.</summary>
    WitnessesNeeded = 84,

    /// <summary>A leadership transfer is in progress. Argument: the target.</summary>
    TransferInProgress = 65,

    /// <summary>The transfer target is not eligible to lead. Argument: the target.</summary>
    TransferTargetUnfit = 66,

    /// <summary>The transfer target is unreachable. Argument: the target, or 0 for all voters.</summary>
    TransferTargetSilent = 67,

    /// <summary>The transfer timed out. Arguments: the target and the timeout in milliseconds.</summary>
    TransferTimedOut = 68,

    /// <summary>A replica other than the target became leader. Arguments: the target (0 for any) and the
    /// leader.</summary>
    LeadershipMoved = 69,

    /// <summary>The requested entries have been trimmed. Arguments: the caller's position and the trim index.</summary>
    BelowTrim = 50,

    /// <summary>The state machine does not support snapshots.</summary>
    NoSnapshots = 51,

    /// <summary>The snapshot could not be written. Argument: errno, or 0 if application code failed.</summary>
    SnapshotFailed = 52,

    /// <summary>A call into the state machine has lasted longer than the proposal timeout. Argument: for how long, in
    /// milliseconds.</summary>
    StateMachineBusy = 130,

    /// <summary>A document operation is invalid.</summary>
    OperationMalformed = 90,

    /// <summary>The kind of object does not support the operation.</summary>
    OperationUnknown = 91,

    /// <summary>This replica holds too few rights of a bounded counter.</summary>
    TooFewRights = 92,

    /// <summary>The operation needs an order that all replicas agree on.</summary>
    NeedsOrder = 93,

    /// <summary>The counter would leave the range of 64 bits.</summary>
    CounterOutOfRange = 94,

    /// <summary>The change exceeds the size limit.</summary>
    ChangeTooLarge = 95,

    /// <summary>This replica currently has no actor ID to write to the document with.</summary>
    NoActorNumber = 96,

    /// <summary>The replica did not receive the changes that the read requires in time.</summary>
    Behind = 97,

    /// <summary>The condition of an ordered change returned false.</summary>
    ConditionFailed = 98,

    /// <summary>Other ordered changes came first each time. Argument: how often it was tried.</summary>
    OrderContended = 99,

    /// <summary>This replica's clock is too far ahead of the leader's.</summary>
    ClockAhead = 100,

    /// <summary>The object's custom type refused the operation or threw an exception, or an import left out a
    /// 0.2.0 client's removal of a text or a client's move of a purged tree node.</summary>
    RefusedByType = 101,

    /// <summary>This replica's lease on its bounded counter rights has expired.</summary>
    RightsExpired = 102,

    /// <summary>The token belongs to another document. Arguments: the token's document ID, this document's.</summary>
    TokenOfAnotherDocument = 110,

    /// <summary>A read asked for more replicas than the cluster has. Arguments: requested, members.</summary>
    TooFewMembers = 111,

    /// <summary>A change is durable here, but too few replicas confirmed a copy in time. Arguments: confirmed,
    /// requested.</summary>
    TooFewCopies = 112,

    /// <summary>A bounded counter's rights were granted to an actor ID that no replica has had. Argument: that ID.
    /// </summary>
    NoSuchActor = 113,

    /// <summary>The document was deleted after this handle was opened.</summary>
    DocumentDeleted = 119,

    /// <summary>The group's protocol does not offer this operation.</summary>
    NotSupportedByProtocol = 140,

    /// <summary>This replica is not a member of the HotStuff group, or cannot sign with its member key.</summary>
    NotSigningMember = 141,

    /// <summary>A reconfiguration keeps too few current members. Arguments: kept, required.</summary>
    TooFewMembersKept = 142,

    /// <summary>The session is pinned to another replica. Argument: the session ID.</summary>
    SessionPinned = 143,

    /// <summary>The application's validator rejected the command. With the argument 1, it is reserved for the outbox.
    /// </summary>
    InvalidCommand = 144,

    /// <summary>This replica cannot reach a quorum of the HotStuff group.</summary>
    TooFewReachable = 145,

    /// <summary>A replica cannot sign with a key that a reconfiguration needs. Argument: the replica.</summary>
    KeyNotLoaded = 146,

    /// <summary>A reconfiguration needs a replica that does not answer. Argument: the replica.</summary>
    MemberUnreachable = 147,

    /// <summary>A reconfiguration needs a replica that lags. Arguments: the replica, its missing entries.</summary>
    MemberLags = 148,

    /// <summary>The previous checkpoint signers have not endorsed the current members.</summary>
    HandoverPending = 149,

    /// <summary>A proof was requested from a group without keys.</summary>
    NoKeys = 150,

    /// <summary>This replica has applied no command at the coordinate. Argument: the index.</summary>
    NoSuchCommand = 151,

    /// <summary>This replica no longer has the log entries for the proof. Argument: the index.</summary>
    ProofUnavailable = 152,

    /// <summary>Too few members signed a checkpoint or a change of signers in time. Argument: the index.</summary>
    NoCheckpointQuorum = 153,

    /// <summary>No quorum wrote the same snapshot bytes as this replica. Argument: the index.</summary>
    SnapshotsDiffer = 154,

    /// <summary>Too few replicas still know the command's outcome. Argument: the index.</summary>
    OutcomeUnavailable = 158,

    /// <summary>No quorum has this replica's outcome. Arguments: the index and a replica with another.</summary>
    OutcomesDiffer = 159,

    /// <summary>A feed position belongs to another group, cluster or history. Argument: its index.</summary>
    ForeignFeedPosition = 160,

    /// <summary>A feed position has not been committed. Arguments: its index and the group's commit index.</summary>
    FutureFeedPosition = 161,

    /// <summary>This replica has neither a feed's next entry nor a snapshot. Argument: the index.</summary>
    FeedUnreadable = 162,

    /// <summary>A feed's snapshot was replaced or became unreadable before its end. Argument: its index.</summary>
    FeedSnapshotLost = 163,

    /// <summary>Too many consumers are waiting for the group's feed. Argument: the limit.</summary>
    TooManyFeedConsumers = 164,

    /// <summary>A list or tree has no such item or index.</summary>
    ItemNotFound = 170,

    /// <summary>A node of a tree would be moved below itself.</summary>
    MoveIntoItself = 171,

    /// <summary>A delta or version is truncated, corrupt or of an unknown format.</summary>
    DeltaInvalid = 172,

    /// <summary>A delta or version belongs to another document.</summary>
    DeltaForeign = 173,

    /// <summary>A delta exceeds the size limit. Arguments: its bytes, the limit.</summary>
    DeltaTooLarge = 174,

    /// <summary>A delta depends on changes that its receiver lacks.</summary>
    DeltaOutOfOrder = 175,

    /// <summary>A delta is older than the replica remembers, so it may have been imported before.</summary>
    DeltaExpired = 176,

    /// <summary>A local document has too many changes that no replica has confirmed.</summary>
    TooManyPendingChanges = 177,

    /// <summary>A document's token or delta is from before a restore, a new format or a forced recovery.</summary>
    AnotherHistory = 178,

    /// <summary>The command uses a member or kind that a replica's release lacks. Argument: that replica.</summary>
    NotDeployed = 180,

    /// <summary>This replica's release cannot apply an entry, or its state differs from the leader's. Argument: the
    /// entry's index.</summary>
    ReplicaPaused = 181,

    /// <summary>Serializing would lose or change a part of the command.</summary>
    NotSerializable = 182,

    /// <summary>A replica's memory budget is used up. Arguments: that replica, the percentage in use.</summary>
    MemoryFull = 206,

    /// <summary>No voter that the change keeps can apply the log. Argument: a removed replica that can.</summary>
    LastServingMember = 196,

    /// <summary>A member has not confirmed the feature level that the change needs. Arguments: that replica, the level.
    /// </summary>
    FeatureLevelTooLow = 85,

    /// <summary>A voter of a grid would have no zone. Argument: that replica.</summary>
    ZoneMissing = 86,

    /// <summary>A grid would have too few zones. Arguments: the zones with voters, the number that may fail.</summary>
    TooFewZones = 87,

    /// <summary>A grid cannot have quorum sizes. Arguments: the election size, the commit size.</summary>
    GridWithQuorumSizes = 88,

    /// <summary>This instance is a client, and no replica took the call in time.</summary>
    NoReplica = 207,

    /// <summary>The command emits effects, and the outbox is full. Arguments: its effects and their bytes.</summary>
    OutboxFull = 215,

    /// <summary>The command emits under a key that holds its share of the outbox. Arguments: the key's effects and
    /// their bytes.</summary>
    OutboxKeyFull = 216,
}

/// <summary>Explains why a request had no effect.</summary>
/// <param name="Code">The reason.</param>
/// <param name="First">The first argument, as documented for the code.</param>
/// <param name="Second">The second argument, as documented for the code.</param>
public readonly record struct Refusal(RefusalCode Code, ulong First = 0, ulong Second = 0)
{
    /// <summary>Whether the same call can succeed after a delay, because the cause is an election, overload, lag or
    /// an unreachable replica. False if the call, the handle or the configuration must change first.</summary>
    public bool IsTransient => TransientRefusals.Contains(Code);

    /// <summary>The evidence that is missing.</summary>
    public string MissingEvidence => RefusalText.Of(Code).Missing;

    /// <summary>The fact that cannot be established without that evidence.</summary>
    public string CannotKnow => RefusalText.Of(Code).CannotKnow;

    /// <summary>The invariant that answering anyway would put at risk.</summary>
    public string AtRisk => RefusalText.Of(Code).AtRisk;

    /// <summary>The cause and remedy. The wording may change, so programs should use <see cref="Code"/>.</summary>
    public string Statement =>
        string.Format(CultureInfo.InvariantCulture, RefusalText.StatementOf(this), First, Second);

    /// <summary>Throws unless the code is None, for calls that return only a refusal.</summary>
    /// <exception cref="InvalidOperationException">The call was refused. The message says why.</exception>
    public void EnsureSuccess()
    {
        if (Code != RefusalCode.None)
        {
            throw new InvalidOperationException($"Refused ({this})");
        }
    }

    /// <summary>Code and statement, or "None".</summary>
    public override string ToString() => Code == RefusalCode.None ? nameof(RefusalCode.None) : $"{Code}: {Statement}";
}
