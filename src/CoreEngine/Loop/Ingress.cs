using System;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol;

namespace CoreEngine.Loop;

/// <summary>The first stage of a turn: passes peers' frames and callers' proposals to the cores, in batches.</summary>
internal static class Ingress
{
    /// <summary>The most bytes of proposals passed to a core, or forwarded in one frame, at once.</summary>
    internal const int ProposalBatchBytesMax = 256 * 1024;

    private const int FramesPerTurnMax = 256;

    /// <summary>Handles link events and frames. Returns true if there were any.</summary>
    internal static bool Receive(EngineLoop loop)
    {
        bool any = false;
        while (loop.Shard.Transport.TryReceiveEvent(out LinkEvent change))
        {
            any = true;
            LinkChanged(loop, change);
        }

        for (int dispatched = 0; dispatched < FramesPerTurnMax;)
        {
            if (!loop.Shard.Transport.TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body))
            {
                return any;
            }

            any = true;
            dispatched += Dispatch(loop, header, body) ? 1 : 0;
        }

        return any;
    }

    /// <summary>Submits queued proposals, once <see cref="GroupWork.MayTakeProposals"/> allows it.</summary>
    internal static bool Propose(EngineLoop loop, GroupRuntime group)
    {
        if (group.Proposals.Order is { } order && !order.TryOpen(group.Core.Status))
        {
            return Hold(loop, group, WhyHeld(group, RefusalCode.TransferInProgress));
        }

        bool any = false;
        int credit = GroupCredits.TurnBytesMax;
        AdmissionWindow? window = WindowOf(group);
        while (HasWaiting(group) && credit > 0)
        {
            Span<byte> batch = Peek(group, window?.Room ?? long.MaxValue, out long deadline);
            bool isRetry = group.Proposals.HasRetries;
            if (batch.IsEmpty)
            {
                break;
            }

            if (TryFence(group, ref batch, isRetry) || TryScreenOut(loop, group, batch, isRetry, deadline))
            {
                return true;
            }

            group.Proposals.BatchDeadline = deadline;
            int taken = Submit(group, window, batch, out Refusal refusal);
            group.Proposals.BatchDeadline = 0;
            if (taken == 0)
            {
                return Hold(loop, group, refusal) || any;
            }

            any = true;
            group.QueueHeldSince = 0;
            Consume(group, taken, isRetry);
            credit -= taken;
        }

        // Retries that held the queue may have timed out, or been passed.
        group.QueueHeldSince = HasWaiting(group) ? group.QueueHeldSince : 0;
        return any;
    }

    /// <summary>Refuses every queued proposal. That is safe because none has reached a log.</summary>
    internal static void RefuseAll(GroupRuntime group, Refusal refusal)
    {
        group.QueueHeldSince = 0;
        group.Proposals.Order?.RefuseRetries(refusal);
        while (TryRefuse(group, int.MaxValue, refusal))
        {
            // The queue may wrap around, or span several rings.
        }
    }

    internal static void LinkChanged(EngineLoop loop, in LinkEvent change)
    {
        loop.Shard.LinksChangedNs = loop.Shard.Now;
        if (!loop.Peers.OnLinkEvent(change))
        {
            loop.Shard.Options.Report(
                LogEvent.IdentityMismatch,
                $"ignoring replica {change.Peer}: it is known under another incarnation. If its data directory "
                + "was reformatted, it is replaced automatically if Replicas is set, and otherwise by 'coreengine "
                + "admin replace' (Engine.ChangeReplicasAsync). If it was restored from a backup, restore every "
                + "member from that backup");
            return;
        }

        if (change.Connected)
        {
            loop.Services.PeerAdded(change.Peer);
        }
        else
        {
            loop.PeerConnections.LinkEnded(change.Peer);
        }

        loop.Services.LinkChanged(change);
        foreach (GroupRuntime group in loop.Groups)
        {
            if (group.Proposals.Forwarded > 0)
            {
                group.Driver.ForwardLinkChanged(change);
            }

            // A quiescent core has nothing in flight that could be lost.
            if (group.Fault is null && !group.Driver.IsQuiescent)
            {
                loop.Activate(group);
                group.Core.LinkChanged(change.Peer, change.Connected, group.Outputs);
            }
        }
    }

    /// <returns>False if the frame is held for its group's part of the turn.</returns>
    private static bool Dispatch(EngineLoop loop, in FrameHeader header, ReadOnlySpan<byte> body)
    {
        var type = (MessageType)header.Type;
        if (loop.Peers.IsSilenced(header.From) && loop.Services.HandlerOf(type)?.AdmitsRejected(type) != true)
        {
            loop.Shard.Counters.FramesForUnknownGroup++;
            return true;
        }

        if (loop.PeerMonitor?.Absorb(header, body) == true)
        {
            return true;
        }

        if (loop.Services.HandlerOf(type) is { } service)
        {
            loop.Shard.Counters.Count(service.Receive(header, body));
            return true;
        }

        GroupRuntime? group = loop.Find(header.Group);
        if (group is null)
        {
            loop.Services.GroupMissing(header);
        }
        else if (loop.Stages.TryHold(group, header, body))
        {
            return false;
        }

        Deliver(loop, group, header, body);
        return true;
    }

    /// <summary>Passes a frame to its group, if the group is open and admits it.</summary>
    internal static void Deliver(EngineLoop loop, GroupRuntime? group, in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (!loop.Identities.Admits(group?.Context, header, body) || group!.Context.IgnoresPeers)
        {
            loop.Shard.Counters.FramesForUnknownGroup++;
            return;
        }

        // Frames that were held for the group come first, and may stop it.
        loop.Activate(group);
        if (group.Fault is null && !group.Stages.TryReceive(header, body))
        {
            group.Driver.Receive(header, body);
        }
    }

    /// <summary>Null with HotStuff, and without a leader, when the driver's refusal says more.</summary>
    private static AdmissionWindow? WindowOf(GroupRuntime group)
    {
        if (group.Options.Protocol.KeepsProposals || group.Core.Status is not { Leader: not 0, Term: var term })
        {
            return null;
        }

        AdmissionWindow window = group.Proposals.Window ??= new(group.Proposals);
        window.Follow(term);
        return window;
    }

    private static bool HasWaiting(GroupRuntime group) => group.Queue.Bytes > 0 || group.Proposals.HasRetries;

    /// <summary>Refuses the first proposals if their job's term is over. Otherwise ends the batch before such ones.
    /// </summary>
    private static bool TryFence(GroupRuntime group, ref Span<byte> batch, bool isRetry)
    {
        Refusal refusal = default;
        batch = group.Proposals.HasJobs ? batch[..JobFence.Split(group.Proposals, batch, out refusal)] : batch;
        if (refusal.Code == RefusalCode.None)
        {
            return false;
        }

        group.QueueHeldSince = 0;
        Refuse(group, batch, isRetry, refusal);
        return true;
    }

    /// <summary>Refuses a batch that is late, or everything if the log is full.</summary>
    private static bool TryScreenOut(
        EngineLoop loop, GroupRuntime group, ReadOnlySpan<byte> batch, bool isRetry, long deadline)
    {
        // A follower with a full log can still forward, and HotStuff's proposals wait for its snapshot.
        if (loop.Shard.IsLogFull && !group.Options.Protocol.CertifiesSnapshots
            && group.Core.Status.Role == Role.Leader)
        {
            RefuseAll(group, new Refusal(RefusalCode.LogFull));
            return true;
        }

        bool isOverdue = group.Machine is IDeadlineMachine machine && machine.HasOverdue(batch);
        if (!isOverdue && (deadline == 0 || loop.Shard.FreshNow() < deadline))
        {
            return false;
        }

        Refusal refusal = isOverdue
            ? new Refusal(RefusalCode.LinkFull, group.Core.Status.Leader)
            : WhyHeld(group, RefusalCode.QueueFull);
        group.QueueHeldSince = 0;
        Refuse(group, batch, isRetry, refusal);
        return true;
    }

    /// <summary>The next batch: retries, or else the head of the queue.</summary>
    /// <param name="deadline">0 if the batch has only the queue's.</param>
    private static Span<byte> Peek(GroupRuntime group, long room, out long deadline)
    {
        GroupProposals proposals = group.Proposals;
        int bytesMax = (int)long.Clamp(room, 0, ProposalBatchBytesMax);
        if (proposals.HasRetries && proposals.Order!.PeekRetries(bytesMax, out deadline) is { IsEmpty: false } retries)
        {
            return retries;
        }

        deadline = 0;
        Span<byte> batch = group.Queue.Peek(int.Min(bytesMax, proposals.OldestBytes));
        return proposals.HasCallDeadlines
            ? batch[..CallDeadline.Split(proposals, batch, proposals.Shard.FreshNow(), out deadline)]
            : batch;
    }

    private static void Consume(GroupRuntime group, int bytes, bool isRetry)
    {
        if (isRetry)
        {
            group.Proposals.Order!.DropSent();
            return;
        }

        group.Queue.Consume(bytes);
        group.Proposals.UpdateAge();
    }

    /// <summary>A missing leader explains more than the given cause.</summary>
    private static Refusal WhyHeld(GroupRuntime group, RefusalCode cause) => group.Core.Status.Leader switch
    {
        0 => new Refusal(RefusalCode.NoLeader),
        var leader when !group.Options.Forward && !group.IsLeader => new Refusal(RefusalCode.NotLeader, leader),
        var leader => new Refusal(cause, cause == RefusalCode.QueueFull ? (ulong)group.Slots.InUse : leader),
    };

    private static int Submit(GroupRuntime group, AdmissionWindow? window, Span<byte> batch, out Refusal refusal)
    {
        if (window is { Outstanding: > 0 } && batch.Length > window.Room)
        {
            refusal = new Refusal(RefusalCode.UncommittedFull, (ulong)window.Outstanding);
            return 0;
        }

        int taken = group.Driver.Submit(batch, out refusal);
        if (taken > 0 && new ProposalReader(batch).TryRead(out Proposal first))
        {
            window?.Add(first.Origin.Correlation, taken);
        }

        return taken;
    }

    /// <summary>Keeps a blocked queue for a while: a leader may be elected, or followers catch up.</summary>
    /// <returns>True if proposals were refused.</returns>
    private static bool Hold(EngineLoop loop, GroupRuntime group, Refusal refusal)
    {
        ShardContext shard = loop.Shard;
        group.QueueHeldSince = group.QueueHeldSince == 0 ? shard.Now : group.QueueHeldSince;
        bool leaderless = refusal.Code is RefusalCode.NoLeader or RefusalCode.NotLeader
            or RefusalCode.NotSigningMember or RefusalCode.TooFewReachable;
        bool isOverdue = shard.Now - group.QueueHeldSince >= group.Context.LeaderlessTimeoutNs;
        if (leaderless && (isOverdue || !group.Options.Forward))
        {
            RefuseAll(group, BootstrapWait.Annotate(group.Context, refusal));
            return true;
        }

        // Under overload, a proposal that left the queue any later would end as Unknown.
        long patienceNs = refusal.Code is RefusalCode.UncommittedFull or RefusalCode.QueueFull
            ? group.Proposals.Window?.PatienceNs ?? group.Driver.PatienceNs ?? (shard.ProposalTimeoutNs / 2)
            : shard.ProposalTimeoutNs;
        GroupProposals queued = group.Proposals;
        bool any = false;
        while (queued.QueuedSinceNs != 0 && shard.Now - queued.QueuedSinceNs >= patienceNs
            && TryRefuse(group, queued.OldestBytes, BootstrapWait.Annotate(group.Context, refusal)))
        {
            any = true;
        }

        group.QueueHeldSince = any && queued.QueuedSinceNs == 0 ? 0 : group.QueueHeldSince;
        return any;
    }

    private static bool TryRefuse(GroupRuntime group, int bytesMax, Refusal refusal)
    {
        Span<byte> batch = group.Queue.Peek(bytesMax);
        if (batch.IsEmpty)
        {
            return false;
        }

        Refuse(group, batch, isRetry: false, refusal);
        return true;
    }

    private static void Refuse(GroupRuntime group, ReadOnlySpan<byte> batch, bool isRetry, Refusal refusal)
    {
        var reader = new ProposalReader(batch);
        while (reader.TryRead(out Proposal proposal))
        {
            group.Proposals.Decide(proposal.Origin.Correlation, Receipts.Refused(refusal), default);
        }

        Consume(group, batch.Length, isRetry);
    }
}
