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
        bool any = false;
        int credit = GroupCredits.TurnBytesMax;
        AdmissionWindow? window = WindowOf(group);
        while (group.Queue.Bytes > 0 && credit > 0)
        {
            long room = window?.Room ?? long.MaxValue;
            int bytesMax = int.Min(ProposalBatchBytesMax, group.Proposals.OldestBytes);
            Span<byte> batch = group.Queue.Peek((int)long.Clamp(room, 0, bytesMax));
            if (batch.IsEmpty)
            {
                break;
            }

            // A follower with a full log can still forward, and HotStuff's proposals wait for its snapshot.
            if (loop.Shard.IsLogFull && !group.Options.Protocol.CertifiesSnapshots
                && group.Core.Status.Role == Role.Leader)
            {
                RefuseAll(group, new Refusal(RefusalCode.LogFull));
                return true;
            }

            if (group.Machine is IDeadlineMachine machine && machine.HasOverdue(batch))
            {
                group.QueueHeldSince = 0;
                return TryRefuse(group, batch.Length, new Refusal(RefusalCode.LinkFull, group.Core.Status.Leader));
            }

            int taken = Submit(group, window, batch, out Refusal refusal);
            if (taken == 0)
            {
                return Hold(loop, group, refusal) || any;
            }

            any = true;
            group.QueueHeldSince = 0;
            group.Queue.Consume(taken);
            group.Proposals.UpdateAge();
            credit -= taken;
        }

        return any;
    }

    /// <summary>Refuses every queued proposal. That is safe because none has reached a log.</summary>
    internal static void RefuseAll(GroupRuntime group, Refusal refusal)
    {
        group.QueueHeldSince = 0;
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

        var reader = new ProposalReader(batch);
        while (reader.TryRead(out Proposal proposal))
        {
            group.Proposals.Decide(proposal.Origin.Correlation, Receipts.Refused(refusal), default);
        }

        group.Queue.Consume(batch.Length);
        group.Proposals.UpdateAge();
        return true;
    }
}
