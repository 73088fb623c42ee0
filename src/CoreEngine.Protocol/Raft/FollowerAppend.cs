using System;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>The follower's side of AppendEntries and InstallSnapshot (Raft paper, 5.3).</summary>
internal static class FollowerAppend
{
    internal static ReceiveResult OnAppendEntries(RaftState state, in Message message, Outputs outputs)
    {
        MessageHeader header = message.Header;
        uint group = state.Options.Group;
        if (!AppendEntriesBody.TryRead(message.Body, group, out AppendEntriesBody body, out ReadOnlySpan<byte> records)
            || body.PrevTerm > header.Term
            || !IsValid(state, header.Term, body.Proof))
        {
            return ReceiveResult.Malformed;
        }

        if (header.Term < state.Term)
        {
            Reply(state, header.From, AppendVerdict.OldTerm, 0, outputs);
            return ReceiveResult.Stale;
        }

        if (IsSecondLeader(state, header))
        {
            // Two leaders in one term stop the group, but a non-member's claim must not.
            return state.Quorum.IndexOf(header.From) < 0 ? ReceiveResult.Stranger : ReceiveResult.Contradiction;
        }

        if (Bootstrap.IsBesideBackup(state, body.PrevIndex, body.PrevTerm))
        {
            return ReceiveResult.Stranger;
        }

        bool isNotice = NeedsNoReply(state, header);
        Follow(state, header, outputs);
        SlowHeartbeats.Accept(state, header);
        SuccessorTrial.OnAppend(state, header.Flags, outputs);
        if (body.PrevIndex > state.LastIndex || !state.Log.IsAt(body.PrevIndex, body.PrevTerm))
        {
            return Reject(state, header.From, body, outputs);
        }

        ulong written = state.NextTicket;
        ulong firstNew = state.LastIndex + 1;
        ReceiveResult result = AppendRecords(state, header.Term, body, records, ref firstNew, outputs);
        if (firstNew <= state.LastIndex)
        {
            Durability.WriteEntries(state, firstNew, outputs);
            written = 0;
        }

        Commit(state, body.Proof, outputs);
        if (result == ReceiveResult.Accepted && written == state.NextTicket && !isNotice)
        {
            // Nothing was written, so reply now. Otherwise the acknowledgement follows the fsync.
            Reply(state, header.From, AppendVerdict.Fits, 0, outputs);
        }

        return result;
    }

    /// <summary>Checks a snapshot chunk and follows its sender. The loop stores the chunk if it is accepted.</summary>
    internal static ReceiveResult OnInstallSnapshot(RaftState state, in Message message, Outputs outputs)
    {
        MessageHeader header = message.Header;
        if (header.Term < state.Term)
        {
            Reply(state, header.From, AppendVerdict.OldTerm, 0, outputs);
            return ReceiveResult.Stale;
        }

        if (IsSecondLeader(state, header))
        {
            return state.Quorum.IndexOf(header.From) < 0 ? ReceiveResult.Stranger : ReceiveResult.Contradiction;
        }

        Follow(state, header, outputs);
        if (!InstallSnapshotBody.TryRead(message.Body, out InstallSnapshotBody body, out _)
            || body.Identity.Term > header.Term)
        {
            return ReceiveResult.Malformed;
        }

        if (Bootstrap.IsBesideBackup(state, body.Identity.Index, body.Identity.Term))
        {
            return ReceiveResult.Stranger;
        }

        // A snapshot at or below the commit index is still needed if it covers corrupt, unapplied entries.
        ulong index = body.Identity.Index;
        bool isLost = index > state.Frontiers.Applied && state.Log.Holes.Touches(state.Frontiers.Applied + 1, index);
        if (index > state.CommitIndex || isLost)
        {
            return ReceiveResult.Accepted;
        }

        // The log already covers the snapshot (Raft S40), and committed entries match every leader's log.
        state.Matched = ulong.Max(state.Matched, state.CommitIndex);
        Reply(state, header.From, AppendVerdict.Fits, 0, outputs);
        return ReceiveResult.Stale;
    }

    /// <summary>Sends the leader one acknowledgement for all newly fsynced entries.</summary>
    internal static void AcknowledgeDurable(RaftState state, Outputs outputs)
    {
        bool isFollowing = state.Role == Role.Follower && state.Leader != 0;
        if (isFollowing && AckIndex(state) > state.Acknowledged)
        {
            Reply(state, state.Leader, AppendVerdict.Fits, 0, outputs);
        }
    }

    /// <summary>Tells the leader that forwarded proposals are overdue; see <see cref="CommitStall"/>.</summary>
    internal static void ReportOverdue(RaftState state, Outputs outputs)
    {
        if (state.Role == Role.Follower && state.Leader != 0 && !CorruptionRules.NeedsRepair(state))
        {
            Reply(state, state.Leader, AppendVerdict.Fits, 0, outputs, flags: CommitStall.OverdueFlag);
        }
    }

    private static bool IsSecondLeader(RaftState state, in MessageHeader header) =>
        header.Term == state.Term && state.LeaderOfTerm != 0 && state.LeaderOfTerm != header.From;

    /// <summary>A notice still gets a reply if it brings a read round whose own heartbeat was lost.</summary>
    private static bool NeedsNoReply(RaftState state, in MessageHeader header) =>
        (header.Flags & Replication.NoticeFlag) != 0 && header.Sequence <= state.RoundSeen;

    private static ReceiveResult Reject(RaftState state, uint leader, in AppendEntriesBody body, Outputs outputs)
    {
        if (body.PrevIndex <= Floor(state))
        {
            return ReceiveResult.Contradiction;
        }

        Reply(state, leader, AppendVerdict.Rejected, body.PrevIndex, outputs, body.PrevTerm);
        return ReceiveResult.Accepted;
    }

    private static void Follow(RaftState state, in MessageHeader header, Outputs outputs)
    {
        if (header.Term > state.Term)
        {
            Election.AdoptTerm(state, header.Term, 0, outputs);
            Election.RestartTimer(state);
        }

        Invariant.Holds(state.Role != Role.Leader);
        state.Role = Role.Follower;
        state.Leader = header.From;
        state.LeaderOfTerm = header.From;
        state.WasLed = true;
        state.LeaderContactNs = state.NowNs;
        state.IsQuiescent = false;
        state.TrustsLeaderNode = false;
        state.MayBeTrusted = false;
        state.Stall.IsLeaderLost = false;
        ElectionTimer.OnLeaderHeard(state);
        state.RoundSeen = header.Type == MessageType.AppendEntries
            ? ulong.Max(state.RoundSeen, header.Sequence)
            : state.RoundSeen;
        LeaderTransfer.OnLeaderKnown(state, outputs);
    }

    /// <summary>Skips records already in the log, truncates at the first conflict and appends the rest.</summary>
    private static ReceiveResult AppendRecords(
        RaftState state,
        ulong leaderTerm,
        in AppendEntriesBody body,
        ReadOnlySpan<byte> records,
        ref ulong firstNew,
        Outputs outputs)
    {
        LogSuffix log = state.Log;
        ulong index = body.PrevIndex;
        ulong term = body.PrevTerm;
        ulong stamp = 0;
        ReceiveResult result = ReceiveResult.Accepted;
        int count = 0;
        for (; !records.IsEmpty; count++)
        {
            if (!RecordHeader.TryRead(records, out RecordHeader header, out ReadOnlySpan<byte> record)
                || !EntryCodec.TryRead(header, record, out Entry entry)
                || !IsNext(state, header, index, term, leaderTerm))
            {
                result = ReceiveResult.Malformed;
                break;
            }

            result = LevelRule.Validate(state, header, entry);
            if (result != ReceiveResult.Accepted)
            {
                break;
            }

            if (header.Index <= log.LastIndex && !log.IsAt(header.Index, header.Term))
            {
                if (header.Index <= Floor(state))
                {
                    result = ReceiveResult.Contradiction;
                    break;
                }

                Durability.Truncate(state, header.Index - 1, outputs);
                firstNew = header.Index;
            }

            // If the in-memory log is full, drop the rest. The reply shows the leader how much was accepted.
            bool isNew = header.Index > log.LastIndex;
            if (isNew && !log.AppendRecord(header, record))
            {
                break;
            }

            ConfigurationRule.Follow(state);

            index = header.Index;
            term = header.Term;
            stamp = entry.Stamp;
            records = records[record.Length..];
            count += isNew ? AppendRun(log, header, ref records, ref index, ref stamp) : 0;
        }

        state.Clock.Observe(stamp);
        state.Matched = ulong.Max(state.Matched, index);
        bool isMiscounted = records.IsEmpty && count != body.EntryCount;
        return result == ReceiveResult.Accepted && isMiscounted ? ReceiveResult.Malformed : result;
    }

    /// <summary>Fast path: appends in bulk the commands of the same kind that follow the first.</summary>
    private static int AppendRun(
        LogSuffix log, in RecordHeader first, ref ReadOnlySpan<byte> records, ref ulong index, ref ulong stamp)
    {
        int count = EntryCodec.IsCommand(first) ? log.AppendRun(first, ref records) : 0;
        if (count > 0)
        {
            index = log.LastIndex;
            stamp = log.StampAt(index);
        }

        return count;
    }

    private static bool IsNext(RaftState state, in RecordHeader header, ulong index, ulong term, ulong leaderTerm) =>
        header.Group == state.Options.Group
        && (header.Codec == 0 || state.Options.Level >= FeatureLevels.PackedCommands)
        && header.Index == index + 1
        && header.Term >= term
        && header.Term <= leaderTerm
        && header.Term > 0;

    /// <summary>Advances the commit index to a certificate's, but not beyond the matched prefix.</summary>
    internal static void Commit(RaftState state, CommitCertificate proof, Outputs outputs)
    {
        // A commit notice can overtake its entries, and the leader does not repeat it before the next heartbeat.
        if (state.EarlyProof.Index > proof.Index)
        {
            proof = state.EarlyProof;
        }
        else if (proof.Index > state.Matched)
        {
            state.EarlyProof = proof;
        }

        ulong index = ulong.Min(proof.Index, state.Matched);
        if (index <= state.CommitIndex)
        {
            return;
        }

        if (index != proof.Index)
        {
            ulong stamp = index >= state.Log.FirstCached ? state.Log.StampAt(index) : proof.Stamp;
            proof = proof with { Index = index, Stamp = stamp };
        }

        state.Frontiers.Commit(proof);
        state.CommitProof = proof;
        state.Log.Configurations.Commit(proof.Index);
        outputs.Committed(proof);
        FollowerReads.CompleteHeld(state, outputs);
    }

    // The snapshot at the log's base may come from a backup, whose voters were another cluster's.
    private static bool IsValid(RaftState state, ulong leaderTerm, in CommitCertificate proof) =>
        proof.Index == 0
        || (proof.IsValid
            && proof.Contract == state.Options.Contract
            && proof.Term <= leaderTerm
            && (ConfigurationRule.IsQuorumOf(state, proof.ConfigEpoch, proof.Voters)
                || proof.Index <= state.Log.BaseIndex));

    // Entries up to here must not be replaced: they are committed or came from this same leader.
    private static ulong Floor(RaftState state) =>
        ulong.Max(ulong.Max(state.CommitIndex, state.CommitFloor), state.Matched);

    // The index that may be acknowledged: fsynced, readable and matching the leader's log.
    internal static ulong AckIndex(RaftState state) =>
        ulong.Min(ulong.Min(state.Frontiers.Durable, state.Matched), CorruptionRules.Readable(state));

    private static void Reply(
        RaftState state,
        uint leader,
        AppendVerdict verdict,
        ulong rejectedPrev,
        Outputs outputs,
        ulong rejectedTerm = 0,
        ushort flags = 0)
    {
        ulong hint = 0;
        ulong ackIndex = 0;
        ulong received = 0;
        if (verdict == AppendVerdict.Rejected)
        {
            hint = state.Log.LastAtMost(ulong.Min(rejectedPrev, state.LastIndex), rejectedTerm);
        }

        if (verdict != AppendVerdict.OldTerm)
        {
            ackIndex = AckIndex(state);
            received = state.Matched;
            state.Acknowledged = ackIndex;
        }

        flags |= ForcedRecovery.ReplyFlags(state);
        flags |= CommitStall.ReplyFlags(state);
        flags |= PairQuorum.ReplyFlags(state);
        flags |= (ushort)(Handover.ReplyFlags(state) | SuccessorTrial.ReplyFlags(state));
        ref OutboundMessage message = ref Durability.Reply(state, outputs);
        ulong round = verdict == AppendVerdict.OldTerm ? 0 : state.RoundSeen;
        ulong hintTerm = state.Log.TermAt(hint);
        message.Header = state.HeaderTo(MessageType.AppendReply, leader, round, (ulong)state.Options.Level) with
        {
            Flags = (ushort)(flags | (state.TrustsLeaderNode ? SlowHeartbeats.Flag : 0)),
        };
        uint flush = state.Flush.MedianMicros;
        new AppendReplyBody(state.Incarnation, ackIndex, received, verdict, rejectedPrev, hint, hintTerm, flush)
            .Write(message.Body);
        message.BodyLength = AppendReplyBody.Bytes;
    }
}
