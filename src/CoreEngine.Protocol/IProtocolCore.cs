using System;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Modes;
using CoreEngine.Protocol.Log;

namespace CoreEngine.Protocol;

/// <summary>The result of a batch of proposals: a prefix is appended and the rest is refused.</summary>
/// <param name="Accepted">The length of the appended prefix.</param>
/// <param name="FirstIndex">The index of its first entry.</param>
/// <param name="Refusal">Why the rest was refused. On NotLeader the loop forwards it.</param>
internal readonly record struct ProposeResult(int Accepted, ulong FirstIndex, ulong Term, Refusal Refusal);

/// <summary>The result of handling a message. Rejections are counted; bad input never asserts or throws.</summary>
internal enum ReceiveResult : byte
{
    Accepted,

    /// <summary>Well formed, but from an older term or round, and ignored.</summary>
    Stale,

    /// <summary>From a non-member, or addressed to another replica.</summary>
    Stranger,

    /// <summary>The body does not parse or is inconsistent.</summary>
    Malformed,

    /// <summary>Would change a committed entry or shows two leaders in one term. The group must stop.</summary>
    Contradiction,

    /// <summary>The group's feature level is too new for this build, so this replica must stop (Raft S57).</summary>
    NewerLevel,
}

/// <summary>
/// A protocol as a deterministic state machine, with no clock, thread or I/O of its own. The same events produce the
/// same <see cref="Outputs"/>, byte for byte.
/// </summary>
/// <remarks>
/// Single-threaded. Each turn, one pass of the shard's loop, starts with <see cref="Tick"/>, which sets the time for
/// the calls that follow. At the end of the turn the loop carries out the outputs in order and clears them.
/// </remarks>
internal interface IProtocolCore
{
    /// <summary>When the next tick is needed, in monotonic nanoseconds.</summary>
    long Deadline { get; }

    CoreStatus Status { get; }

    /// <summary>The votes that elected this replica; default unless it leads a Raft group.</summary>
    AuthorityCertificate Authority => default;

    /// <summary>See <see cref="Raft.Succession.OverlapNs"/>; null unless it is a confirmed Raft leader.</summary>
    long? OverlapNs => null;

    /// <summary>Figures for diagnosing a group that makes no progress.</summary>
    CoreProgress Progress { get; }

    /// <summary>Advances time, which drives elections, heartbeats and step-downs.</summary>
    void Tick(long monotonicNs, long wallNs, Outputs outputs);

    /// <summary>Reports that all writes up to and including <paramref name="ticket"/> are fsynced.</summary>
    void Persisted(ulong ticket, Outputs outputs);

    /// <summary>
    /// Reports whether the disk has space for more entries. Call it after the tick; it may be repeated.
    /// </summary>
    void ReportSpace(bool hasSpace);

    /// <summary>Lowers the limit on entry bytes in flight per follower, because other groups share the links.</summary>
    void ReportCredit(int inflightBytes);

    /// <summary>Sends a commit notice that a Raft leader is holding back with the next tick.</summary>
    void HastenCommitNotice()
    {
    }

    /// <summary>Reports that the state machine has applied all entries up to <paramref name="index"/>.</summary>
    void Applied(ulong index, Outputs outputs);

    /// <summary>Requests a read index. The result is a <see cref="ReadOutcome"/> with the same ID.</summary>
    void Read(ulong readId, Outputs outputs, ReadKind kind = ReadKind.Barrier);

    /// <summary>Reports that a request in <see cref="Outputs.Loads"/> was read into the peer's buffer.</summary>
    /// <param name="last">The last entry read; less than <paramref name="first"/> if none could be read.</param>
    void Loaded(uint peer, ulong first, ulong last, Outputs outputs);

    /// <summary>Reports a corrupt entry on disk, before <see cref="Loaded"/>.</summary>
    /// <param name="last">The last entry of the failed read.</param>
    /// <returns>False if no peer can supply the entry, so the group must stop.</returns>
    bool Unreadable(ulong first, ulong last, Outputs outputs);

    /// <summary>Encodes the configuration at an applied index as a snapshot section.</summary>
    /// <returns>False if that configuration is not known; try a later index.</returns>
    bool TryConfigurationAt(ulong index, out ReadOnlyMemory<byte> section);

    /// <summary>
    /// Deletes a log prefix covered by a durable snapshot. Call it after the turn's messages are sent.
    /// </summary>
    void Trim(in TrimCertificate proof, Outputs outputs);

    /// <summary>
    /// Reports that the state machine was restored from a snapshot. The applied index moves to it, and so do all other
    /// frontiers if the log is shorter or conflicts.
    /// </summary>
    /// <param name="configuration">The snapshot's configuration section.</param>
    /// <returns>False if the configuration is invalid.</returns>
    bool Install(in TrimCertificate proof, ReadOnlyMemory<byte> configuration, Outputs outputs);

    /// <summary>Reports that the link to a peer came up or went down. Messages in flight may be lost.</summary>
    void LinkChanged(uint peer, bool connected, Outputs outputs);
}

/// <summary>This replica's view of its group.</summary>
/// <param name="Leader">The leader of the current term; 0 if unknown.</param>
/// <param name="RemovedAt">The epoch of the configuration that removed this replica, or 0.</param>
/// <param name="Repair">The progress of log repair; default if the log is intact.</param>
internal readonly record struct CoreStatus(
    Role Role, ulong Term, uint Leader, Mode Mode, ulong RemovedAt = 0, RepairStatus Repair = default)
{
    internal bool IsRemoved => RemovedAt != 0;
}

/// <summary>Figures for diagnosing a group's progress. Times are monotonic nanoseconds.</summary>
/// <param name="QuorumContactNs">When a quorum, including this replica, was last heard from.</param>
/// <param name="DiskWaitsSinceNs">When the disk last made progress; 0 if no write is pending.</param>
/// <param name="Elections">The number of this replica's campaigns.</param>
/// <param name="ReadRounds">Leader: the read rounds started in this term.</param>
/// <param name="LagMax">Leader: the number of entries that the slowest voter is known to lack.</param>
/// <param name="ClosedStamp">The timestamp of the last entry known to be committed, or 0.</param>
/// <param name="IsLeased">Whether this replica holds a lease.</param>
/// <param name="IsQuiescent">Whether silence is expected; see <see cref="Raft.Quiescence"/>.</param>
/// <param name="FullReplica">HotStuff: the replica whose full disk stops this one's writes, or 0.</param>
/// <param name="MissingInitialMembers">The initial members that bootstrap waits for, one bit each in ID order.</param>
/// <param name="DiskLagsSinceNs">Since when the disk has lacked a committed entry, or 0.</param>
/// <param name="Unreached">A leader that commits nothing: the voters that get no entries, by member index.</param>
/// <param name="StalledDisks">Likewise, the voters whose disks complete nothing.</param>
internal readonly record struct CoreProgress(
    long QuorumContactNs,
    long DiskWaitsSinceNs,
    ulong Elections,
    ulong ReadRounds,
    ulong LagMax,
    ulong ClosedStamp = 0,
    bool IsLeased = false,
    bool IsQuiescent = false,
    uint FullReplica = 0,
    ulong MissingInitialMembers = 0,
    long DiskLagsSinceNs = 0,
    ulong Unreached = 0,
    ulong StalledDisks = 0);

/// <summary>A replica's role in its group.</summary>
internal enum Role : byte
{
    Follower = 0,
    PreCandidate,
    Candidate,
    Leader,
}

/// <summary>How a read index is confirmed.</summary>
internal enum ReadKind : byte
{
    /// <summary>By a quorum, after the request.</summary>
    Barrier = 0,

    /// <summary>By the leader's lease.</summary>
    Lease,

    /// <summary>Like Barrier, but for one key, so the leader need not have committed in its term.</summary>
    Key,
}
