namespace CoreEngine.Protocol;

/// <summary>The type byte of a frame. Values below 16 belong to the transport.</summary>
internal enum MessageType : byte
{
    PreVoteRequest = 16,
    PreVoteReply = 17,
    VoteRequest = 18,
    VoteReply = 19,
    AppendEntries = 20,
    AppendReply = 21,
    ReadIndexRequest = 22,
    ReadIndexReply = 23,
    Forward = 24,
    ForwardReply = 25,
    Quiesce = 28,
    NodeBeat = 29,

    /// <summary>A forwarded proposal has reached the durability that it asked for, but is not committed.</summary>
    ForwardAnswer = 48,

    /// <summary>Returns a forwarded proposal, so that it can be sent to another leader.</summary>
    ForwardReturn = 51,

    /// <summary>Tells a replica the epoch of the configuration that removed it.</summary>
    Removed = 42,

    /// <summary>
    /// Tells a follower that it has lost acknowledged entries; see <see cref="Raft.RollbackDetection"/>.
    /// </summary>
    Forgotten = 53,

    /// <summary>The sender means something else by this group ID; the body is its identity.</summary>
    GroupMismatch = 54,

    /// <summary>An application's request or reply; see <see cref="Wire.CallBody"/>.</summary>
    Call = 56,

    /// <summary>How many replicas the sender wants, and whether it asks to be added.</summary>
    Intent = 57,

    /// <summary>The sender's cluster does not list the receiver's data directory.</summary>
    Exclusion = 58,

    /// <summary>See <see cref="Raft.RecoveryFence"/>.</summary>
    FenceRequest = 59,
    FenceReply = 60,

    /// <summary>An initial member requests the other initial members' incarnations.</summary>
    FoundRequest = 43,

    /// <summary>Names the incarnation of one member.</summary>
    FoundReply = 44,

    /// <summary>The leader tells a follower that holds all of its log to campaign at once.</summary>
    TimeoutNow = 26,

    /// <summary>A follower's request for a leadership transfer, or the leader's refusal.</summary>
    Transfer = 27,

    RepairRequest = 34,
    RepairReply = 35,

    /// <summary>The digest of the sender's state at an index.</summary>
    DigestNotice = 36,

    /// <summary>The leader's log is durable up to an index; see <see cref="Raft.PairQuorum"/>.</summary>
    DurableNotice = 37,

    /// <summary>A membership change, forwarded to the leader.</summary>
    MemberRequest = 45,

    /// <summary>The log entry that the change became.</summary>
    MemberReply = 46,

    /// <summary>Asks whether any group's configuration contains an incarnation that the sender rejected.</summary>
    LifeRequest = 49,

    /// <summary>Confirms that a committed configuration of the group contains that incarnation.</summary>
    LifeReply = 50,

    /// <summary>A document message. The sequence field holds its <see cref="Crdt.Sync.SyncMessage"/> type.</summary>
    Document = 52,

    /// <summary>A snapshot chunk, for a member that needs entries which the leader has trimmed.</summary>
    InstallSnapshot = 30,

    /// <summary>The snapshot offset that the member needs next.</summary>
    InstallReply = 31,

    HotStuffProposal = 64,
    HotStuffVote = 65,
    HotStuffTimeout = 66,
    HotStuffCertificates = 67,
    HotStuffBatch = 68,
    HotStuffFetch = 69,
    HotStuffBlock = 70,
    HotStuffEvidence = 71,

    /// <summary>Tells a batch's origin which of its commands the sender's validator rejects.</summary>
    HotStuffRejection = 72,

    /// <summary>Asks which height a linearizable read must wait for; see <see cref="HotStuff.ReadQuorum"/>.</summary>
    HotStuffReadQuery = 73,
    HotStuffReadAnswer = 74,

    /// <summary>The range of committed entries that the sender can supply.</summary>
    HotStuffStatus = 80,

    /// <summary>Requests log records, starting at the index in the sequence field.</summary>
    HotStuffSyncRequest = 81,

    /// <summary>The requested records, or none if they are unavailable.</summary>
    HotStuffSyncReply = 82,

    /// <summary>Asks whether the peer holds the private key for the public key in the body.</summary>
    HotStuffKeyQuery = 86,

    /// <summary>The same public key, with the answer in the sequence field.</summary>
    HotStuffKeyReply = 87,

    /// <summary>Asks a peer for the certificate of its newest snapshot.</summary>
    SnapshotQuery = 88,

    /// <summary>That certificate, or nothing if the peer has no snapshot.</summary>
    SnapshotOffer = 89,

    SnapshotChunkRequest = 90,
    SnapshotChunk = 91,

    /// <summary>A step towards a checkpoint's threshold signature.</summary>
    ThresholdSigning = 92,

    /// <summary>Asks for a signature of the outcome at an index.</summary>
    OutcomeQuery = 93,
    OutcomeAnswer = 94,
}
