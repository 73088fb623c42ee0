using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Time;

namespace CoreEngine.Protocol.Raft;

/// <summary>The operations that only Raft has. Tracing wraps this interface.</summary>
internal interface IRaftCore : IProtocolCore, ILeaseHolder
{
    /// <summary>
    /// Whether the idle group has stopped ticks and messages and relies on <see cref="PeerChanged"/>.
    /// </summary>
    bool IsQuiescent { get; }

    /// <summary>Handles a message from another replica.</summary>
    ReceiveResult Receive(in Message message, Outputs outputs);

    /// <summary>Whether repair copies of entries are being written to disk.</summary>
    bool IsCopying { get; }

    /// <summary>A mask, by member index, of the members that need a snapshot; 0 unless this replica leads.</summary>
    ulong SnapshotPeers { get; }

    /// <summary>What identifies this replica's data directory in a reply to the leader.</summary>
    (ulong Incarnation, ushort Flags) ReplyIdentity { get; }

    /// <summary>The source of timestamps for entries appended in this turn.</summary>
    LogTime Time { get; }

    /// <summary>Whether a tick at this time would start an election that involves other replicas.</summary>
    bool IsCampaignDue(long monotonicNs);

    /// <summary>Postpones the campaign by an election timeout, because the shard is busy.</summary>
    void HoldCampaign(long monotonicNs);

    /// <summary>Reports the shard's load, before the tick.</summary>
    /// <param name="isCrowded">It leads enough active groups to offer <see cref="SlowHeartbeats"/>.</param>
    /// <param name="noticeDelayNs">How long a commit notice may wait for the next entries; 0 for the default.</param>
    void ReportLoad(bool isCrowded, long noticeDelayNs);

    /// <summary>Reports, before a heartbeat, whether bulk bytes have arrived from its sender since the last.</summary>
    void ReportReceiving(bool isReceiving);

    /// <summary>Reports when the shard's log last completed a write. One that waits behind other groups' writes shows
    /// a busy disk, not a stalled one.</summary>
    void ReportLogProgress(long monotonicNs);

    /// <inheritdoc cref="FollowerAppend.ReportOverdue"/>
    void ReportOverdue(Outputs outputs);

    /// <inheritdoc cref="RoleCauses"/>
    RoleCauses Causes { get; }

    /// <inheritdoc cref="SlowHeartbeats.DefersDurable"/>
    bool DefersDurable { get; }

    /// <inheritdoc cref="SlowHeartbeats.AreOn"/>
    bool HasSlowHeartbeats { get; }

    /// <summary>Appends a prefix of the batch, if this replica leads.</summary>
    ProposeResult Propose(ProposalReader proposals, Outputs outputs);

    /// <summary>
    /// Starts a membership change on the leader. It is complete when its entry commits or, for an automatic joint
    /// configuration, when the following configuration commits.
    /// </summary>
    ChangeResult ChangeMembers(MemberChange change, Outputs outputs);

    /// <inheritdoc cref="ForcedRecovery"/>
    ChangeResult ForceRecovery(Outputs outputs);

    /// <inheritdoc cref="RuntimeCorruption.Rewrite"/>
    ulong Rewrite(ulong first, ulong last, Outputs outputs);

    /// <summary>
    /// Starts a leadership transfer. A <see cref="TransferOutcome"/> with the same ID reports the result.
    /// </summary>
    /// <param name="transferId">Not 0.</param>
    /// <param name="target">The new leader; 0 for the most suitable member.</param>
    /// <param name="withinNs">The timeout, after which the old leader resumes. Positive.</param>
    void Transfer(ulong transferId, uint target, long withinNs, Outputs outputs, TransferKind kind = default);

    /// <summary>Reports the liveness of another replica's node. The replica need not be a member.</summary>
    /// <param name="wasLost">Whether the node was silent or restarted since the last report.</param>
    void PeerChanged(uint peer, PeerLiveness level, bool wasLost);

    /// <summary>Reports that the transport did not accept an append that begins with this entry.</summary>
    void AppendRefused(uint peer, ulong first);

    /// <summary>Asks for an on-demand feature level. The leader enters it once all members support it.</summary>
    void RequestLevel(int level);

    /// <summary>The replica's member index in the current configuration; -1 for a non-member.</summary>
    int IndexOf(uint replica);

    /// <summary>The replica ID at a member index.</summary>
    uint ReplicaAt(int member);

    /// <summary>The highest index that is durable on every member; 0 unless this replica leads.</summary>
    ulong SlowestNeed();

    /// <summary>What this replica knows about another member.</summary>
    PeerProgress ProgressOf(uint replica);

    /// <summary>Commits up to a received, durable snapshot if the log contains its last entry.</summary>
    /// <returns>
    /// False if it does not: restore the state machine, then call <see cref="IProtocolCore.Install"/>.
    /// </returns>
    bool TryFastForward(in TrimCertificate proof, Outputs outputs);
}
