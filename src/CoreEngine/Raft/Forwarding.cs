using System;
using System.Buffers.Binary;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Releases;
using CoreEngine.Protocol.Wire;
using CoreEngine.Storage;

namespace CoreEngine.Raft;

/// <summary>Forwards a follower's proposals to the leader, at most once each.</summary>
/// <remarks>
/// Frames are numbered per boot ID, and the leader drops one that is not newer than the last. It appends a frame only
/// in the frame's term, and before its deadline. A Forward frame has the queue's layout, with the origin filled in,
/// after <c>i64 deadline</c> on the leader's monotonic clock if <see cref="DeadlineFlag"/> is set.
/// Accepted proposals get no reply: the origin recognizes them when it applies them. Those that another leader might
/// accept are sent back (<see cref="ForwardReturns"/>). Other refusals go in a ForwardReply, whose header repeats the
/// Forward frame's sequence and boot ID: <c>u64 code | u64 first | u64 second | u64 correlation ...</c>. An empty
/// Forward frame is a <see cref="ForwardFence"/>. Its reply has no correlations, and the last frame that was received
/// in <c>first</c>.
/// </remarks>
internal sealed class Forwarding(EngineLoop loop, GroupRuntime group, IRaftCore core, EarlyAcknowledger early)
{
    private const int ReplyHeaderBytes = RefusalCodec.Bytes;
    private const ushort DeadlineFlag = 1;

    private readonly ForwardDeduplicator _seen = new();
    private readonly PeerSlots _senders = new();
    private ulong _framesSent;

    /// <summary>The receiver of the last frame.</summary>
    private uint _leader;

    /// <summary>The last term in which a sender's frames were forgotten. No fence is answered in it.</summary>
    private ulong _forgetfulTerm;

    internal ForwardReturns Returns { get; } = new(loop, group);

    /// <summary>Null unless commands run only at the leader.</summary>
    internal Executions? Executions { get; set; }

    /// <summary>Whether the leader must run a batch's commands before it can append them.</summary>
    internal bool MustExecute(ReadOnlySpan<byte> batch) => Executions is { IsOn: true } && !IsAboutReleases(batch);

    /// <summary>Passes the leader's own batch to its <see cref="Executions"/>. Returns the bytes taken.</summary>
    internal int Execute(Span<byte> batch, out Refusal refusal)
    {
        refusal = Executions!.Admit(batch.Length);
        if (refusal.Code != RefusalCode.None)
        {
            return 0;
        }

        Rewrite(batch);
        (_leader, ulong term, long deadline) = (loop.Shard.Replica, core.Status.Term, group.Proposals.HeadDeadline);
        Executions.Add(HeaderTo(_leader, term, flags: 0), batch, deadline);
        Count(_leader, Track(batch, term, deadline));
        return batch.Length;
    }

    /// <summary>Sends a batch to the leader. Returns the bytes sent; 0 if it cannot be forwarded now.</summary>
    internal int Send(Span<byte> batch, uint leader)
    {
        bool isReady = leader != 0 && leader != loop.Shard.Replica && !Returns.IsBackingOff(leader);
        if (!isReady || !(group.Options.Forward || IsAboutReleases(batch)))
        {
            return 0;
        }

        Rewrite(batch);
        ulong term = core.Status.Term;
        long deadline = group.Proposals.HeadDeadline;
        if (!TrySend(leader, term, batch, OnClockOf(leader, deadline)))
        {
            return 0;
        }

        _ = Track(batch, term, deadline);
        group.Proposals.Order?.FrameSent(leader);
        return batch.Length;
    }

    /// <summary>Refuses or returns proposals of a frame that were not appended. Their origin may be this replica.
    /// </summary>
    internal void Refuse(in FrameHeader header, ReadOnlySpan<byte> proposals, Refusal refusal)
    {
        if (header.From == loop.Shard.Replica)
        {
            _ = Returns.TakeBack(header.Sequence, proposals, refusal);
            return;
        }

        Refuse(header, proposals, new ProposeResult(0, 0, 0, refusal));
    }

    /// <summary>Finds out which frames a broken link to the leader has lost. Precedes any frame on the new link.
    /// </summary>
    internal void LinkChanged(in LinkEvent change)
    {
        if (change.Peer != _leader)
        {
            return;
        }

        ForwardFence fence = group.Proposals.Fence ??= new();
        group.Proposals.Order?.FailRoute();
        if (change.Connected)
        {
            // Without an answer, the proposals end as Unknown.
            _ = TrySend(_leader, core.Status.Term, default, null);
            fence.Sent(_framesSent);
        }
    }

    /// <summary>Handles a Forward on the leader or a ForwardReply on the origin. Drops malformed frames.</summary>
    internal void Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if ((MessageType)header.Type == MessageType.ForwardReply)
        {
            loop.Shard.Counters.Count(TakeRefusals(header, body));
            return;
        }

        if (body.IsEmpty)
        {
            loop.Shard.Counters.Count(AnswerFence(header));
            return;
        }

        long deadline = long.MaxValue;
        if ((header.Flags & DeadlineFlag) != 0 && BinaryPrimitives.TryReadInt64LittleEndian(body, out deadline))
        {
            body = body[sizeof(long)..];
        }

        if (!IsValid(body, header.From, out int count))
        {
            loop.Shard.Counters.Count(ReceiveResult.Malformed);
            return;
        }

        if (!IsNew(header, out _))
        {
            loop.Shard.Counters.Count(ReceiveResult.Stale);
            return;
        }

        Refusal refusal = Screen(header.Term, deadline, body);
        if (refusal.Code == RefusalCode.None && MustExecute(body)
            && (refusal = Executions!.Admit(body.Length)).Code == RefusalCode.None)
        {
            Executions.Add(header, body, deadline);
            Count(header.From, count);
            return;
        }

        ProposeResult result = refusal.Code == RefusalCode.None
            ? core.Propose(new ProposalReader(body), group.Outputs)
            : new ProposeResult(0, 0, 0, refusal);
        Count(header.From, result.Accepted);
        AcknowledgeEarly(body, result);
        if (result.Accepted < count)
        {
            Refuse(header, body, result);
        }
    }

    private static bool IsAboutReleases(ReadOnlySpan<byte> batch) =>
        new ProposalReader(batch).TryRead(out Proposal first)
        && EntryIdentity.Read(first.Kind, first.Payload) == ReleaseEntry.Identity;

    /// <returns>The number of proposals in the last frame.</returns>
    private int Track(ReadOnlySpan<byte> batch, ulong term, long deadline)
    {
        int count = 0;
        for (var reader = new ProposalReader(batch); reader.TryRead(out Proposal proposal); count++)
        {
            if (group.Proposals.Dequeue(proposal) is { } source)
            {
                loop.Proposals.Leave(source, ProposalStage.Forwarded, deadline);
                source.Details.ForwardedIn = _framesSent;
                source.Details.ForwardedTerm = term;
                group.Proposals.Forwarded++;
            }
        }

        return count;
    }

    private void Count(uint origin, int proposals)
    {
        loop.Shard.Counters.Proposals += proposals;
        RaftDriver.Of(group).Layout?.CountProposals(origin, proposals);
    }

    private FrameHeader HeaderTo(uint leader, ulong term, ushort flags) => new(
        (byte)MessageType.Forward, flags, group.Id, loop.Shard.Replica, leader, term, ++_framesSent,
        group.Context.BootId);

    /// <summary>Why the core must not get a frame. A replica that does not lead leaves the refusal to it.</summary>
    private Refusal Screen(ulong term, long deadline, ReadOnlySpan<byte> batch)
    {
        CoreStatus status = core.Status;
        if (group.IsClosing || status.Role != Role.Leader)
        {
            return new Refusal(group.IsClosing ? RefusalCode.Closing : RefusalCode.None);
        }

        // Its origin may have sent later proposals to the leader of a term in between.
        if (term != status.Term)
        {
            return new Refusal(RefusalCode.NotLeader, loop.Shard.Replica);
        }

        bool isLate = loop.Shard.FreshNow() >= deadline;
        return loop.Shard.IsLogFull ? new Refusal(RefusalCode.LogFull)
            : isLate || (group.Machine is IDeadlineMachine machine && machine.HasOverdue(batch))
                ? new Refusal(RefusalCode.LinkFull, loop.Shard.Replica)
            : default;
    }

    /// <returns>Null for a leader whose release takes no deadline.</returns>
    private long? OnClockOf(uint leader, long deadline) =>
        loop.Peers.TakesDeadlines(leader) ? deadline + loop.PeerMonitor?.LeadOf(leader) : null;

    private bool TrySend(uint leader, ulong term, ReadOnlySpan<byte> batch, long? deadline)
    {
        Span<byte> head = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(head, deadline ?? 0);
        FrameHeader header = HeaderTo(leader, term, deadline is null ? default : DeadlineFlag);
        bool isSent = loop.Shard.Transport.TrySend(leader, Lane.Bulk, header, deadline is null ? [] : head, batch);
        loop.Shard.FlushNeeded |= isSent;
        _leader = isSent ? leader : _leader;
        return isSent;
    }

    /// <summary>Only the leader of the fence's term is sure not to have restarted since the earlier frames.</summary>
    private ReceiveResult AnswerFence(in FrameHeader header)
    {
        if (!IsNew(header, out ulong last) || core.Status.Role != Role.Leader || core.Status.Term != header.Term
            || header.Term == _forgetfulTerm)
        {
            return ReceiveResult.Stale;
        }

        Span<byte> reply = stackalloc byte[ReplyHeaderBytes];
        RefusalCodec.Write(reply, new Refusal(RefusalCode.LinkFull, last));
        _ = loop.Shard.TrySend(Lane.Control, ReplyTo(header), reply);
        return ReceiveResult.Accepted;
    }

    private FrameHeader ReplyTo(in FrameHeader header) =>
        header with { Type = (byte)MessageType.ForwardReply, Flags = 0, From = loop.Shard.Replica, To = header.From };

    /// <param name="last">The sequence of the sender's last frame before this one.</param>
    /// <returns>False for a duplicate, an overtaken frame, or a frame from a non-member.</returns>
    private bool IsNew(in FrameHeader header, out ulong last)
    {
        last = 0;
        if (group.Suffix.Configurations.Latest.IndexOf(header.From) < 0)
        {
            return false;
        }

        int slot = _senders.SlotOf(header.From, group.Configuration, out bool isReused);
        if (isReused)
        {
            _seen.Forget(slot);
            _forgetfulTerm = core.Status.Term;
        }

        last = _seen.LastOf(slot, header.BootId);
        return _seen.IsNew(slot, header.BootId, header.Sequence);
    }

    private void AcknowledgeEarly(ReadOnlySpan<byte> body, in ProposeResult result)
    {
        var reader = new ProposalReader(body);
        for (int i = 0; i < result.Accepted && reader.TryRead(out Proposal proposal); i++)
        {
            if (proposal.Level != Model.Durability.QuorumDurable)
            {
                ulong index = result.FirstIndex + (ulong)i;
                early.Add(proposal.Level, proposal.Origin, index, result.Term);
            }
        }
    }

    private void Rewrite(Span<byte> batch)
    {
        while (!batch.IsEmpty)
        {
            int size = ProposalReader.SizeOf(BinaryPrimitives.ReadInt32LittleEndian(batch));
            BinaryPrimitives.WriteUInt32LittleEndian(batch[4..], loop.Shard.Replica);
            BinaryPrimitives.WriteUInt32LittleEndian(batch[8..], group.Context.BootId);
            batch = batch[size..];
        }
    }

    private static bool IsValid(ReadOnlySpan<byte> body, uint from, out int count)
    {
        count = 0;
        var reader = new ProposalReader(body);
        while (reader.TryRead(out Proposal proposal))
        {
            if (proposal.Origin.Replica != from)
            {
                return false;
            }

            count++;
        }

        return reader.IsValid && count > 0;
    }

    private void Refuse(in FrameHeader header, ReadOnlySpan<byte> body, in ProposeResult result)
    {
        if (result.Accepted == 0 && Returns.TrySend(header, body, result.Refusal))
        {
            return;
        }

        Span<byte> reply = loop.Shard.Scratch;
        RefusalCodec.Write(reply, result.Refusal);
        int length = ReplyHeaderBytes;
        int position = 0;
        var reader = new ProposalReader(body);
        while (reader.TryRead(out Proposal proposal))
        {
            if (position++ >= result.Accepted)
            {
                BinaryPrimitives.WriteUInt64LittleEndian(reply[length..], proposal.Origin.Correlation);
                length += sizeof(ulong);
            }
        }

        FrameHeader replyHeader = ReplyTo(header);

        // The overload that causes a refusal often fills the bulk lane too.
        if (loop.Shard.Transport.TrySend(header.From, Lane.Bulk, replyHeader, reply[..length], default)
            || loop.Shard.Transport.TrySend(header.From, Lane.Control, replyHeader, reply[..length], default))
        {
            loop.Shard.FlushNeeded = true;
        }
        else
        {
            // The origin will time these out as Unknown, which is imprecise but safe.
            loop.Shard.Counters.FramesDropped++;
        }
    }

    private ReceiveResult TakeRefusals(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if ((body.Length & 7) != 0 || !RefusalCodec.TryRead(body, out Refusal refusal))
        {
            return ReceiveResult.Malformed;
        }

        if (header.BootId != group.Context.BootId)
        {
            return ReceiveResult.Stale;
        }

        if (body.Length == ReplyHeaderBytes)
        {
            bool isAwaited = group.Proposals.Fence?.TryAnswer(header.Sequence, header.Term, refusal.First) == true;
            return isAwaited ? ReceiveResult.Accepted : ReceiveResult.Stale;
        }

        for (body = body[ReplyHeaderBytes..]; !body.IsEmpty; body = body[sizeof(ulong)..])
        {
            ulong correlation = BinaryPrimitives.ReadUInt64LittleEndian(body);
            if (group.Slots.Find(correlation) is { Stage: ProposalStage.Forwarded } source
                && source.Details.ForwardedIn == header.Sequence)
            {
                group.Proposals.Decide(source, Receipts.Refused(refusal), default);
            }
        }

        return ReceiveResult.Accepted;
    }
}
