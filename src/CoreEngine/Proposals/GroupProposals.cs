using System;
using System.Runtime.CompilerServices;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>One group's proposals, from the queue to their outcome.</summary>
internal sealed class GroupProposals
{
    internal GroupProposals(GroupContext context, ProposalTracker tracker)
    {
        Context = context;
        Shard = context.Shard;
        Tracker = tracker;
        Queue = new ProposalQueue(context.Options.QueueBytes, tracker.RingMemory);
        Slots = new ProposalSlots(this, tracker.SlotPool, context.Options.ProposalsMax);
        Pending = new PendingEntries(Slots, tracker.Undecided);
    }

    internal GroupContext Context { get; }

    internal ShardContext Shard { get; }

    internal ProposalTracker Tracker { get; }

    /// <summary>Any thread may add; the shard drains.</summary>
    internal ProposalQueue Queue { get; }

    internal ProposalSlots Slots { get; }

    internal PendingEntries Pending { get; }

    /// <summary>Current after <see cref="UpdateAge"/>. Null while the group is idle.</summary>
    internal QueueAge? Age { get; private set; }

    /// <inheritdoc cref="QueueAge.SinceNs"/>
    internal long QueuedSinceNs => Age?.SinceNs ?? 0;

    /// <inheritdoc cref="QueueAge.OldestBytes"/>
    internal int OldestBytes => Age?.OldestBytes ?? int.MaxValue;

    /// <summary>Null while the group is idle, and with HotStuff, which limits its open batches instead.</summary>
    internal AdmissionWindow? Window { get; set; }

    /// <summary>Null until a link to the leader has broken under forwarded proposals.</summary>
    internal ForwardFence? Fence { get; set; }

    /// <summary>Null while the group is idle, and until a proposal has left the fast path.</summary>
    internal ProposalOrder? Order { get; private set; }

    internal bool HasRetries => Order is { HasRetries: true };

    /// <summary>Some proposal has had a <see cref="CallDeadline"/>. Its caller sets this before the enqueue.</summary>
    internal bool HasCallDeadlines { get; set; }

    /// <summary>The same for a <see cref="JobFence"/>.</summary>
    internal bool HasJobs { get; set; }

    /// <summary>While a batch is submitted, its own deadline if it has one; otherwise 0.</summary>
    internal long BatchDeadline { get; set; }

    /// <summary>When the next proposals to leave time out. Monotonic nanoseconds.</summary>
    internal long HeadDeadline => BatchDeadline != 0 ? BatchDeadline : HeadSinceNs + Shard.ProposalTimeoutNs;

    /// <summary>Since when the next proposals to leave have waited. Monotonic nanoseconds.</summary>
    internal long HeadSinceNs => QueuedSinceNs == 0 ? Shard.Now : QueuedSinceNs;

    /// <summary>The group is listed in <see cref="ProposingGroups"/>, which alone sets this.</summary>
    internal bool IsProposing { get; set; }

    /// <summary>The number of undecided proposals that were forwarded to the leader.</summary>
    internal int Forwarded { get; set; }

    /// <summary>The number of undecided proposals in this replica's log that are not on the fast path.</summary>
    internal int TrackedInLog { get; set; }

    internal void UpdateAge()
    {
        if (QueuedSinceNs != 0 || Queue.Bytes > 0)
        {
            (Age ??= new()).Update(Queue, Shard.Now, Shard.ProposalTimeoutNs);
        }
    }

    /// <summary>Releases what a quiescent group does not need.</summary>
    internal void ReleaseBuffers()
    {
        Queue.ReleaseBuffers();
        Pending.ReleaseBuffers();
        Age = QueuedSinceNs == 0 ? null : Age;
        Order = Order is { IsIdle: false } || Forwarded + TrackedInLog > 0 ? Order : null;
        Window = Window is { Outstanding: > 0 } ? Window : null;
    }

    /// <summary>Begins an attempt. Returns null for an entry of the engine's own, for which no caller waits.</summary>
    internal ProposalSource? Dequeue(in Proposal proposal)
    {
        ProposalSource? source = Slots.Find(proposal.Origin.Correlation);
        if (source is not { Stage: ProposalStage.Queued or ProposalStage.Retrying })
        {
            return null;
        }

        (Order ??= new(this, Context.Core.Status.Term)).Begin(source);
        Untrack(source);
        source.Details.SinceNs = source.Stage == ProposalStage.Queued ? HeadSinceNs : source.Details.SinceNs;
        source.Stage = ProposalStage.Queued;
        source.Details.Deadline = HeadDeadline;
        source.Retry?.Attempts += 1;
        return source;
    }

    /// <summary>Retries a proposal that the leader has returned, or refuses it if it is late or was passed.</summary>
    internal void TakeBack(ProposalSource source, in Proposal proposal, Refusal refusal)
    {
        var identity = EntryIdentity.Read(proposal.Kind, proposal.Payload);
        var call = new Entry(0, proposal.Kind, proposal.Origin, identity, proposal.Payload[identity.Bytes..]);
        TakeBack(source, call, refusal, proposal.Level);
    }

    /// <summary>The same for one whose entry has had no effect.</summary>
    internal void TakeBack(
        ProposalSource source, in Entry call, Refusal refusal, Durability level = Durability.QuorumDurable)
    {
        Invariant.Holds(source.Stage == ProposalStage.Forwarded);
        if (!Order!.End(source, mayTakeEffect: false) || Shard.Now >= source.Details.Deadline)
        {
            Decide(source, Receipts.Refused(refusal), default);
            return;
        }

        Untrack(source);
        source.Retry?.Attempts -= 1;
        bool isPacked = (call.Flags & EntryFlags.Packed) != 0;
        Order.Add(source, Pack(source, call.Identity, call.Payload, level, isPacked), refusal);
    }

    /// <summary>Writes a retry in the queue's layout.</summary>
    internal static byte[] Pack(
        ProposalSource source, in EntryIdentity identity, ReadOnlySpan<byte> command, Durability level, bool isPacked)
    {
        byte[] bytes = new byte[ProposalReader.SizeOf(identity.Bytes + command.Length)];
        ProposalReader.Write(bytes, new EntryOrigin(0, 0, source.Correlation), identity, command, level, isPacked);
        bytes[ProposalReader.StateOffset] |= ProposalReader.TrackedBit;
        return bytes;
    }

    /// <summary>Completes a proposal if it is still undecided. Its caller resumes at the end of the turn.</summary>
    internal void Decide(ulong correlation, in Receipt receipt, ReadOnlySpan<byte> reply)
    {
        if (Slots.Find(correlation) is { } source)
        {
            Decide(source, receipt, reply);
        }
    }

    /// <summary>Completes a proposal whose slot is known not to have been reused.</summary>
    internal void Decide(ProposalSource source, in Receipt receipt, ReadOnlySpan<byte> reply)
    {
        if (source.Stage is ProposalStage.Free or ProposalStage.Decided)
        {
            return;
        }

        bool isInOrder = Order?.End(source, mayTakeEffect: receipt.Outcome != Outcome.Refused) == true;
        Untrack(source);
        if (source.Retry is null)
        {
            End(source, receipt, reply);
            return;
        }

        Receipt outcome = receipt;
        if (!SessionRetry.TakesOver(this, source, isInOrder, ref outcome))
        {
            End(source, outcome, reply);
        }
    }

    /// <summary>Not inlined, so that the receipt does not enlarge the fast path's stack frame.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    internal void EndSample(in ProposalCell cell, ulong correlation) =>
        Context.Monitor!.EndProposal(Context.Name, correlation, cell.ToReceipt());

    private void Untrack(ProposalSource source)
    {
        if (source.Stage is ProposalStage.InLog or ProposalStage.Forwarded)
        {
            Tracker.AddTrackedInLog(source, source.Stage == ProposalStage.InLog ? -1 : 0);
            Tracker.Undecided.Remove(source);
        }
        else if (source.Stage == ProposalStage.Retrying)
        {
            Tracker.Retrying.Remove(source);
        }

        if (source.Stage == ProposalStage.Forwarded)
        {
            Forwarded--;
            Invariant.Holds(Forwarded >= 0);
        }
    }

    private void End(ProposalSource source, in Receipt receipt, ReadOnlySpan<byte> reply)
    {
        Context.Monitor?.Count(receipt);
        if (source.Cell.IsSampled)
        {
            Context.Monitor!.EndProposal(Context.Name, source.Correlation, receipt);
        }

        ResumeMode mode = source.Cell.Mode;
        if (source.Decide(receipt, reply))
        {
            Shard.Completions.Add(source, mode);
        }
    }
}
