using System;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Raft;

/// <summary>
/// Proposals that were handed to a replica that gives way to another leader, or leads no more, come back whole: they
/// wait in the queue of their origin and go to who leads next, so that no host sees a hand-over in good order.
/// </summary>
/// <remarks>
/// Where they were refused nothing of them is left, and a late copy of their frame is not taken there (see
/// <see cref="Forwarding"/>): handing them on again is no repetition. A return names the frame that it answers, and
/// counts once. <c>u64 code | u64 first | u64 second | the proposals as they came</c>.
/// </remarks>
internal sealed class ForwardReturns(EngineLoop loop, GroupRuntime group)
{
    private const int HeaderBytes = RefusalCodec.Bytes;

    /// <summary>The level of a group from which on all members know what a return is.</summary>
    private const int LevelMin = 2;

    /// <summary>The leader that took nothing of what was handed to it last, in which term, and until when it is not
    /// asked again. Monotonic nanoseconds.</summary>
    private (uint Leader, ulong Term, long UntilNs) _backoff;

    /// <summary>Sends back what was refused for a reason that another leader may not have.</summary>
    /// <param name="header">Of the frame that brought them.</param>
    /// <param name="refused">They, and nothing else.</param>
    /// <param name="refusal">Why.</param>
    /// <returns>False when their origin is to be told the refusal instead.</returns>
    internal bool TrySend(in FrameHeader header, ReadOnlySpan<byte> refused, Refusal refusal)
    {
        if (!MayPass(refusal.Code) || group.Configuration.Level < LevelMin)
        {
            return false;
        }

        Span<byte> reason = stackalloc byte[HeaderBytes];
        RefusalCodec.Write(reason, refusal);
        var answer = new FrameHeader(
            (byte)MessageType.ForwardReturn,
            0,
            header.Group,
            loop.Replica,
            header.From,
            header.Term,
            header.Sequence,
            header.Correlation);
        bool isSent = loop.Transport.TrySend(header.From, Lane.Bulk, answer, reason, refused);
        loop.FlushNeeded |= isSent;
        return isSent;
    }

    /// <summary>The origin takes them back.</summary>
    internal ReceiveResult Take(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (body.Length <= HeaderBytes || !RefusalCodec.TryRead(body, out Refusal refusal) || !MayPass(refusal.Code))
        {
            return ReceiveResult.Malformed;
        }

        if (header.Correlation != group.Context.BootId)
        {
            return ReceiveResult.Stale;
        }

        // It may go on leading in this term after all: it is asked again, but not at once.
        _backoff = (header.From, group.Core.Status.Term, loop.Now + (loop.Options.Heartbeat.Ticks * 100));
        var reader = new ProposalReader(body[HeaderBytes..]);
        bool any = false;
        while (reader.TryRead(out Proposal proposal))
        {
            ProposalSource? source = group.Slots.Find(proposal.Origin.Correlation);
            if (source is { Stage: ProposalStage.Forwarded } && source.Note.ForwardedIn == header.Sequence)
            {
                any = true;
                TakeBack(source, proposal, refusal);
            }
        }

        return !reader.IsSound ? ReceiveResult.Malformed : any ? ReceiveResult.Accepted : ReceiveResult.Stale;
    }

    /// <summary>The leader has just said that it takes nothing.</summary>
    internal bool IsGivingWay(uint leader) =>
        _backoff.Leader == leader
        && _backoff.Term == group.Core.Status.Term
        && loop.Now < _backoff.UntilNs;

    private static bool MayPass(RefusalCode code) => code is RefusalCode.TransferInProgress
        or RefusalCode.NotLeader
        or RefusalCode.NoLeader
        or RefusalCode.Closing;

    private void TakeBack(ProposalSource source, in Proposal proposal, Refusal refusal)
    {
        EntryIdentity identity = EntryIdentity.Read(proposal.Kind, proposal.Payload);
        ReadOnlySpan<byte> command = proposal.Payload[identity.Bytes..];
        QueueMarks packed = (proposal.Kind & EntryFlags.Packed) != 0 ? QueueMarks.Packed : QueueMarks.None;
        bool isInTime = loop.Now < source.Note.Deadline;
        if (!isInTime || !group.Queue.TryEnqueue(
            source.Correlation, identity, command, proposal.Level, packed | QueueMarks.Noted))
        {
            group.Proposals.Decide(source.Correlation, Receipts.Refused(refusal), default);
            return;
        }

        loop.Proposals.Undecided.Remove(source);
        group.Proposals.Forwarded--;
        Invariant.Holds(group.Proposals.Forwarded >= 0);
        if (source.Retry is { } note)
        {
            note.Attempts--;
        }

        source.Stage = ProposalStage.Queued;
        source.Note.IsReturned = true;
    }
}
