using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>Tracks the configuration in effect and decides whose messages count (Raft thesis, 4.1).</summary>
internal static class ConfigurationRule
{
    /// <summary>
    /// Adopts the log's latest configuration after an append or truncation. Waiting until it is applied would count
    /// voters that have been removed (Raft S27).
    /// </summary>
    internal static void Follow(RaftState state)
    {
        Configuration latest = state.Log.Configurations.Latest;
        if (!ReferenceEquals(latest, state.Configuration))
        {
            Adopt(state, latest);
        }
    }

    private static void Adopt(RaftState state, Configuration latest)
    {
        state.Adopt(latest, new QuorumSystem(latest), TableFor(state, latest));

        // Votes collected under the previous configuration no longer count.
        state.Grants = 0;
        RepairClient.ResetPeerState(state);
        Invariant.Holds(state.ConfigEpoch <= ulong.Max(state.LastIndex, state.Log.Configurations.Base.Epoch));
    }

    /// <summary>
    /// Builds the progress table for a configuration. Remaining members keep their progress; new members and new
    /// incarnations start with none (Raft S30, S31).
    /// </summary>
    internal static Progress[] TableFor(RaftState state, Configuration configuration)
    {
        var peers = new Progress[configuration.Members.Length];
        for (int i = 0; i < peers.Length; i++)
        {
            ConfigurationMember member = configuration.Members[i];
            ConfigurationMember? before = state.Configuration.Find(member.Replica);
            if (before is not null && before.Incarnation == member.Incarnation)
            {
                peers[i] = state.Peers[state.Configuration.IndexOf(member.Replica)];
                continue;
            }

            Progress? shared = member.Replica == state.Options.Replica ? state.Options.OwnProgress : null;
            peers[i] = shared ?? new Progress(
                state.Options.InflightMessagesMax,
                state.Options.InflightBytesMax,
                state.Options.Paths.Of(member.Replica));
            peers[i].Reset(state.LastIndex + 1, state.NowNs);
        }

        return peers;
    }

    /// <summary>Whether the configuration lists this incarnation for the member, or lists none.</summary>
    internal static bool HasIncarnation(RaftState state, int member, ulong incarnation)
    {
        ulong named = state.Configuration.Members[member].Incarnation;
        return named == 0 || named == incarnation;
    }

    /// <summary>Leader: whether a reply comes from the member's data directory. If the configuration lists none,
    /// the term's first reply decides (Raft S30, S31).</summary>
    internal static bool TryIdentify(RaftState state, int member, ulong incarnation, ushort flags)
    {
        ConfigurationMember row = state.Configuration.Members[member];
        if ((flags & ForcedRecovery.SurvivorFlag) != 0 && state.Configuration.Lists(row.Replica, incarnation))
        {
            incarnation = row.Incarnation;
        }

        Progress peer = state.Peers[member];
        if (!HasIncarnation(state, member, incarnation) || (peer.Incarnation != 0 && peer.Incarnation != incarnation))
        {
            return false;
        }

        peer.Incarnation = incarnation;
        return true;
    }

    /// <summary>
    /// Whether a certificate's voters form a quorum of its configuration. If this log lacks that configuration, because
    /// it lags or was trimmed, the leader's count is trusted.
    /// </summary>
    internal static bool IsQuorumOf(RaftState state, ulong epoch, ulong voters)
    {
        // An uncommitted configuration in this log may have been replaced by another at the same index.
        bool isAgreed = epoch <= ulong.Max(state.CommitIndex, state.Log.Configurations.Base.Epoch);
        if (isAgreed && epoch == state.ConfigEpoch)
        {
            return state.Quorum.IsQuorum(voters);
        }

        Configuration? known = isAgreed ? state.Log.Configurations.Find(epoch) : null;
        return epoch != 0 && voters != 0 && (known is null || new QuorumSystem(known).IsQuorum(voters));
    }

    /// <summary>Messages accepted from non-members, whose addition may not have reached us yet (Raft S11).</summary>
    internal static bool IsOpenToNonMembers(MessageType type) => type is MessageType.PreVoteRequest
        or MessageType.VoteRequest
        or MessageType.AppendEntries
        or MessageType.InstallSnapshot
        or MessageType.ReadIndexReply
        or MessageType.Removed
        or MessageType.FenceReply
        or MessageType.FoundRequest
        or MessageType.FoundReply;

    /// <summary>Learners, witnesses and removed replicas never campaign (Raft S32, S33).</summary>
    internal static bool MayCampaign(RaftState state) =>
        state.RemovedAt <= state.ConfigEpoch
        && (state.Self < 0
            ? IsLeaving(state)
            : state.Configuration.Members[state.Self].MayLead && HasIncarnation(state, state.Self, state.Incarnation));

    /// <summary>
    /// Whether this replica's removal is not yet known to be committed. It may be the only data replica with that
    /// entry, so it may still campaign, without counting its own vote (Raft thesis, 4.2.2).
    /// </summary>
    private static bool IsLeaving(RaftState state) =>
        RowBeforeRemoval(state) is { MayLead: true } row
        && (row.Incarnation == 0 || row.Incarnation == state.Incarnation);

    /// <summary>The row that this replica gets back if its removal is overwritten; null once that is committed.
    /// </summary>
    internal static ConfigurationMember? RowBeforeRemoval(RaftState state) =>
        state.ConfigEpoch > ulong.Max(state.CommitIndex, state.RemovedAt)
            ? state.Log.Configurations.At(state.ConfigEpoch - 1).Find(state.Options.Replica)
            : null;

    /// <summary>False if an entry is flagged as a configuration but does not parse as one.</summary>
    internal static bool IsValid(in RecordHeader header, in Entry entry) =>
        (entry.Flags & EntryFlags.Configuration) == 0
        || ConfigurationBody.TryRead(entry.Payload, header.Index, out _);
}
