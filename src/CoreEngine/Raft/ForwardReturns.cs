using System;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol;

namespace CoreEngine.Raft;

/// <summary>
/// Returns forwarded proposals to their origin if this replica is transferring leadership or no longer leads. The
/// origin keeps them for the next leader, so callers do not notice an orderly transfer.
/// </summary>
/// <remarks>
/// Forwarding them again cannot duplicate them: the refusing replica kept nothing, and drops a late copy of the frame
/// (see <see cref="Forwarding"/>). A return names the frame that it answers, and counts once. Body: <c>u64 code | u64
/// first | u64 second | the proposals as received</c>.
/// </remarks>
internal sealed class ForwardReturns(EngineLoop loop, GroupRuntime group)
{
    private const int HeaderBytes = RefusalCodec.Bytes;

    /// <summary>The lowest feature level at which all members understand ForwardReturn.</summary>
    private const int LevelMin = 2;

    /// <summary>The last leader that returned proposals, its term, and when to try it again (monotonic ns).</summary>
    private (uint Leader, ulong Term, long UntilNs) _backoff;

    /// <summary>Sends proposals back if another leader might accept them.</summary>
    /// <param name="header">The header of the Forward frame.</param>
    /// <param name="refused">Only the refused proposals.</param>
    /// <returns>False if the origin must be sent the refusal instead.</returns>
    internal bool TrySend(in FrameHeader header, ReadOnlySpan<byte> refused, Refusal refusal)
    {
        if (!MayPass(refusal.Code) || group.Configuration.Level < LevelMin)
        {
            return false;
        }

        Span<byte> reason = stackalloc byte[HeaderBytes];
        RefusalCodec.Write(reason, refusal);
        var reply = new FrameHeader(
            (byte)MessageType.ForwardReturn,
            0,
            header.Group,
            loop.Shard.Replica,
            header.From,
            header.Term,
            header.Sequence,
            header.BootId);
        bool isSent = loop.Shard.Transport.TrySend(header.From, Lane.Bulk, reply, reason, refused);
        loop.Shard.FlushNeeded |= isSent;
        return isSent;
    }

    /// <summary>On the origin: retries returned proposals.</summary>
    internal ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (body.Length <= HeaderBytes || !RefusalCodec.TryRead(body, out Refusal refusal) || !MayPass(refusal.Code))
        {
            return ReceiveResult.Malformed;
        }

        if (header.BootId != group.Context.BootId)
        {
            return ReceiveResult.Stale;
        }

        // The transfer may fail and leave that replica leading this term, so retry it after a pause.
        _backoff = (header.From, group.Core.Status.Term, loop.Shard.Now + (loop.Shard.Options.Heartbeat.Ticks * 100));
        return TakeBack(header.Sequence, body[HeaderBytes..], refusal);
    }

    /// <summary>Retries proposals of a frame if another leader might accept them, and otherwise refuses them.</summary>
    internal ReceiveResult TakeBack(ulong frame, ReadOnlySpan<byte> proposals, Refusal refusal)
    {
        var reader = new ProposalReader(proposals);
        bool any = false;
        while (reader.TryRead(out Proposal proposal))
        {
            ProposalSource? source = group.Slots.Find(proposal.Origin.Correlation);
            if (source is not { Stage: ProposalStage.Forwarded } || source.Details.ForwardedIn != frame)
            {
                continue;
            }

            any = true;
            if (MayPass(refusal.Code))
            {
                group.Proposals.TakeBack(source, proposal, refusal);
            }
            else
            {
                group.Proposals.Decide(source, Receipts.Refused(refusal), default);
            }
        }

        return !reader.IsValid ? ReceiveResult.Malformed : any ? ReceiveResult.Accepted : ReceiveResult.Stale;
    }

    /// <summary>Whether this leader has just returned proposals and must not be sent more yet.</summary>
    internal bool IsBackingOff(uint leader) =>
        _backoff.Leader == leader
        && _backoff.Term == group.Core.Status.Term
        && loop.Shard.Now < _backoff.UntilNs;

    private static bool MayPass(RefusalCode code) => code is RefusalCode.TransferInProgress
        or RefusalCode.NotLeader
        or RefusalCode.NoLeader
        or RefusalCode.Closing;
}
