using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Fetches corrupt entries from any peer by index and term, and recovers from state loss (Protocol-Aware Recovery,
/// FAST'18, section 3.4). Entries need no leader: two corrupt replicas can repair each other, then hold an election.
/// </summary>
internal static class RepairClient
{
    /// <summary>Sends the repair requests that are due. Each retry for entries goes to the next peer.</summary>
    internal static void Tick(RaftState state, Outputs outputs)
    {
        if (!CorruptionRules.NeedsRepair(state) || state.NowNs < state.Repair.DeadlineNs)
        {
            return;
        }

        RepairState repair = state.Repair;
        repair.DeadlineNs = state.NowNs + state.Options.HeartbeatNs;
        repair.Round++;
        if (repair.PossibleLoss != StateLoss.None)
        {
            for (int member = 0; member < state.Quorum.Count; member++)
            {
                if (member != state.Self)
                {
                    SendRequest(state, member, new RepairRequestBody(0, state.LastIndex, 0, 0), outputs);
                }
            }
        }

        if (state.Log.Holes.Count > 0 && repair.CopiesTicket == 0)
        {
            RequestEntries(state, outputs);
        }
    }

    internal static ReceiveResult OnReply(RaftState state, int member, in Message message, Outputs outputs)
    {
        if (!RepairReplyBody.TryRead(message.Body, out RepairReplyBody body, out ReadOnlySpan<byte> records))
        {
            return ReceiveResult.Malformed;
        }

        RepairState repair = state.Repair;
        MessageHeader header = message.Header;
        if (header.Sequence <= repair.FirstRound || header.Sequence > repair.Round)
        {
            return ReceiveResult.Stale;
        }

        RecordPeerStatus(state, member, header, body, outputs);
        bool isReply = body.First != 0 && state.Log.Holes.Count > 0 && repair.CopiesTicket == 0
            && body.First == state.Log.Holes.Wanted(state.Frontiers.Applied).First;
        if (!isReply)
        {
            return ReceiveResult.Accepted;
        }

        ReceiveResult result = ReceiveResult.Accepted;
        RepairVerdict verdict = body.Verdict;
        if (verdict == RepairVerdict.Have && !TryTake(state, records, body.Count, outputs))
        {
            // The peer's records do not match the lost entries. Whichever side is wrong, reject them.
            verdict = RepairVerdict.Corrupt;
            result = ReceiveResult.Malformed;
        }

        repair.RecordReply(member, verdict);
        bool isNext = member == repair.Target && verdict is not (RepairVerdict.Have or RepairVerdict.Busy);
        if (isNext && !IsExhausted(state))
        {
            repair.DeadlineNs = state.NowNs;
        }

        return result;
    }

    /// <summary>Fills the hole once its copies are fsynced.</summary>
    internal static void OnPersisted(RaftState state)
    {
        RepairState repair = state.Repair;
        if (repair.CopiesTicket == 0 || repair.CopiesTicket > state.DurableTicket)
        {
            return;
        }

        (ulong first, ulong last) = repair.Copies;
        repair.CopiesTicket = 0;
        repair.Repaired += (long)(last - first) + 1;
        repair.DeadlineNs = state.NowNs;
        state.Log.FillFromCopies(first, last);
        ConfigurationRule.Follow(state);
        repair.ClearReplies();
    }

    /// <summary>Discards state kept by member index, after a configuration change.</summary>
    internal static void ResetPeerState(RaftState state)
    {
        RepairState repair = state.Repair;
        repair.ClearReplies();
        repair.TermsReported = 0;
        repair.Target = 0;
        repair.Served = null;
    }

    /// <summary>Ends possible log loss once the log durably matches the leader's, up to its reported end.</summary>
    /// <remarks>
    /// The leader has every committed entry that we acknowledged to earlier leaders (leader completeness: it was
    /// elected without our vote, or while our log was intact), and every entry that we acknowledged to it. So nothing
    /// that we lost is still missing.
    /// </remarks>
    internal static void CompleteIfCaughtUp(RaftState state, Outputs outputs)
    {
        RepairState repair = state.Repair;
        bool isCaughtUp = repair.PossibleLoss == StateLoss.Log
            && repair.CatchUpTerm == state.Term
            && state.Role == Role.Follower
            && state.Leader != 0
            && state.Log.Holes.Count == 0
            && ulong.Min(state.Frontiers.Durable, state.Matched) >= repair.CatchUpIndex;
        if (isCaughtUp)
        {
            EndStateLoss(state, outputs);
        }
    }

    internal static void EndStateLoss(RaftState state, Outputs outputs)
    {
        state.Repair.PossibleLoss = StateLoss.None;
        outputs.Write(new PersistItem(PersistKind.Settled, state.NextTicket++, state.Term, 0, 0, 0, 0));
    }

    internal static MessageHeader HeaderTo(RaftState state, MessageType type, int member, ulong round)
    {
        MessageHeader header = state.HeaderTo(type, member, round);
        return header with { Term = ulong.Max(1, header.Term) };
    }

    /// <summary>The size limit for copies, which must fit into one write together with their marker.</summary>
    internal static int CopyBytesMax(RaftState state) =>
        int.Max(1, int.Min(state.Options.AppendBytesMax, Limits.AppendBytesMax - RecordHeader.Bytes));

    /// <summary>Whether every peer has replied that it cannot supply the hole.</summary>
    internal static bool IsExhausted(RaftState state)
    {
        for (int member = 0; member < state.Quorum.Count; member++)
        {
            if (member != state.Self && state.Repair.VerdictOf(member) is RepairVerdict.None or RepairVerdict.Busy)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Whether some peer cannot supply the hole and all the others either cannot or do not reply.</summary>
    internal static bool IsUnavailable(RaftState state)
    {
        bool isRefused = false;
        for (int member = 0; member < state.Quorum.Count; member++)
        {
            bool isUndecided = state.Repair.VerdictOf(member) is RepairVerdict.None or RepairVerdict.Busy;
            if (member != state.Self && isUndecided && ((state.Repair.Silent >> member) & 1) == 0)
            {
                return false;
            }

            isRefused |= member != state.Self && !isUndecided;
        }

        return isRefused;
    }

    private static void RequestEntries(RaftState state, Outputs outputs)
    {
        RepairState repair = state.Repair;
        Hole hole = state.Log.Holes.Wanted(state.Frontiers.Applied);
        if (state.Quorum.Count <= 1 || state.Self < 0)
        {
            return;
        }

        if (repair.Wanted != hole.First)
        {
            repair.Wanted = hole.First;
            repair.ClearReplies();
        }

        do
        {
            repair.Target = (repair.Target + 1) % state.Quorum.Count;
        }
        while (repair.Target == state.Self);
        repair.RecordRequest(repair.Target);
        SendRequest(
            state,
            repair.Target,
            new RepairRequestBody(hole.First, hole.Last, hole.Term, CopyBytesMax(state)),
            outputs);
    }

    private static void SendRequest(RaftState state, int member, in RepairRequestBody body, Outputs outputs)
    {
        ref OutboundMessage message = ref outputs.Send();
        message.Header = HeaderTo(state, MessageType.RepairRequest, member, state.Repair.Round);
        body.Write(message.Body);
        message.BodyLength = RepairRequestBody.Bytes;
    }

    private static void RecordPeerStatus(
        RaftState state, int member, in MessageHeader header, in RepairReplyBody body, Outputs outputs)
    {
        RepairState repair = state.Repair;
        bool knows = (body.Status & RepairPeerStatus.KnowsItsTerm) != 0 && body.ConfigEpoch <= state.ConfigEpoch;
        if ((repair.PossibleLoss & StateLoss.Vote) != 0 && knows)
        {
            repair.TermsReported |= 1UL << member;
            repair.TermMax = ulong.Max(repair.TermMax, header.Term);
            EndVoteLoss(state, outputs);
        }

        bool isLeader = (body.Status & RepairPeerStatus.Leads) != 0 && header.Term == state.Term;
        if (repair.PossibleLoss == StateLoss.Log && isLeader && repair.CatchUpTerm != state.Term)
        {
            repair.CatchUpTerm = state.Term;
            repair.CatchUpIndex = body.LastIndex;
        }

        CompleteIfCaughtUp(state, outputs);
    }

    /// <summary>
    /// Ends possible vote loss. A candidate fsyncs its term before requesting votes, so the highest term of all other
    /// members bounds the term of the lost vote. This replica grants no new vote in that term.
    /// </summary>
    private static void EndVoteLoss(RaftState state, Outputs outputs)
    {
        RepairState repair = state.Repair;
        ulong all = state.Quorum.Count == 64 ? ulong.MaxValue : (1UL << state.Quorum.Count) - 1;
        if ((repair.TermsReported | state.SelfBit) != all)
        {
            return;
        }

        repair.PossibleLoss &= ~StateLoss.Vote;
        if (repair.TermMax > state.Term)
        {
            Election.AdoptTerm(state, repair.TermMax, state.Options.Replica, outputs);
        }
        else
        {
            state.Vote = state.Vote == 0 ? state.Options.Replica : state.Vote;
            Durability.WriteHardState(state, outputs);
        }
    }

    /// <summary>Checks every record by group, index, term and checksum, and writes copies of them.</summary>
    /// <returns>False if the records are not the lost entries.</returns>
    private static bool TryTake(RaftState state, ReadOnlySpan<byte> records, int count, Outputs outputs)
    {
        Hole hole = state.Log.Holes.Wanted(state.Frontiers.Applied);
        ulong index = hole.First;
        uint checksum = 0;
        ReadOnlySpan<byte> rest = records;
        for (int i = 0; i < count; i++)
        {
            bool fits = RecordHeader.TryRead(rest, out RecordHeader header, out ReadOnlySpan<byte> record)
                && EntryCodec.TryRead(header, record, out _)
                && header.Group == state.Options.Group
                && header.Index == index
                && header.Term == hole.Term
                && index <= hole.Last;
            if (!fits)
            {
                return false;
            }

            checksum = RecordChain.Add(checksum, header.Checksum);
            rest = rest[record.Length..];
            index++;
        }

        bool isOther = hole.IsChecked && index - 1 == hole.Last && checksum != hole.Checksum;
        if (!rest.IsEmpty || isOther)
        {
            return false;
        }

        state.Repair.Copies = (hole.First, index - 1);
        state.Repair.CopiesTicket = state.NextTicket++;
        state.Log.KeepCopies(hole.First, index - 1, records);
        outputs.Write(new PersistItem(
            PersistKind.Copies, state.Repair.CopiesTicket, state.Term, 0, 0, hole.First, index - 1));
        return true;
    }
}
