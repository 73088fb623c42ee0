using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Saves a follower's calls the leader's round trip to a quorum, if the leader and that follower are one themselves.
/// </summary>
/// <remarks>
/// The leader reports what it holds durably, and the follower commits. A write can then complete before the leader
/// knows of it; see <see cref="ReadIndex"/>. The safety argument is in docs/internals/raft.md.
/// </remarks>
internal static class PairQuorum
{
    /// <summary>The default of <see cref="RaftOptions.NearNs"/>. A busy local network stays below it.</summary>
    internal const long NearNs = 5_000_000;

    /// <summary>On a read request: it confirms the term, and its correlation is the sender's incarnation.</summary>
    internal const ushort ConfirmsFlag = 1;

    /// <summary>On a read reply: the leader does not know the index to be committed.</summary>
    internal const ushort UncommittedFlag = 1;

    /// <summary>On an append reply: the follower has committed no entry by itself that it does not acknowledge.
    /// </summary>
    internal const ushort AcknowledgesAllFlag = 2;

    private const int NoticeBytes = 8;

    /// <summary>A light load says nothing of a path's rate, so this backlog is always short enough.</summary>
    private const int BacklogBytesMin = 64 * 1024;

    /// <summary>Leader: no write of this term has completed above this index, on any replica.</summary>
    internal static ulong ReadIndex(RaftState state) => ulong.Max(state.CommitIndex, state.LeaderDurable);

    /// <summary>Follower: whether it may count its own term and disk.</summary>
    internal static bool MayCountSelf(RaftState state) => state.Options.Level >= FeatureLevels.Zones
        && state.Options.NearNs != long.MaxValue
        && !CorruptionRules.NeedsRepair(state);

    /// <summary>Follower: after a restart, its disk can hold entries that it committed and has not matched again.
    /// </summary>
    internal static ushort ReplyFlags(RaftState state) =>
        MayCountSelf(state) && state.Frontiers.Durable <= state.Matched ? AcknowledgesAllFlag : default;

    /// <summary>Leader: records whether a follower is ahead of the commit index. Call it after that has moved.
    /// </summary>
    internal static void OnAppendReply(RaftState state, Progress peer, in MessageHeader reply, ulong durable)
    {
        if ((reply.Flags & AcknowledgesAllFlag) != 0 && ulong.Min(durable, peer.Noticed) <= state.CommitIndex)
        {
            peer.RoundCovered = ulong.Max(peer.RoundCovered, reply.Sequence);
        }
    }

    /// <summary>Leader: whether the commit index covers all that followers had committed when a round began.</summary>
    internal static bool CoversFollowers(RaftState state, ulong round)
    {
        // An uncommitted configuration may have dropped a follower that has a notice.
        bool covers = MembershipChange.IsSettled(state);
        foreach (Progress peer in state.Peers)
        {
            covers &= peer.Noticed <= state.CommitIndex || peer.RoundCovered >= round;
        }

        return covers;
    }

    /// <summary>Leader: whether a member's read request completes a quorum for the term, without a round.</summary>
    internal static bool IsConfirmedBy(RaftState state, int member, in MessageHeader request) =>
        (request.Flags & ConfirmsFlag) != 0
        && request.Term == state.Term
        && IsPaired(state, member)
        && request.Correlation == state.Peers[member].Incarnation
        && state.Peers[member].Next > ReadIndex(state)
        && !IsNoticeStuck(state);

    /// <summary>Leader: whether a member is to be notified when the log is durable beyond an index.</summary>
    internal static bool AwaitsNotice(RaftState state, int member, ulong durable)
    {
        // Reads wait for what was reported. Lease reads cannot, and a slow disk would cost more than a notice saves.
        Progress peer = state.Peers[member];
        return member != state.Self
            && peer.Awaited > ulong.Max(durable, state.CommitIndex)
            && state.Options.LeaseNs == 0
            && 1000L * peer.FlushMicros <= long.Max(peer.RoundTripNs, NearNs)
            && IsFar(state, peer)
            && IsPaired(state, member)
            && HasShortBacklog(state, peer);
    }

    /// <summary>Leader: notifies the followers whose proposals have waited for its write.</summary>
    internal static void OnDurable(RaftState state, ulong durableBefore, Outputs outputs)
    {
        ulong durable = state.Frontiers.Durable;
        for (int i = 0; i < state.Peers.Length && durable > state.CommitIndex; i++)
        {
            if (AwaitsNotice(state, i, durableBefore))
            {
                Notify(state, i, ulong.Min(durable, state.Peers[i].Awaited), outputs);
            }
        }
    }

    /// <summary>Leader: lets a follower commit up to an index. If this is lost, it waits for our commit.</summary>
    internal static void Notify(RaftState state, int member, ulong index, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        Invariant.Holds(index <= state.Frontiers.Durable);
        state.LeaderDurable = ulong.Max(state.LeaderDurable, index);
        state.Peers[member].Noticed = ulong.Max(state.Peers[member].Noticed, index);
        ref OutboundMessage message = ref outputs.Send();
        message.Header = state.HeaderTo(MessageType.DurableNotice, member, index, state.Peers[member].Incarnation);
        BinaryPrimitives.WriteUInt64LittleEndian(message.Body, state.ConfigEpoch);
        message.BodyLength = NoticeBytes;
    }

    /// <summary>Follower: records a notice, which may arrive before or after its entries.</summary>
    internal static ReceiveResult OnNotice(RaftState state, in Message message, Outputs outputs)
    {
        if (message.Body.Length != NoticeBytes)
        {
            return ReceiveResult.Malformed;
        }

        MessageHeader header = message.Header;
        ulong epoch = BinaryPrimitives.ReadUInt64LittleEndian(message.Body);
        bool isCurrent = header.Term == state.Term && header.From == state.Leader
            && epoch == state.ConfigEpoch && epoch <= state.CommitIndex;
        if (!isCurrent || header.Incarnation != state.Incarnation)
        {
            return ReceiveResult.Stale;
        }

        state.LeaderDurable = ulong.Max(state.LeaderDurable, header.LogIndex);
        Commit(state, outputs);
        return ReceiveResult.Accepted;
    }

    /// <summary>Follower: commits what is durable both here and at the leader.</summary>
    internal static void Commit(RaftState state, Outputs outputs)
    {
        // A configuration newer than the notice's lies beyond its index, so it fails one of the first two tests.
        if (state.LeaderDurable <= state.CommitIndex || state.ConfigEpoch > state.CommitIndex || !MayCountSelf(state))
        {
            return;
        }

        // As in CommitRule, only an entry of the current term commits by counting.
        ulong index = ulong.Min(state.LeaderDurable, FollowerAppend.AckIndex(state));
        int leader = state.Quorum.IndexOf(state.Leader);
        if (index <= state.CommitIndex || state.Log.TermAt(index) != state.Term || !IsQuorumWith(state, leader))
        {
            return;
        }

        Invariant.Holds(state.Role == Role.Follower);
        ulong voters = VotersWith(state, leader);
        ulong stamp = index >= state.Log.FirstCached ? state.Log.StampAt(index) : state.Clock.Last;
        var proof = new CommitCertificate(
            state.Options.Contract, state.Options.Group, state.ConfigEpoch, state.Term, index, voters, stamp);
        FollowerAppend.Commit(state, proof, outputs);
    }

    /// <summary>The mask of this replica and another member.</summary>
    internal static ulong VotersWith(RaftState state, int member) => state.SelfBit | (1UL << member);

    /// <summary>Only a round lets a read pass a write that does not commit; see <see cref="CoversFollowers"/>.
    /// </summary>
    private static bool IsNoticeStuck(RaftState state) => state.LeaderDurable > state.CommitIndex
        && CommitStall.HasWaited(state, state.Options.ElectionMinNs + state.RoundTripNs);

    /// <summary>Reads wait for all entries before a notice's, so those must not queue for the link.</summary>
    private static bool HasShortBacklog(RaftState state, Progress peer) =>
        state.Log.BytesAfter(state.CommitIndex) <= BacklogBytesMin + peer.Path.BytesIn(2 * peer.RoundTripNs);

    /// <summary>A notice saves a write little if the follower or a quorum is near, and delays reads.</summary>
    private static bool IsFar(RaftState state, Progress follower)
    {
        if (!follower.Path.TakesAtLeast(state.Options.NearNs))
        {
            return false;
        }

        ulong near = state.SelfBit;
        for (int i = 0; i < state.Peers.Length; i++)
        {
            Progress peer = state.Peers[i];
            near |= peer.Level == 0 || peer.Path.TakesAtLeast(state.Options.NearNs) ? 0 : 1UL << i;
        }

        return !state.Quorum.IsQuorum(near);
    }

    private static bool IsPaired(RaftState state, int member)
    {
        if (member < 0 || state.Peers[member].Level == 0 || state.Options.NearNs == long.MaxValue
            || !MembershipChange.IsSettled(state) || !IsQuorumWith(state, member))
        {
            return false;
        }

        bool allKnow = state.Options.Level >= FeatureLevels.Zones;
        for (int i = 0; i < state.Peers.Length; i++)
        {
            allKnow &= i == state.Self || state.Peers[i].KnowsPairs;
        }

        return allKnow || state.Configuration.Level >= FeatureLevels.Zones;
    }

    private static bool IsQuorumWith(RaftState state, int member) => state.Quorum.IsVoter(state.Self)
        && state.Quorum.IsVoter(member)
        && state.Quorum.IsQuorum(VotersWith(state, member));
}
