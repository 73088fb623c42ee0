using System;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Loop;

/// <summary>
/// Proposals that were handed to a replica that gives way to another leader, or leads no more, come back whole: they
/// wait in the queue of their origin and go to who leads next, so that no host sees a hand-over in good order.
/// </summary>
/// <remarks>
/// Where they were refused nothing of them is left, and a late copy of their frame is not taken there (see
/// <see cref="Forwarding"/>): handing them on again is no repetition. A return names the frame that it answers, and
/// counts once. <c>u64 code | u64 first | u64 second | the proposals as they came</c>.
/// </remarks>
internal static class Returning
{
    private const int HeaderBytes = RefusalCodec.Bytes;

    /// <summary>The level of a group from which on all members know what a return is.</summary>
    private const int LevelMin = 2;

    /// <summary>Sends back what was refused for a reason that another leader may not have.</summary>
    /// <param name="loop">The shard's.</param>
    /// <param name="group">Whose proposals they are.</param>
    /// <param name="header">Of the frame that brought them.</param>
    /// <param name="refused">They, and nothing else.</param>
    /// <param name="refusal">Why.</param>
    /// <returns>False when their origin is to be told the refusal instead.</returns>
    internal static bool TrySend(
        EngineLoop loop, GroupRuntime group, in FrameHeader header, ReadOnlySpan<byte> refused, Refusal refusal)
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
    internal static ReceiveResult Take(
        EngineLoop loop, GroupRuntime group, in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (body.Length <= HeaderBytes || !RefusalCodec.TryRead(body, out Refusal refusal) || !MayPass(refusal.Code))
        {
            return ReceiveResult.Malformed;
        }

        if (header.Correlation != loop.Life)
        {
            return ReceiveResult.Stale;
        }

        // It may go on leading in this term after all: it is asked again, but not at once.
        group.GivesWay = (header.From, group.Core.Status.Term, loop.Now + (loop.Options.Heartbeat.Ticks * 100));
        var reader = new ProposalReader(body[HeaderBytes..]);
        bool any = false;
        while (reader.TryRead(out Proposal proposal))
        {
            ProposalSource? source = group.Slots.Find(proposal.Origin.Correlation);
            if (source is { Stage: ProposalStage.Forwarded } && source.Note.ForwardedIn == header.Sequence)
            {
                any = true;
                TakeBack(loop, group, source, proposal, refusal);
            }
        }

        return !reader.IsSound ? ReceiveResult.Malformed : any ? ReceiveResult.Accepted : ReceiveResult.Stale;
    }

    /// <summary>The leader has just said that it takes nothing.</summary>
    internal static bool IsGivingWay(EngineLoop loop, GroupRuntime group, uint leader) =>
        group.GivesWay.Leader == leader
        && group.GivesWay.Term == group.Core.Status.Term
        && loop.Now < group.GivesWay.UntilNs;

    private static bool MayPass(RefusalCode code) => code is RefusalCode.TransferInProgress
        or RefusalCode.NotLeader
        or RefusalCode.NoLeader
        or RefusalCode.Closing;

    private static void TakeBack(
        EngineLoop loop, GroupRuntime group, ProposalSource source, in Proposal proposal, Refusal refusal)
    {
        EntryIdentity identity = EntryIdentity.Read(proposal.Kind, proposal.Payload);
        ReadOnlySpan<byte> command = proposal.Payload[identity.Bytes..];
        QueueMarks packed = (proposal.Kind & EntryFlags.Packed) != 0 ? QueueMarks.Packed : QueueMarks.None;
        bool isInTime = loop.Now < source.Note.Deadline;
        if (!isInTime || !group.Queue.TryEnqueue(
            source.Correlation, identity, command, proposal.Level, packed | QueueMarks.Noted))
        {
            loop.Decide(group, source.Correlation, Receipts.Refused(refusal), default);
            return;
        }

        loop.Undecided.Remove(source);
        group.Forwarded--;
        Invariant.Holds(group.Forwarded >= 0);
        if (source.Retry is { } note)
        {
            note.Attempts--;
        }

        source.Stage = ProposalStage.Queued;
        source.Note.IsReturned = true;
    }
}
