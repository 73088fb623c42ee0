using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Time;

namespace CoreEngine.Protocol.Raft;

/// <summary>The operations that only Raft has. Tracing wraps this interface.</summary>
internal interface IRaftCore : IProtocolCore, ILeaseHolder
{
    /// <summary>The group rests: it wants no tick, sends nothing, and relies on <see cref="PeerChanged"/>.</summary>
    bool IsQuiescent { get; }

    /// <summary>A message arrived.</summary>
    ReceiveResult Receive(in Message message, Outputs outputs);

    /// <summary>Copies of entries are on their way to the medium.</summary>
    bool IsCopying { get; }

    /// <summary>Members that need what the log has given up, by place, as this leader knows them; none when it does not
    /// lead.</summary>
    ulong SnapshotPeers { get; }

    /// <summary>The time that entries appended in this turn are stamped with.</summary>
    LogTime Time { get; }

    /// <summary>The next <see cref="IProtocolCore.Tick"/> at this time would begin an election that others take part
    /// in.</summary>
    bool IsCampaignDue(long monotonicNs);

    /// <summary>The shard has no time for one now: another election timeout passes first.</summary>
    void HoldCampaign(long monotonicNs);

    /// <summary>Tells how loaded the shard is, before the tick.</summary>
    /// <param name="isCrowded">It leads enough active groups to offer <see cref="SlowHeartbeats"/>.</param>
    /// <param name="noticeDelayNs">How long a commit notice may wait for the next entries; 0 for the default.</param>
    void LoadNoted(bool isCrowded, long noticeDelayNs);

    /// <inheritdoc cref="SlowHeartbeats.DefersDurable"/>
    bool DefersDurable { get; }

    /// <inheritdoc cref="SlowHeartbeats.AreOn"/>
    bool HasSlowHeartbeats { get; }

    /// <summary>Appends a prefix of the batch, if this replica leads.</summary>
    ProposeResult Propose(ProposalReader proposals, Outputs outputs);

    /// <summary>Asks the leader to change the members. The change is decided when its entry is committed and, where
    /// it goes through a joint configuration that ends by itself, the one after it.</summary>
    ChangeResult ChangeMembers(MemberChange change, Outputs outputs);

    /// <summary>An operator's word that a quorum is lost for good: begins again with this replica alone. What only the
    /// lost ones held is lost.</summary>
    ChangeResult ForceRecovery(Outputs outputs);

    /// <summary>Entries cannot be read on the medium any more and are still in memory: copies of them are written, as
    /// many as go at once.</summary>
    /// <returns>The last of them; below <paramref name="first"/> when none can be written now.</returns>
    ulong Rewrite(ulong first, ulong last, Outputs outputs);

    /// <summary>
    /// Asks for another leader; the answer is a <see cref="TransferOutcome"/> with the same id, within the time.
    /// </summary>
    /// <param name="transferId">Not 0.</param>
    /// <param name="target">Who is to lead; 0: whoever is fittest.</param>
    /// <param name="withinNs">Afterwards the old leader goes on. Positive.</param>
    void Transfer(ulong transferId, uint target, long withinNs, Outputs outputs);

    /// <summary>What is known of another replica's node has changed, or is told again.</summary>
    /// <param name="peer">The replica, member of this group or not.</param>
    /// <param name="level">What is known now.</param>
    /// <param name="wasLost">It was silent in between, or has begun another life.</param>
    void PeerChanged(uint peer, PeerLiveness level, bool wasLost);

    /// <summary>Asks for an on-demand feature level. The leader enters it once all members support it.</summary>
    void RequestLevel(int level);

    /// <summary>The place of a member in the configuration in effect; -1 for who is none.</summary>
    int PlaceOf(uint replica);

    /// <summary>The member at a place.</summary>
    uint ReplicaAt(int place);

    /// <summary>What every member has certified to hold, as this leader knows it; 0 when it does not lead.</summary>
    ulong SlowestNeed();

    /// <summary>What this replica knows about another member.</summary>
    PeerProgress ProgressOf(uint replica);

    /// <summary>A snapshot from elsewhere is durable here. When the log holds its last entry, C rises to it and the
    /// entries are applied as always.</summary>
    /// <returns>False when the log does not hold it: the machine must be restored, then <see
    /// cref="IProtocolCore.Install"/>.</returns>
    bool TryFastForward(in TrimCertificate proof, Outputs outputs);
}
