using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Time;

namespace CoreEngine.Protocol.Raft;

/// <summary>One replica's state for one Raft group (Raft paper, figure 2). The rule classes update it.</summary>
/// <remarks>
/// A turn is one pass of the shard's loop and starts with a tick. Times are monotonic nanoseconds unless stated
/// otherwise. Arrays and bit masks of members use the member index in <see cref="Configuration"/>.
/// </remarks>
internal sealed class RaftState
{
    internal readonly RaftOptions Options;

    /// <summary>Seeded from the options, so that a run is repeatable.</summary>
    internal readonly Prng Random;

    /// <summary>The appended, durable, applied, committed and trimmed log indexes.</summary>
    internal readonly Frontiers Frontiers = new();

    /// <summary>The in-memory log: the terms of all entries and the records of the newest.</summary>
    internal readonly LogSuffix Log;

    /// <summary>Maps each entry write in flight to the last log index that it makes durable.</summary>
    internal readonly AppendTickets Appends = new();

    /// <summary>Leader: reads that wait for a heartbeat round, in round order.</summary>
    internal readonly ReadQueue Reads;

    /// <summary>Follower: local reads that wait for the leader's read index, in request order.</summary>
    internal readonly ReadQueue ForwardedReads;

    /// <summary>Follower: read replies whose index is not committed yet. Null until needed.</summary>
    internal Queue<(ulong Sequence, ReadCertificate Proof)>? HeldReplies;

    /// <summary>Leader: single-key reads, which wait for a round but not for the no-op entry to commit.</summary>
    internal ReadQueue KeyReads = ReadQueue.None;

    /// <summary>The lease of this replica and of earlier leaders. A shared empty object if unused.</summary>
    internal readonly LeaseState Lease;

    /// <summary>Possible state loss and the progress of log repair.</summary>
    internal readonly RepairState Repair;

    /// <summary>Timestamps new entries. Never decreases, and observes the timestamps of received entries.</summary>
    internal HybridClock Clock;

    /// <summary>currentTerm. Never decreases.</summary>
    internal ulong Term;

    /// <summary>votedFor in <see cref="Term"/>, or 0. Set at most once per term.</summary>
    internal uint Vote;

    /// <summary>Becomes Leader only from Candidate, with an election quorum in <see cref="Grants"/>.</summary>
    internal Role Role;

    /// <summary>The ID of the current leader, which may be this replica; 0 if no live leader is known.</summary>
    internal uint Leader;

    /// <summary>The leader seen in <see cref="Term"/>, or 0. A second one violates election safety.</summary>
    internal uint LeaderOfTerm;

    /// <summary>Whether any leader has been known since this core was created.</summary>
    internal bool WasLed;

    /// <summary>The flags of its bootstrap requests, which mean nothing to Raft.</summary>
    internal ushort BootstrapFlags;

    /// <summary>When the wait of <see cref="ColdStart"/> ends; null until it begins.</summary>
    internal long? ColdUntilNs;

    /// <summary>The certificate for the commit index; default until the first commit is known.</summary>
    internal CommitCertificate CommitProof;

    /// <summary>Follower: the leader's highest certificate in this term that arrived before its entries.</summary>
    internal CommitCertificate EarlyProof;

    /// <summary>Proves this replica's leadership; default unless it leads.</summary>
    internal AuthorityCertificate Authority;

    /// <summary>
    /// The commit index recovered from disk, capped at the log's end. No leader may truncate up to it, but it has no
    /// certificate. 0 if log entries may be lost: the remaining ones may have been overwritten by the lost ones.
    /// </summary>
    internal readonly ulong CommitFloor;

    /// <summary>The time of this turn. Never decreases.</summary>
    internal long NowNs;

    /// <summary>The wall time for new entries in this turn; see <see cref="LogTime"/>.</summary>
    internal long WallNs;

    /// <summary>The number of ticks so far.</summary>
    internal ulong Turn;

    /// <summary>Drawn at random from the configured range whenever the election timer restarts.</summary>
    internal long ElectionTimeoutNs;

    /// <summary>When a replica that is neither leader nor quiescent starts a pre-vote.</summary>
    internal long ElectionDeadlineNs;

    /// <summary>The elections since a leader was last known, up to the number that lengthens the timeout.</summary>
    internal int ElectionsWithoutLeader;

    /// <summary>The deadline has been moved for another replica's campaign since the timer restarted.</summary>
    internal bool HasDeferredCampaign;

    /// <summary>When term and vote were last written, and how long the last completed such write took.</summary>
    internal long HardStateNs;
    internal long VoteWriteNs;

    /// <summary>Added to the election timeout; see <see cref="ElectionPriority"/>.</summary>
    internal long PriorityDelayNs;

    /// <summary>When the leader was last heard from, or this replica stepped down. Quiescence adjusts it.</summary>
    internal long LeaderContactNs;

    /// <summary>Leader: the earliest time of the next periodic heartbeat.</summary>
    internal long HeartbeatDeadlineNs;

    /// <summary>The members that granted the vote or pre-vote. Our own vote counts only once it is durable.</summary>
    internal ulong Grants;

    /// <summary>Counts pre-vote rounds, so that grants from an earlier round are ignored.</summary>
    internal ulong Campaign;

    /// <summary>The ticket for the next disk write. Tickets increase by one, in write order.</summary>
    internal ulong NextTicket = 1;

    /// <summary>All writes up to this ticket are fsynced. Less than <see cref="NextTicket"/>.</summary>
    internal ulong DurableTicket;

    /// <summary>The ticket of the latest write of term and vote.</summary>
    internal ulong HardStateTicket;

    /// <summary>Follower: the log matches this term's leader up to this index. Reset in each term.</summary>
    internal ulong Matched;

    /// <summary>Follower: the durable index last acknowledged to this term's leader.</summary>
    internal ulong Acknowledged;

    /// <summary>The highest index of a durable notice in this term: sent by a leader, accepted by a follower.</summary>
    internal ulong LeaderDurable;

    /// <summary>Follower: the highest read round received from this term's leader.</summary>
    internal ulong RoundSeen;

    /// <summary>Leader: the latest read round started in this term, and the turn that started it.</summary>
    internal ulong Round;
    internal ulong RoundTurn;

    /// <summary>
    /// Follower: the sequence number of the latest read request, and the turn that sent it. Starts at random, so that
    /// replies to requests from before a restart do not match.
    /// </summary>
    internal ulong Request;
    internal ulong RequestTurn;

    /// <summary>When the latest read round started on a leader, or a follower sent its latest read request.</summary>
    internal long ReadSentNs;

    /// <summary>Leader: the latest read round has been sent only to a quorum.</summary>
    internal bool IsRoundNarrow;

    /// <summary>When the disk last completed a write or had none pending.</summary>
    internal long DiskProgressNs;

    /// <summary>Whether the disk has space for more entries, as reported by the loop.</summary>
    internal bool HasSpace = true;

    /// <summary>When the disk became full or this replica was elected, whichever is later.</summary>
    internal long FullSinceNs;

    /// <summary>How long a leader with a full disk stays. Doubles with each such step-down.</summary>
    internal long FullTimeoutNs;

    internal StallState Stall;

    /// <summary>The leadership transfer in progress, if any.</summary>
    internal readonly TransferState Transfer = new();

    /// <summary>This replica's write and fsync latency.</summary>
    internal readonly FlushMeter Flush = new();

    /// <summary>
    /// Leader: when its disk became much slower than its peers' (0 if it is not), the number of latency samples at that
    /// time, and how long it waits before transferring leadership.
    /// </summary>
    internal long SlowSinceNs;
    internal long SlowSinceCount;
    internal long SlowTimeoutNs;

    /// <summary>
    /// Leader: followers may not know the new commit index. The next tick notifies those with waiting callers; the
    /// others learn it from the next append, or at <see cref="NoticeDeadlineNs"/>.
    /// </summary>
    internal bool IsNoticeOwed;
    internal long NoticeDeadlineNs;

    /// <summary>
    /// The leader sends no heartbeats and followers run no election timer; see <see cref="Quiescence"/>.
    /// </summary>
    internal bool IsQuiescent;

    /// <summary>
    /// As leader this replica offered quiescence or slow heartbeats, and it has followed no leader since. Some follower
    /// may therefore still rely on its node's heartbeats.
    /// </summary>
    internal bool MayBeTrusted;

    /// <summary>The shard leads so many active groups that it offers <see cref="SlowHeartbeats"/>.</summary>
    internal bool IsCrowded;

    /// <summary>Follower: has accepted slow heartbeats and stretched its election timeout.</summary>
    internal bool TrustsLeaderNode;

    /// <summary>Replaces <see cref="RaftOptions.NoticeDelayNs"/> if it is longer. 0 unless the shard is busy.</summary>
    internal long BusyNoticeDelayNs;

    /// <summary>Leader: the last heartbeat interval sent a quiesce request in place of a heartbeat.</summary>
    internal bool WasQuiesceRequested;

    /// <summary>Leader: when the group was last active.</summary>
    internal long QuietSinceNs;

    /// <summary>Leader: a follower waits for the commit notice; see <see cref="Progress.Awaited"/>.</summary>
    internal bool IsNoticeAwaited;

    internal RaftState(RaftOptions options, in RaftRecovery recovered)
    {
        options.Verify();
        Options = options;
        Random = new Prng(options.Seed);
        Log = recovered.Log;
        Term = recovered.Term;
        Vote = recovered.Vote;
        bool mayHaveLostLog = (recovered.PossibleLoss & StateLoss.Log) != 0;
        CommitFloor = mayHaveLostLog ? 0 : ulong.Min(recovered.Commit, Log.LastIndex);
        if (Log.Configurations.Base.Epoch == 0)
        {
            Log.Configurations.SetBase(options.First);
        }

        Request = Random.Next() >> 1;

        // Derived from Request: another draw from the main generator would change every seeded timeout.
        Repair = new RepairState(recovered.PossibleLoss, new Prng(Request).Next() >> 1);
        Configuration = Configuration.None;
        Quorum = new QuorumSystem(Configuration);
        Peers = [];
        Self = -1;
        ConfigurationRule.Follow(this);
        if (options.InitialMembers is { } planned)
        {
            InitialIncarnations = new ulong[planned.Members.Length];
            IncarnationDigests = new uint[planned.Members.Length];
        }

        Reads = new ReadQueue(options.ReadsMax);
        ForwardedReads = new ReadQueue(options.ReadsMax);
        bool isTimed = options.LeaseNs > 0 || options.CloseTargetNs > 0;
        Lease = isTimed ? new LeaseState(options.ReadsMax) : LeaseState.None;
        FullTimeoutNs = options.StallNs;
        SlowTimeoutNs = options.StallNs;
        if (recovered.Base.IsValid)
        {
            Frontiers.Recover(new SyncCompletion(Log.LastIndex), recovered.Base);
            CommitProof = Frontiers.Proof;
            Clock.Observe(CommitProof.Stamp);
        }
        else
        {
            Frontiers.Recover(new SyncCompletion(Log.LastIndex));
        }

        if (recovered.Proof.IsValid && recovered.Proof.Index > CommitIndex)
        {
            CommitProof = recovered.Proof;
            Frontiers.Commit(CommitProof);
            Log.Configurations.Commit(CommitIndex);
        }

        if (Log.FirstCached <= Log.LastIndex)
        {
            Clock.Observe(Log.StampAt(Log.LastIndex));
        }

        Invariant.Holds(Log.LastTerm <= Term);
    }

    /// <summary>The latest configuration in the log, committed or not; see <see cref="ConfigurationRule"/>.</summary>
    internal Configuration Configuration { get; private set; }

    /// <summary>The quorums of <see cref="Configuration"/>.</summary>
    internal QuorumSystem Quorum { get; private set; }

    /// <summary>This replica's member index; -1 if it is not a member.</summary>
    internal int Self { get; private set; }

    /// <summary>One per member; this replica's is unused. Replication fields are valid only on the leader.</summary>
    internal Progress[] Peers { get; private set; }

    internal ulong ConfigEpoch => Configuration.Epoch;

    /// <summary>The incarnation under which this replica votes and acknowledges.</summary>
    internal ulong Incarnation => ForcedRecovery.IncarnationOf(this);

    /// <summary>Whether this replica is the only voter, so that no other can lead.</summary>
    internal bool IsAlone => Quorum.VoterCount == 1 && Quorum.IsVoter(Self);

    /// <summary>
    /// The incarnation of each planned initial member, 0 if unknown. Null unless this replica has yet to bootstrap the
    /// group.
    /// </summary>
    internal ulong[]? InitialIncarnations;

    /// <summary>Each initial member's digest of the incarnations that it knows; 0 until it knows all.</summary>
    internal uint[]? IncarnationDigests;

    /// <summary>The initial members that bootstrap does not wait for, one bit each in ID order. A minority.</summary>
    internal ulong ExcusedMembers;

    /// <summary>The group's share of each link; see <see cref="Progress.HasSpace"/>.</summary>
    internal int InflightCreditBytes = int.MaxValue;

    /// <summary>Another member has completed bootstrap, so only incarnations from such members count.</summary>
    internal bool HasPeerBootstrapped;

    /// <summary>The group formed without this replica or has changed since. The replica waits for a leader.</summary>
    internal bool WaitsToJoin;

    /// <summary>Another group has formed with this directory, so even a restored group may join late.</summary>
    internal bool IsClusterMember;

    /// <summary>The highest feature level of the cluster's groups, which every initial member supports.</summary>
    internal int ClusterLevel;

    /// <summary>When bootstrap requests are next sent.</summary>
    internal long BootstrapDeadlineNs;

    /// <summary>The current retry interval for bootstrap requests.</summary>
    internal long BootstrapRetryNs;

    /// <summary>The term at which the group's history is to begin: the highest that an initial member has proposed, or
    /// the group's own once it has bootstrapped elsewhere. Zero before the first bootstrap message.</summary>
    internal ulong BootstrapTerm;

    /// <summary>The digest of the planned first configuration; 0 until first needed.</summary>
    internal ulong PlanDigest;

    /// <summary>The highest feature level to which this replica raises the group as its leader.</summary>
    internal int WantedLevel = FeatureLevels.Newest;

    /// <summary>The epoch of a configuration that excludes this replica, as reported by a member, or 0.</summary>
    internal ulong RemovedAt;

    /// <summary>The non-members that have passed the <see cref="RecoveryFence"/>, each with the recovery's epoch.
    /// </summary>
    internal HashSet<(uint Replica, ulong Epoch)>? Unfenced;

    /// <summary>Leader: the learners that keep up, but that <see cref="InSyncRules"/> did not promote.</summary>
    internal ulong HeldBack;

    internal ulong LastIndex => Log.LastIndex;

    internal ulong CommitIndex => Frontiers.Committed;

    /// <summary>
    /// Whether an entry of this term is committed. Only then is the commit index current (Raft paper, 8).
    /// </summary>
    internal bool HasCommittedInTerm => CommitProof.IsValid && Log.TermAt(CommitIndex) == Term;

    /// <summary>The longest measured round trip to a voter; 0 if none is known.</summary>
    internal long RoundTripNs
    {
        get
        {
            long longest = 0;
            for (int i = 0; i < Peers.Length; i++)
            {
                longest = Quorum.IsVoter(i) ? long.Max(longest, Peers[i].RoundTripNs) : longest;
            }

            return longest;
        }
    }

    /// <summary>This replica's bit in a member mask; 0 if it is not a member.</summary>
    internal ulong SelfBit => Self < 0 ? 0 : 1UL << Self;

    /// <summary>Frees the buffers of empty queues.</summary>
    internal void ReleaseBuffers()
    {
        foreach (Progress peer in Peers)
        {
            if (peer.Inflights.Count == 0)
            {
                peer.Inflights.ReleaseBuffers();
            }
        }

        Appends.ReleaseBuffers();
        Reads.ReleaseBuffers();
        ForwardedReads.ReleaseBuffers();
        HeldReplies = ForwardedReads.Count == 0 ? null : HeldReplies;
    }

    /// <summary>Switches to a new configuration. <paramref name="peers"/> must use its member indexes.</summary>
    internal void Adopt(Configuration configuration, QuorumSystem quorum, Progress[] peers)
    {
        Invariant.Holds(peers.Length == quorum.Count);
        Configuration = configuration;
        Unfenced = null;
        HeldBack = 0;
        Quorum = quorum;
        Self = quorum.IndexOf(Options.Replica);
        Peers = peers;
        PriorityDelayNs = ElectionPriority.DelayNs(this);
    }

    /// <summary>A header in the current term, addressed by member index.</summary>
    internal MessageHeader HeaderTo(MessageType type, int member, ulong sequence = 0, ulong correlation = 0) =>
        HeaderTo(type, Quorum.ReplicaAt(member), sequence, correlation);

    /// <summary>A header in the current term, addressed by replica ID. The replica need not be a member.</summary>
    internal MessageHeader HeaderTo(MessageType type, uint replica, ulong sequence = 0, ulong correlation = 0) =>
        new(type, Options.Group, Options.Replica, replica, Term, sequence, correlation);
}
