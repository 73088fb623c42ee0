using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>The leader's side of log replication (Raft paper, 5.3).</summary>
internal static class Replication
{
    /// <summary>On an empty append: it only carries the commit index, so a follower that accepts it need not reply.
    /// </summary>
    internal const ushort NoticeFlag = 0x2000;

    /// <summary>
    /// Appends as many proposals as the limits allow, and sends them in parallel with the local fsync.
    /// </summary>
    internal static ProposeResult Propose(RaftState state, ProposalReader proposals, Outputs outputs)
    {
        if (state.Role != Role.Leader)
        {
            return new ProposeResult(0, 0, state.Term, state.Leader == 0
                ? new Refusal(RefusalCode.NoLeader)
                : new Refusal(RefusalCode.NotLeader, state.Leader));
        }

        if (LeaderTransfer.IsHolding(state))
        {
            var held = new Refusal(RefusalCode.TransferInProgress, state.Transfer.Target);
            return new ProposeResult(0, 0, state.Term, held);
        }

        ulong first = state.LastIndex + 1;
        int accepted = AppendAll(state, ref proposals, out Refusal refusal);
        if (!proposals.IsValid)
        {
            refusal = new Refusal(RefusalCode.EntryTooLarge, 0, Limits.EntryBytesMax);
        }

        if (accepted > 0)
        {
            Durability.WriteEntries(state, first, outputs);
            PumpAll(state, outputs);
        }

        return new ProposeResult(accepted, first, state.Term, refusal);
    }

    /// <summary>Appends proposals up to the limits on uncommitted entries and bytes.</summary>
    private static int AppendAll(RaftState state, ref ProposalReader proposals, out Refusal refusal)
    {
        ulong entries = state.LastIndex - state.CommitIndex;
        long bytes = state.Log.BytesAfter(state.CommitIndex);
        ulong entriesMax = (ulong)state.Options.UncommittedEntriesMax;
        long bytesMax = state.Options.UncommittedBytesMax;
        int accepted = 0;
        refusal = default;
        while (proposals.TryRead(out Proposal proposal))
        {
            EntryFlags flags = proposal.Kind | (proposal.Origin.Replica != 0 ? EntryFlags.Origin : EntryFlags.None);
            int size = EntryCodec.RecordSize(flags, proposal.Payload.Length);
            bool fits = entries < entriesMax && (bytes == 0 || bytes + size <= bytesMax);
            if (!fits || !state.Log.Append(
                state.Term, state.Clock.Next(state.WallNs), flags, proposal.Origin, proposal.Payload))
            {
                refusal = new Refusal(RefusalCode.UncommittedFull, (ulong)bytes);
                break;
            }

            RecordAwaited(state, proposal.Origin);
            bytes += size;
            entries++;

            // Fast path: append the following commands of the same kind in bulk.
            int count = state.Log.AppendCommands(
                ref proposals, ref state.Clock, (int)(entriesMax - entries), bytesMax - bytes, out int more);
            accepted += 1 + count;
            entries += (ulong)count;
            bytes += more;
        }

        return accepted;
    }

    internal static void PumpAll(RaftState state, Outputs outputs)
    {
        for (int i = 0; i < state.Peers.Length; i++)
        {
            if (i != state.Self)
            {
                Pump(state, i, outputs);
            }
        }
    }

    /// <summary>Sends a follower one probe, or entries until its window is full.</summary>
    internal static void Pump(RaftState state, int member, Outputs outputs)
    {
        Progress peer = state.Peers[member];
        if (peer.State != ProgressState.Snapshot && SnapshotRule.NeedsSnapshot(state, peer))
        {
            peer.BecomeSnapshot();
        }

        if (peer.State == ProgressState.Probe && !peer.IsProbeSent)
        {
            if (!TrySendEntries(state, member, outputs))
            {
                SendEmpty(state, member, outputs);
                peer.IsProbeSent = true;
            }

            return;
        }

        while (peer.State == ProgressState.Replicate
            && peer.Next <= state.LastIndex
            && peer.HasSpace(state.InflightCreditBytes))
        {
            if (!TrySendEntries(state, member, outputs))
            {
                RequestLoad(state, member, outputs);
            }
        }
    }

    /// <summary>Sends heartbeats with the latest read round and commit certificate, and detects lost appends.</summary>
    internal static void Heartbeat(RaftState state, Outputs outputs, ulong members = ulong.MaxValue)
    {
        for (int i = 0; i < state.Peers.Length; i++)
        {
            Progress peer = state.Peers[i];
            if (i == state.Self || (members & (1UL << i)) == 0 || Quiescence.HasAgreed(state, peer))
            {
                continue;
            }

            bool isStuck = peer.State == ProgressState.Replicate
                && peer.Received + 1 < peer.Next
                && state.NowNs >= peer.CheckDueNs(state.Options.ElectionMinNs)
                && !SnapshotRule.NeedsSnapshot(state, peer);
            if (isStuck)
            {
                // The appends may be slow or lost. An empty one after them is rejected only if they are lost.
                peer.CheckedNs = state.NowNs;
                SendAppend(state, i, peer.Next, 0, EntrySource.AfterEntries, outputs);
            }

            SendEmpty(state, i, outputs);
        }
    }

    /// <summary>
    /// Sends the commit index to followers that lack it: at once if a caller there waits, otherwise after a delay.
    /// </summary>
    /// <remarks>
    /// Under load the next append carries the certificate anyway. A separate message per commit would add
    /// traffic and delay the next proposal.
    /// </remarks>
    internal static void SendNotices(RaftState state, Outputs outputs)
    {
        bool isDue = state.NowNs >= state.NoticeDeadlineNs;
        for (int i = 0; i < state.Peers.Length; i++)
        {
            Progress peer = state.Peers[i];
            if (i != state.Self && peer.CommitSent < state.CommitIndex && (isDue || peer.CommitSent < peer.Awaited))
            {
                SendEmpty(state, i, outputs, peer.State == ProgressState.Replicate ? NoticeFlag : default);
            }
        }

        state.IsNoticeOwed = !isDue;
        state.IsNoticeAwaited = false;
    }

    internal static ReceiveResult OnAppendReply(RaftState state, int member, in Message message, Outputs outputs)
    {
        MessageHeader header = message.Header;
        if (!AppendReplyBody.TryRead(message.Body, out AppendReplyBody body))
        {
            return ReceiveResult.Malformed;
        }

        if (header.Term > state.Term)
        {
            Election.AdoptTerm(state, header.Term, 0, outputs);
            return ReceiveResult.Accepted;
        }

        // An OldTerm verdict in the current term replies to an append from our earlier leadership.
        if (header.Term < state.Term || state.Role != Role.Leader || body.Verdict == AppendVerdict.OldTerm)
        {
            return ReceiveResult.Stale;
        }

        if (body.Received > state.LastIndex || header.Sequence > state.Round)
        {
            return ReceiveResult.Malformed;
        }

        Progress peer = state.Peers[member];
        if (!ConfigurationRule.TryIdentify(state, member, body.Incarnation, header.Flags))
        {
            return ReceiveResult.Stranger;
        }

        peer.ContactNs = state.NowNs;
        peer.IsLinkFull = false;
        peer.FlushMicros = body.FlushMicros;
        CommitStall.OnReply(state, peer, header.Flags, body);
        SuccessorTrial.OnAppendReply(state, member, header.Flags);
        peer.HasStalled = (header.Flags & Handover.StalledFlag) != 0;
        peer.Level = (int)ulong.Min(header.FeatureLevel, int.MaxValue);
        peer.KnowsPairs = peer.Level >= FeatureLevels.Zones;
        peer.AcceptsSlowHeartbeats = state.IsCrowded && (header.Flags & SlowHeartbeats.Flag) != 0;
        peer.RoundEchoed = ulong.Max(peer.RoundEchoed, header.Sequence);
        if (peer.Acknowledged(body.Durable, body.Received, state.NowNs))
        {
            CatchUp.Advance(state, peer);
            AdvanceCommit(state, outputs);
        }

        PairQuorum.OnAppendReply(state, peer, header, body.Durable);
        if (body.Verdict == AppendVerdict.Rejected)
        {
            RollbackDetection.NotifyIfRolledBack(state, member, body, outputs);
            Repair(state, peer, body);
        }
        else
        {
            Advance(state, peer, body.Received);
        }

        if (!state.IsQuiescent)
        {
            // While quiescent, this is a late reply from a silent node. If it is alive, its heartbeats wake us.
            Pump(state, member, outputs);
        }

        LeaderReads.Confirm(state, outputs);
        LeaderTransfer.Advance(state, outputs);
        return ReceiveResult.Accepted;
    }

    /// <summary>Counts a snapshot reply as contact with the follower. The loop sends the next chunk.</summary>
    internal static ReceiveResult OnInstallReply(RaftState state, int member, in Message message, Outputs outputs)
    {
        if (!InstallReplyBody.TryRead(message.Body, out InstallReplyBody body))
        {
            return ReceiveResult.Malformed;
        }

        if (message.Header.Term > state.Term)
        {
            Election.AdoptTerm(state, message.Header.Term, 0, outputs);
            return ReceiveResult.Stale;
        }

        if (message.Header.Term < state.Term || state.Role != Role.Leader)
        {
            return ReceiveResult.Stale;
        }

        Progress peer = state.Peers[member];
        if (!ConfigurationRule.TryIdentify(state, member, body.Incarnation, message.Header.Flags))
        {
            return ReceiveResult.Stranger;
        }

        peer.ContactNs = state.NowNs;
        return ReceiveResult.Accepted;
    }

    /// <summary>
    /// After an accepted append, ends probing, or ends the snapshot if the follower has the log's base.
    /// </summary>
    private static void Advance(RaftState state, Progress peer, ulong received)
    {
        ulong held = ulong.Max(peer.Match, received);
        if (peer.State == ProgressState.Probe && held + 1 >= peer.Next)
        {
            peer.EndProbe(held);
        }
        else if (peer.State == ProgressState.Snapshot && peer.Match >= state.Log.BaseIndex)
        {
            peer.BecomeProbe(held + 1, state.NowNs);
        }
    }

    /// <summary>Advances the commit index if a quorum allows it, and completes the reads that waited for it.</summary>
    internal static void AdvanceCommit(RaftState state, Outputs outputs)
    {
        if (CommitRule.TryAdvance(state, outputs))
        {
            OweNotice(state);
            LeaderReads.Confirm(state, outputs);
            Lease.CompleteWaiting(state, outputs);
        }
    }

    /// <summary>Records a forwarded proposal, whose caller waits until that follower learns of the commit.</summary>
    private static void RecordAwaited(RaftState state, in EntryOrigin origin)
    {
        int member = origin.Replica == 0 ? -1 : state.Quorum.IndexOf(origin.Replica);
        if (member >= 0)
        {
            state.Peers[member].Awaited = state.LastIndex;
        }
    }

    /// <summary>A follower's read waits for an index, so the follower must learn of its commit without delay.</summary>
    internal static void AwaitCommit(RaftState state, int member, ulong index, Outputs outputs)
    {
        Progress peer = state.Peers[member];
        peer.Awaited = ulong.Max(peer.Awaited, index);
        if (peer.CommitSent < ulong.Min(index, state.CommitIndex))
        {
            SendEmpty(state, member, outputs);
        }
    }

    private static void OweNotice(RaftState state)
    {
        state.IsNoticeOwed = true;
        state.NoticeDeadlineNs = state.NowNs + long.Max(state.Options.NoticeDelayNs, state.BusyNoticeDelayNs);
        for (int i = 0; i < state.Peers.Length; i++)
        {
            state.IsNoticeAwaited |= i != state.Self && state.Peers[i].CommitSent < state.Peers[i].Awaited;
        }
    }

    /// <summary>Sends the entries that the loop has read from disk for a follower.</summary>
    internal static void OnLoaded(RaftState state, int member, ulong first, ulong last, Outputs outputs)
    {
        Progress peer = state.Peers[member];
        peer.IsLoadOwed = false;
        if (state.Role != Role.Leader || peer.State != ProgressState.Loading)
        {
            return;
        }

        peer.BecomeReplicate(peer.Next);
        if (SnapshotRule.NeedsSnapshot(state, peer))
        {
            Pump(state, member, outputs);
            return;
        }

        if (peer.LoadTerm == state.Term && first == peer.Next && last < first)
        {
            // Nothing could be read: the next heartbeat tries again.
            peer.BecomeProbe(peer.Next, state.NowNs);
            peer.IsProbeSent = true;
            return;
        }

        if (peer.LoadTerm == state.Term && first == peer.Next)
        {
            Invariant.Holds(last <= state.LastIndex);
            Invariant.Holds(last - first < (ulong)state.Options.AppendEntriesMax);
            SendAppend(state, member, first, (int)(last - first) + 1, EntrySource.Window, outputs);
            peer.Sent(last, state.Options.AppendBytesMax, state.NowNs);
        }

        Pump(state, member, outputs);
    }

    /// <summary>Probes again after a link change, because appends in flight may be lost.</summary>
    internal static void OnLinkChanged(RaftState state, int member, bool connected, Outputs outputs)
    {
        Progress peer = state.Peers[member];
        if (state.Role != Role.Leader)
        {
            return;
        }

        // The peer may reconnect with a different build.
        peer.Level = connected ? peer.Level : 0;
        SlowHeartbeats.End(state, peer, state.NowNs);

        // What the member holds is unknown, so probe at the end. Its rejection says where its log ends.
        peer.BecomeProbe(state.LastIndex + 1, state.NowNs);
        if (connected)
        {
            Pump(state, member, outputs);
        }
    }

    /// <summary>Takes back an append that the transport refused. It is sent after the follower's next reply.</summary>
    internal static void OnRefused(RaftState state, uint replica, ulong first)
    {
        int member = state.Quorum.IndexOf(replica);
        if (state.Role == Role.Leader && member >= 0)
        {
            state.Peers[member].Unsent(first);
        }
    }

    private static void Repair(RaftState state, Progress peer, in AppendReplyBody body)
    {
        // Ignore stale rejections: those outside (Match, Next), and those for an earlier probe.
        bool isLate = body.RejectedPrev <= peer.Match
            || body.RejectedPrev >= peer.Next
            || (peer.State == ProgressState.Probe && body.RejectedPrev != peer.Next - 1);
        if (isLate)
        {
            return;
        }

        // Skip to our last entry at or before the hint whose term is not above the follower's. Later ones conflict.
        ulong agreed = state.Log.LastAtMost(ulong.Min(body.HintIndex, body.RejectedPrev - 1), body.HintTerm);
        peer.BecomeProbe(ulong.Max(peer.Match, agreed) + 1, state.NowNs);
    }

    private static void RequestLoad(RaftState state, int member, Outputs outputs)
    {
        Progress peer = state.Peers[member];
        peer.BecomeLoading();
        if (peer.IsLoadOwed)
        {
            return;
        }

        Invariant.Holds(peer.Next < state.Log.FirstCached);
        ulong last = ulong.Min(state.Log.FirstCached - 1, peer.Next + (ulong)state.Options.AppendEntriesMax - 1);
        peer.IsLoadOwed = true;
        peer.LoadTerm = state.Term;
        outputs.Load(new LoadRequest(state.Quorum.ReplicaAt(member), peer.Next, last, state.Options.AppendBytesMax));
    }

    private static bool TrySendEntries(RaftState state, int member, Outputs outputs)
    {
        Progress peer = state.Peers[member];
        RaftOptions options = state.Options;
        int bytesMax = peer.AppendBytes(state.InflightCreditBytes, options.AppendBytesMax);
        if (!state.Log.TryRange(peer.Next, state.LastIndex, options.AppendEntriesMax, bytesMax, out SuffixRange range))
        {
            return false;
        }

        state.Log.Pin(range.First);
        SendAppend(state, member, range.First, range.Count, EntrySource.Suffix, outputs);
        peer.Sent(range.First + (ulong)range.Count - 1, range.Length, state.NowNs);
        return true;
    }

    /// <summary>
    /// Sends an append without entries. It can overtake appends in flight, so it must not depend on them.
    /// </summary>
    internal static void SendEmpty(RaftState state, int member, Outputs outputs, ushort flags = 0)
    {
        Progress peer = state.Peers[member];
        ulong next = peer.State == ProgressState.Probe ? peer.Next : peer.Match + 1;

        // Terms before the log's base are unknown, but index 0 matches every log.
        next = next - 1 < state.Log.BaseIndex ? 1 : next;
        SendAppend(state, member, next, 0, EntrySource.None, outputs, flags);
    }

    private static void SendAppend(
        RaftState state, int member, ulong first, int count, EntrySource source, Outputs outputs, ushort flags = 0)
    {
        Invariant.Holds(state.Role == Role.Leader);
        ulong prev = first - 1;
        ushort trial = SuccessorTrial.AppendFlags(state, member);
        ref OutboundMessage message = ref outputs.Send();
        message.Header = state.HeaderTo(MessageType.AppendEntries, member, state.Round) with
        {
            Flags = (ushort)(SlowHeartbeats.Offer(state, state.Peers[member]) | trial | flags),
        };
        new AppendEntriesBody(prev, state.Log.TermAt(prev), count, state.CommitProof).Write(message.Body);
        message.BodyLength = AppendEntriesBody.Bytes;
        message.Source = source;
        message.FirstEntry = count > 0 ? first : 0;
        message.EntryCount = count;
        state.Peers[member].CommitSent = state.CommitIndex;
    }
}
