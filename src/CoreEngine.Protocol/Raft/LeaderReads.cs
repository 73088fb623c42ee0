using System;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// ReadIndex on the leader (Raft thesis, 6.4). A read completes once an entry of this term is committed and a quorum
/// has echoed a heartbeat round that started after the read arrived.
/// </summary>
/// <remarks>Reads that arrive during a round share the next one. It starts when that round ends, or after a fraction of
/// a heartbeat, so rounds overlap only on a long path.</remarks>
internal static class LeaderReads
{
    /// <summary>The sender ID of a local read.</summary>
    internal const uint LocalCaller = 0;

    /// <summary>A read waits at most this many election timeouts. A lost quorum or leader ends it sooner.</summary>
    internal const int TimeoutsMax = 5;

    private const int RoundsPerHeartbeat = 5;

    /// <summary>A round that follows another within this time asks only a quorum, and the rest once it has passed.
    /// </summary>
    private const long NarrowNs = 1_000_000;

    /// <summary>Queues a read from a local caller or another replica.</summary>
    /// <param name="isOfKey">Whether it reads one key, and so need not wait for the no-op entry to commit.</param>
    internal static void Add(
        RaftState state, ulong readId, uint from, ulong sequence, Outputs outputs, bool isOfKey = false)
    {
        Invariant.Holds(state.Role == Role.Leader);

        // A round started in this turn has not been sent yet, so it still follows the read.
        bool isShared = state.RoundTurn == state.Turn;
        bool isInFlight = Confirmed(state) < state.Round;
        ulong round = isShared ? state.Round : state.Round + 1;
        ulong index = state.HasCommittedInTerm ? PairQuorum.ReadIndex(state) : 0;
        long timeoutNs = state.HasCommittedInTerm ? TimeoutsMax * state.Options.ElectionMaxNs : AnchorTimeoutNs(state);
        var read = new PendingRead(readId, from, sequence, index, round, state.NowNs + timeoutNs);
        bool isOfLimbo = isOfKey && !state.HasCommittedInTerm;
        if (isOfLimbo && state.KeyReads == ReadQueue.None)
        {
            state.KeyReads = new ReadQueue(state.Options.ReadsMax);
        }

        ReadQueue queue = isOfLimbo ? state.KeyReads : state.Reads;
        if (!queue.TryAdd(read))
        {
            Refuse(state, read, new Refusal(RefusalCode.QueueFull, (ulong)queue.Count), outputs);
            return;
        }

        if (!isShared && !isInFlight)
        {
            StartRound(state, outputs);
        }

        Confirm(state, outputs);
    }

    /// <summary>Handles a follower's request for a read index.</summary>
    internal static ReceiveResult OnRequest(RaftState state, int member, in Message message, Outputs outputs)
    {
        if (!message.Body.IsEmpty)
        {
            return ReceiveResult.Malformed;
        }

        MessageHeader header = message.Header;
        if (state.Role != Role.Leader)
        {
            var read = new PendingRead(header.Correlation, header.From, header.Sequence, 0, 0, 0);
            Refuse(state, read, new Refusal(RefusalCode.NotLeader, state.Leader), outputs);
            return ReceiveResult.Stale;
        }

        if (PairQuorum.IsConfirmedBy(state, member, header))
        {
            CompletePaired(state, member, header, outputs);
            return ReceiveResult.Accepted;
        }

        if (member >= 0 && state.LeaderDurable > state.CommitIndex)
        {
            Replication.AwaitCommit(state, member, state.LeaderDurable, outputs);
        }

        Add(state, header.Correlation, header.From, header.Sequence, outputs);
        return ReceiveResult.Accepted;
    }

    /// <summary>Completes confirmed reads, and starts the next round if a read needs it.</summary>
    internal static void Confirm(RaftState state, Outputs outputs)
    {
        if (state.Reads.Count == 0 && state.KeyReads.Count == 0)
        {
            return;
        }

        ulong confirmed = Confirmed(state);
        if (NewestRound(state) > state.Round && (confirmed >= state.Round || state.NowNs >= RoundDueNs(state)))
        {
            StartRound(state, outputs);
            confirmed = Confirmed(state);
        }

        while (state.HasCommittedInTerm && state.Reads.Count > 0 && IsCommitted(state, state.Reads.Oldest)
            && state.Reads.Oldest.Round <= confirmed)
        {
            Complete(state, state.Reads.Take(), outputs);
        }

        while (state.KeyReads.Count > 0 && state.KeyReads.Oldest.Round <= confirmed)
        {
            CompleteKey(state, state.KeyReads.Take(), outputs);
        }
    }

    /// <summary>When a read times out or the next round is due.</summary>
    internal static long Deadline(RaftState state) => long.Min(
        long.Min(state.Reads.DeadlineNs, state.KeyReads.DeadlineNs),
        long.Min(WideningNs(state), NewestRound(state) > state.Round ? RoundDueNs(state) : long.MaxValue));

    internal static void Tick(RaftState state, Outputs outputs)
    {
        if (NewestRound(state) > state.Round && state.NowNs >= RoundDueNs(state))
        {
            StartRound(state, outputs);
        }

        if (state.NowNs >= WideningNs(state))
        {
            state.IsRoundNarrow = false;
            Replication.Heartbeat(state, outputs);
        }

        while (state.Reads.DeadlineNs <= state.NowNs)
        {
            ulong timeoutMs = (ulong)(TimeoutsMax * state.Options.ElectionMaxNs / 1_000_000);
            Refusal refusal = state.HasCommittedInTerm
                ? new Refusal(RefusalCode.NoQuorum, timeoutMs)
                : new Refusal(RefusalCode.NoAnchor);
            Refuse(state, state.Reads.Take(), refusal, outputs);
        }

        while (state.KeyReads.DeadlineNs <= state.NowNs)
        {
            ulong timeoutMs = (ulong)(AnchorTimeoutNs(state) / 1_000_000);
            Refuse(state, state.KeyReads.Take(), new Refusal(RefusalCode.NoQuorum, timeoutMs), outputs);
        }
    }

    /// <summary>Refuses all pending reads when the leader steps down.</summary>
    internal static void RefuseAll(RaftState state, Refusal refusal, Outputs outputs)
    {
        while (state.Reads.Count > 0)
        {
            Refuse(state, state.Reads.Take(), refusal, outputs);
        }

        while (state.KeyReads.Count > 0)
        {
            Refuse(state, state.KeyReads.Take(), refusal, outputs);
        }
    }

    /// <summary>A new leader's first commit takes a probe, an append and the followers' writes.</summary>
    private static long AnchorTimeoutNs(RaftState state) =>
        long.Min(CheckQuorum.TimeoutNs(state), TimeoutsMax * state.Options.ElectionMaxNs);

    private static ulong NewestRound(RaftState state)
    {
        ulong newest = state.Reads.Count > 0 ? state.Reads.Newest.Round : 0;
        return state.KeyReads.Count > 0 ? ulong.Max(newest, state.KeyReads.Newest.Round) : newest;
    }

    /// <summary>On a crowded shard rounds are slow because of the load, which more of them would raise.</summary>
    private static long RoundDueNs(RaftState state) =>
        state.ReadSentNs + (state.Options.HeartbeatNs / (state.IsCrowded ? 1 : RoundsPerHeartbeat));

    private static void StartRound(RaftState state, Outputs outputs)
    {
        ulong members = state.NowNs - state.ReadSentNs < NarrowNs ? QuorumOfLastRound(state) : ulong.MaxValue;
        (state.ReadSentNs, state.IsRoundNarrow) = (state.NowNs, members != ulong.MaxValue);
        state.Round++;
        state.RoundTurn = state.Turn;
        Replication.Heartbeat(state, outputs, members);
    }

    /// <returns>A mask of members, or all bits if too few have echoed it.</returns>
    private static ulong QuorumOfLastRound(RaftState state)
    {
        ulong members = state.SelfBit;
        for (int i = 0; i < state.Quorum.Count && !state.Quorum.IsQuorum(members); i++)
        {
            members |= state.Quorum.IsVoter(i) && state.Peers[i].RoundEchoed >= state.Round ? 1UL << i : 0;
        }

        return state.Round > 0 && state.Quorum.IsQuorum(members) ? members : ulong.MaxValue;
    }

    private static long WideningNs(RaftState state) =>
        state.IsRoundNarrow && NewestRound(state) >= state.Round ? state.ReadSentNs + NarrowNs : long.MaxValue;

    /// <summary>The newest round that a quorum, ourselves included, has echoed.</summary>
    private static ulong Confirmed(RaftState state)
    {
        Span<ulong> echoes = stackalloc ulong[Limits.ReplicasMax];
        echoes = echoes[..state.Quorum.Count];
        for (int i = 0; i < echoes.Length; i++)
        {
            echoes[i] = i == state.Self ? state.Round : state.Peers[i].RoundEchoed;
        }

        return state.Quorum.Reached(echoes);
    }

    /// <summary>Whether the commit index covers every write that had completed when the read arrived.</summary>
    private static bool IsCommitted(RaftState state, in PendingRead read) =>
        read.Index <= state.CommitIndex || PairQuorum.CoversFollowers(state, read.Round);

    private static void Complete(RaftState state, in PendingRead read, Outputs outputs)
    {
        ulong index = read.Index == 0 ? state.CommitIndex : ulong.Min(read.Index, state.CommitIndex);
        ReadCertificate proof = Certify(state, read.Round, index);
        if (read.From == LocalCaller)
        {
            outputs.CompleteRead(new ReadOutcome(read.ReadId, index, proof, default));
            return;
        }

        Reply(state, read, new ReadIndexReplyBody(default, proof), outputs);
    }

    /// <summary>Replies without a round, after what the follower needs to commit the read index.</summary>
    private static void CompletePaired(RaftState state, int member, in MessageHeader request, Outputs outputs)
    {
        ulong index = PairQuorum.ReadIndex(state);
        Replication.AwaitCommit(state, member, index, outputs);
        if (index > state.CommitIndex)
        {
            PairQuorum.Notify(state, member, index, outputs);
        }

        ReadCertificate proof = Certify(state, 0, index, PairQuorum.VotersWith(state, member));
        var read = new PendingRead(request.Correlation, request.From, request.Sequence, index, 0, 0);
        Reply(state, read, new ReadIndexReplyBody(default, proof), outputs);
    }

    /// <summary>
    /// A quorum confirmed this leader, so no later one has committed anything. Entries that earlier leaders may have
    /// committed lie between the commit index and the no-op entry (LeaseGuard's limbo region).
    /// </summary>
    private static void CompleteKey(RaftState state, in PendingRead read, Outputs outputs)
    {
        ulong index = state.CommitIndex;
        ulong limboLast = state.HasCommittedInTerm ? 0 : state.Log.LastAtMost(state.LastIndex, state.Term - 1);
        ReadCertificate proof = Certify(state, read.Round, index);
        outputs.CompleteRead(new ReadOutcome(read.ReadId, index, proof, default, limboLast > index ? limboLast : 0));
    }

    private static ReadCertificate Certify(RaftState state, ulong round, ulong index)
    {
        ulong voters = 0;
        for (int i = 0; i < state.Quorum.Count; i++)
        {
            if (state.Quorum.IsVoter(i) && (i == state.Self || state.Peers[i].RoundEchoed >= round))
            {
                voters |= 1UL << i;
            }
        }

        return Certify(state, round, index, voters);
    }

    private static ReadCertificate Certify(RaftState state, ulong round, ulong index, ulong voters)
    {
        Invariant.Holds(state.Quorum.IsQuorum(voters));
        return new ReadCertificate(
            state.Options.Contract,
            state.Options.Group,
            state.ConfigEpoch,
            state.Term,
            index,
            round,
            voters,
            ReadProof.QuorumBarrier);
    }

    private static void Refuse(RaftState state, in PendingRead read, Refusal refusal, Outputs outputs)
    {
        if (read.From == LocalCaller)
        {
            outputs.CompleteRead(new ReadOutcome(read.ReadId, 0, default, refusal));
            return;
        }

        Reply(state, read, new ReadIndexReplyBody(refusal, default), outputs);
    }

    private static void Reply(RaftState state, in PendingRead read, in ReadIndexReplyBody body, Outputs outputs)
    {
        ref OutboundMessage message = ref Raft.Durability.Reply(state, outputs);
        message.Header = state.HeaderTo(MessageType.ReadIndexReply, read.From, read.Sequence, read.ReadId) with
        {
            Flags = body.Proof.Index > state.CommitIndex ? PairQuorum.UncommittedFlag : default,
        };
        body.Write(message.Body);
        message.BodyLength = ReadIndexReplyBody.Bytes;
    }
}
