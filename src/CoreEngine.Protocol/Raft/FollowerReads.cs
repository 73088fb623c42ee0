using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>Linearizable reads on a follower, which gets a read index from the leader and applies up to it.</summary>
/// <remarks>
/// The reads of one turn share a request. A reply also completes the reads of earlier requests, because a quorum
/// confirmed the leader after them.
/// </remarks>
internal static class FollowerReads
{
    /// <summary>Queues a local read and requests a read index.</summary>
    internal static void Add(RaftState state, ulong readId, Outputs outputs)
    {
        Invariant.Holds(state.Role != Role.Leader);
        if (state.Leader == 0)
        {
            Refuse(readId, new Refusal(RefusalCode.NoLeader), outputs);
            return;
        }

        bool isShared = state.ForwardedReads.Count > 0 && state.RequestTurn == state.Turn;
        ulong request = isShared ? state.Request : state.Request + 1;
        var read = new PendingRead(readId, LeaderReads.LocalCaller, request, 0, 0, state.NowNs + TimeoutNs(state));
        if (!state.ForwardedReads.TryAdd(read))
        {
            Refuse(readId, new Refusal(RefusalCode.QueueFull, (ulong)state.ForwardedReads.Count), outputs);
            return;
        }

        if (!isShared)
        {
            Request(state, readId, outputs);
        }
    }

    /// <summary>Asks again for the pending reads, because a request or its reply may be lost.</summary>
    internal static void RequestAgain(RaftState state, Outputs outputs)
    {
        if (state.ForwardedReads.Count > 0 && state.Leader != 0)
        {
            Request(state, state.ForwardedReads.Newest.ReadId, outputs);
        }
    }

    /// <summary>When a read times out or is requested again.</summary>
    internal static long Deadline(RaftState state) => state.ForwardedReads.Count > 0 && state.Leader != 0
        ? long.Min(state.ForwardedReads.DeadlineNs, state.ReadSentNs + state.Options.ElectionMaxNs)
        : state.ForwardedReads.DeadlineNs;

    internal static ReceiveResult OnReply(RaftState state, in Message message, Outputs outputs)
    {
        MessageHeader header = message.Header;
        if (!ReadIndexReplyBody.TryRead(message.Body, state.Options.Group, header.Term, out ReadIndexReplyBody body))
        {
            return ReceiveResult.Malformed;
        }

        bool isRefused = body.Refusal.Code != RefusalCode.None;
        if (!isRefused && !IsValid(state, body))
        {
            return ReceiveResult.Malformed;
        }

        // Accept only replies from the current leader, to requests that were really sent.
        bool isRequested = header.Term == state.Term && header.From == state.Leader && header.Sequence <= state.Request;
        if (!isRequested || state.ForwardedReads.Count == 0 || state.ForwardedReads.Oldest.Sequence > header.Sequence)
        {
            return ReceiveResult.Stale;
        }

        if ((header.Flags & PairQuorum.UncommittedFlag) == 0 || body.Proof.Index <= state.CommitIndex)
        {
            Complete(state, header.Sequence, body, outputs);
        }
        else if ((state.HeldReplies ??= new()).Count < state.Options.ReadsMax)
        {
            // The next leader's log may never reach this index, so the reads stay where its election refuses them.
            state.HeldReplies.Enqueue((header.Sequence, body.Proof));
        }

        return ReceiveResult.Accepted;
    }

    /// <summary>Completes the reads whose index has been committed since their reply.</summary>
    internal static void CompleteHeld(RaftState state, Outputs outputs)
    {
        while (state.HeldReplies is { Count: > 0 } held && held.Peek().Proof.Index <= state.CommitIndex)
        {
            (ulong sequence, ReadCertificate proof) = held.Dequeue();
            Complete(state, sequence, new ReadIndexReplyBody(default, proof), outputs);
        }
    }

    internal static void Tick(RaftState state, Outputs outputs)
    {
        // A snapshot also moves the commit index.
        CompleteHeld(state, outputs);
        while (state.ForwardedReads.DeadlineNs <= state.NowNs)
        {
            ulong timeoutMs = (ulong)(TimeoutNs(state) / 1_000_000);
            Refuse(state.ForwardedReads.Take().ReadId, new Refusal(RefusalCode.NoQuorum, timeoutMs), outputs);
        }

        if (Deadline(state) <= state.NowNs)
        {
            RequestAgain(state, outputs);
        }
    }

    /// <summary>Refuses all pending reads, because their leader is gone.</summary>
    internal static void RefuseAll(RaftState state, Refusal refusal, Outputs outputs)
    {
        state.HeldReplies = null;
        while (state.ForwardedReads.Count > 0)
        {
            Refuse(state.ForwardedReads.Take().ReadId, refusal, outputs);
        }
    }

    private static void Complete(RaftState state, ulong sequence, in ReadIndexReplyBody body, Outputs outputs)
    {
        while (state.ForwardedReads.Count > 0 && state.ForwardedReads.Oldest.Sequence <= sequence)
        {
            PendingRead read = state.ForwardedReads.Take();
            outputs.CompleteRead(new ReadOutcome(read.ReadId, body.Proof.Index, body.Proof, body.Refusal));
        }
    }

    private static long TimeoutNs(RaftState state) => LeaderReads.TimeoutsMax * state.Options.ElectionMaxNs;

    private static void Request(RaftState state, ulong readId, Outputs outputs)
    {
        (state.Request, state.RequestTurn, state.ReadSentNs) = (state.Request + 1, state.Turn, state.NowNs);
        ref OutboundMessage message = ref outputs.Send();
        message.Header = state.HeaderTo(MessageType.ReadIndexRequest, state.Leader, state.Request, readId);
        if (PairQuorum.MayCountSelf(state))
        {
            message.Header = message.Header with { Correlation = state.Incarnation, Flags = PairQuorum.ConfirmsFlag };
        }
    }

    private static bool IsValid(RaftState state, in ReadIndexReplyBody body) =>
        body.Proof.Contract == state.Options.Contract
        && ConfigurationRule.IsQuorumOf(state, body.Proof.ConfigEpoch, body.Proof.Voters);

    private static void Refuse(ulong readId, Refusal refusal, Outputs outputs) =>
        outputs.CompleteRead(new ReadOutcome(readId, 0, default, refusal));
}
