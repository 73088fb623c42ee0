using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>Sends entries to a replica that lost them. Any peer can, since index and term identify an entry.</summary>
internal static class RepairServer
{
    /// <summary>Handles a request for entries or, if its first index is 0, for this replica's term and role.</summary>
    internal static ReceiveResult OnRequest(RaftState state, int member, in Message message, Outputs outputs)
    {
        if (!RepairRequestBody.TryRead(message.Body, out RepairRequestBody body))
        {
            return ReceiveResult.Malformed;
        }

        if (body.First == 0 && state.Role == Role.Leader)
        {
            state.Peers[member].ForgetAbove(body.Last, state.NowNs);
        }

        RepairVerdict verdict = body.First == 0
            ? RepairVerdict.None
            : Classify(state, body.First, body.Last, body.Term);
        ulong round = message.Header.Sequence;
        if (verdict == RepairVerdict.Trimmed)
        {
            SnapshotRule.OnLostBelowBase(state, member, body.First);
        }

        if (verdict != RepairVerdict.Have)
        {
            Reply(state, member, round, body.First, verdict, outputs);
        }
        else if (state.Log.TryRange(
            body.First, body.Last, state.Options.AppendEntriesMax, body.BytesMax, out SuffixRange range))
        {
            state.Log.Pin(range.First);
            SendEntries(state, member, round, range.First, range.Count, EntrySource.Suffix, outputs);
        }
        else if (state.Repair.Served is not null)
        {
            Reply(state, member, round, body.First, RepairVerdict.Busy, outputs);
        }
        else
        {
            state.Repair.Served = new ServedRepair(member, body.First, body.Last, body.Term, round);
            ulong last = ulong.Min(body.Last, body.First + (ulong)state.Options.AppendEntriesMax - 1);
            outputs.Load(new LoadRequest(state.Options.Replica, body.First, last, body.BytesMax));
        }

        return ReceiveResult.Accepted;
    }

    /// <summary>Replies to the pending request after the loop has read its entries from disk.</summary>
    internal static void OnLoaded(RaftState state, ulong first, ulong last, Outputs outputs)
    {
        if (state.Repair.Served is not (int member, ulong wanted, ulong wantedLast, ulong term, ulong round))
        {
            return;
        }

        state.Repair.Served = null;

        // The entries may have been truncated or found corrupt during the read.
        RepairVerdict verdict = Classify(state, wanted, wantedLast, term);
        if (verdict == RepairVerdict.Have && first == wanted && last >= first)
        {
            SendEntries(state, member, round, first, (int)(last - first) + 1, EntrySource.OwnWindow, outputs);
        }
        else
        {
            RepairVerdict other = verdict == RepairVerdict.Have ? RepairVerdict.Busy : verdict;
            Reply(state, member, round, wanted, other, outputs);
        }
    }

    private static RepairVerdict Classify(RaftState state, ulong first, ulong last, ulong term)
    {
        if (last > state.LastIndex)
        {
            return RepairVerdict.NeverHad;
        }

        if (first <= state.Log.BaseIndex)
        {
            return RepairVerdict.Trimmed;
        }

        if (state.Log.TermAt(last) != term)
        {
            return RepairVerdict.NeverHad;
        }

        return state.Log.Holes.Touches(first, last) ? RepairVerdict.Corrupt : RepairVerdict.Have;
    }

    private static void Reply(
        RaftState state, int member, ulong round, ulong first, RepairVerdict verdict, Outputs outputs) =>
        Fill(state, ref Durability.Reply(state, outputs), member, round, first, verdict, 0);

    private static void SendEntries(
        RaftState state, int member, ulong round, ulong first, int count, EntrySource source, Outputs outputs)
    {
        // Entries are copied out in this turn, so the message cannot wait for fsync. It promises nothing.
        ref OutboundMessage message = ref outputs.Send();
        Fill(state, ref message, member, round, first, RepairVerdict.Have, count);
        message.Source = source;
        message.FirstEntry = first;
        message.EntryCount = count;
    }

    private static void Fill(
        RaftState state,
        ref OutboundMessage message,
        int member,
        ulong round,
        ulong first,
        RepairVerdict verdict,
        int count)
    {
        RepairPeerStatus status = RepairPeerStatus.None;
        if (verdict != RepairVerdict.Have)
        {
            status |= state.Role == Role.Leader ? RepairPeerStatus.Leads : RepairPeerStatus.None;
            status |= (state.Repair.PossibleLoss & StateLoss.Vote) == 0
                ? RepairPeerStatus.KnowsItsTerm
                : RepairPeerStatus.None;
        }

        message.Header = RepairClient.HeaderTo(state, MessageType.RepairReply, member, round);
        new RepairReplyBody(first, state.LastIndex, verdict, count, status, state.ConfigEpoch).Write(message.Body);
        message.BodyLength = RepairReplyBody.Bytes;
    }
}
