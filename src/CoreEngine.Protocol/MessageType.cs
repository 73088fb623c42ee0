namespace CoreEngine.Protocol;

/// <summary>What a frame carries; the byte on the wire. Values below 16 belong to the transport.</summary>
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

    /// <summary>The leader holds what was handed on, at the level that the proposal asked for: not committed.</summary>
    ForwardAnswer = 48,

    /// <summary>What was handed on comes back whole: another leader is to have it.</summary>
    ForwardReturn = 51,

    /// <summary>A member to who is none any more: the configuration without it.</summary>
    Removed = 42,

    /// <summary>The leader to a member that has refused what follows its last acknowledgement: up to where that went.
    /// </summary>
    Forgotten = 53,

    /// <summary>The sender means something else by this group ID; the body is its identity.</summary>
    GroupMismatch = 54,

    /// <summary>An application's request or reply; see <see cref="Wire.CallBody"/>.</summary>
    Call = 56,

    /// <summary>A founder asks the others which life of theirs takes part.</summary>
    FoundRequest = 43,

    /// <summary>A row of the answer.</summary>
    FoundReply = 44,

    /// <summary>The leader tells a follower that holds all of its log to campaign at once.</summary>
    TimeoutNow = 26,

    /// <summary>A follower asks the leader to hand over; or the leader says why it did not.</summary>
    Transfer = 27,

    RepairRequest = 34,
    RepairReply = 35,

    /// <summary>The digest of the sender's state at an index.</summary>
    DigestNotice = 36,

    /// <summary>A host's change of members, handed to the leader.</summary>
    MemberRequest = 45,

    /// <summary>Which entry it became there.</summary>
    MemberReply = 46,

    /// <summary>A life of a replica was refused: does a group that you know count on it?</summary>
    LifeRequest = 49,

    /// <summary>A committed configuration of the group names that life.</summary>
    LifeReply = 50,

    /// <summary>Of a document: the sequence says what, see <see cref="Crdt.Sync.SyncMessage"/>.</summary>
    Document = 52,

    /// <summary>A piece of a snapshot, from a leader whose log no longer holds what the member needs.</summary>
    InstallSnapshot = 30,

    /// <summary>How far the member has come with it.</summary>
    InstallReply = 31,

    HotStuffProposal = 64,
    HotStuffVote = 65,
    HotStuffTimeout = 66,
    HotStuffCertificates = 67,
    HotStuffBatch = 68,
    HotStuffFetch = 69,
    HotStuffBlock = 70,
    HotStuffEvidence = 71,

    /// <summary>The range of committed entries that the sender can supply.</summary>
    HotStuffStatus = 80,

    /// <summary>Requests log records, starting at the index in the sequence field.</summary>
    HotStuffSyncRequest = 81,

    /// <summary>The requested records, or none if they are unavailable.</summary>
    HotStuffSyncReply = 82,

    /// <summary>Asks a peer for the certificate of its newest snapshot.</summary>
    SnapshotQuery = 88,

    /// <summary>That certificate, or nothing if the peer has no snapshot.</summary>
    SnapshotOffer = 89,

    SnapshotChunkRequest = 90,
    SnapshotChunk = 91,

    /// <summary>A step towards a checkpoint's threshold signature.</summary>
    ThresholdSigning = 92,
}
