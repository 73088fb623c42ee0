using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Proposals;
using CoreEngine.Protocol;

namespace CoreEngine.Raft;

/// <summary>
/// Completes proposals below quorum durability: once the leader has them in memory, or after its own fsync. The outcome
/// is Acknowledged, never Committed, and the commit rule is not involved.
/// </summary>
/// <remarks>
/// Local fast-path proposals complete in runs, all others one by one; an entry overwritten before the fsync does not
/// complete here. A follower that forwarded a proposal gets a ForwardAnswer, with its boot ID as the correlation:
/// <c>u32 level | u32 zero | (u64 correlation | u64 index | u64 term) ...</c>.
/// </remarks>
internal sealed class EarlyAcknowledger(ShardContext shard, GroupRuntime group)
{
    private const int HeaderBytes = 8;
    private const int ItemBytes = 24;

    /// <summary>Proposals that wait for the leader's fsync, in log order. Bounded by its uncommitted entries.</summary>
    private readonly Queue<Waiting> _waiting = new();

    /// <summary>Whether some proposal completes as soon as it is durable on this replica.</summary>
    internal bool IsWaiting => _waiting.Count > 0 || group.Pending.HasLocal;

    /// <summary>Handles a local fast-path proposal that the leader has just appended.</summary>
    internal void AddFastPath(Durability level, in PendingEntry entry)
    {
        if (level == Durability.LocalDurable)
        {
            group.Pending.Add(entry);
            group.Pending.MarkLocal();
        }
        else if (AcknowledgeFastPath(level, entry))
        {
            FastPathReceipts.ResumeAwaited(group.Proposals, new ReadOnlySpan<PendingEntry>(in entry));
        }
    }

    /// <summary>Completes the fast-path proposals that have become durable on this replica.</summary>
    private void ReleaseFastPath()
    {
        while (group.Pending.PeekLocal(group.Frontiers.Durable) is { IsEmpty: false } written)
        {
            bool any = false;
            int completed = 0;
            for (int i = 0; i < written.Length; i++)
            {
                FastPathReceipts.PrefetchCells(group.Proposals, written, i);
                PendingEntry entry = written[i];
                if (entry.IsOpen
                    && group.Slots.CellOf(entry.Correlation).Level == Durability.LocalDurable
                    && !IsGone(entry.Index, entry.Term))
                {
                    any |= AcknowledgeFastPath(Durability.LocalDurable, entry);
                    written[i] = entry.ToOver();
                    completed++;
                }
            }

            group.Pending.PassLocal(written.Length, completed);
            if (any)
            {
                FastPathReceipts.ResumeAwaited(group.Proposals, written);
            }
        }
    }

    /// <summary>Handles any other proposal that the leader has just appended.</summary>
    /// <param name="origin">The proposer. Replica 0 means this replica.</param>
    internal void Add(Durability level, in EntryOrigin origin, ulong index, ulong term)
    {
        if (level == Durability.QuorumDurable)
        {
            return;
        }

        var waiting = new Waiting(origin, index, term);
        if (level == Durability.Memory)
        {
            Acknowledge(waiting, level);
        }
        else
        {
            _waiting.Enqueue(waiting);
        }
    }

    /// <summary>Completes the proposals that have become durable on this replica.</summary>
    internal void Release()
    {
        if (group.Pending.HasLocal)
        {
            ReleaseFastPath();
        }

        while (_waiting.TryPeek(out Waiting waiting))
        {
            bool isGone = IsGone(waiting.Index, waiting.Term);
            if (!isGone && waiting.Index > group.Frontiers.Durable)
            {
                return;
            }

            _ = _waiting.Dequeue();
            if (!isGone)
            {
                Acknowledge(waiting, Durability.LocalDurable);
            }
        }
    }

    /// <summary>Receives the leader's ForwardAnswer for proposals that this replica forwarded.</summary>
    internal void Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        bool isValid = body.Length > HeaderBytes
            && (body.Length - HeaderBytes) % ItemBytes == 0
            && BinaryPrimitives.ReadUInt32LittleEndian(body) < (uint)Durability.QuorumDurable
            && BinaryPrimitives.ReadUInt32LittleEndian(body[4..]) == 0;
        if (!isValid || header.BootId != group.Context.BootId)
        {
            shard.Counters.Count(isValid ? ReceiveResult.Stale : ReceiveResult.Malformed);
            return;
        }

        var level = (Durability)BinaryPrimitives.ReadUInt32LittleEndian(body);
        for (body = body[HeaderBytes..]; !body.IsEmpty; body = body[ItemBytes..])
        {
            ulong correlation = BinaryPrimitives.ReadUInt64LittleEndian(body);
            ulong index = BinaryPrimitives.ReadUInt64LittleEndian(body[8..]);
            ulong term = BinaryPrimitives.ReadUInt64LittleEndian(body[16..]);
            if (group.Slots.Find(correlation) is { Stage: ProposalStage.Forwarded })
            {
                group.Proposals.Decide(correlation, Receipts.Acknowledged(group.Context, level, index, term), default);
            }
        }
    }

    /// <summary>Whether the entry was overwritten by another leader, or trimmed after a snapshot.</summary>
    private bool IsGone(ulong index, ulong term) =>
        index > group.Suffix.LastIndex || index < group.Suffix.BaseIndex || group.Suffix.TermAt(index) != term;

    /// <returns>True for a ticket.</returns>
    private bool AcknowledgeFastPath(Durability level, in PendingEntry entry)
    {
        ref ProposalCell cell = ref FastPathReceipts.Take(group.Proposals, entry.Correlation);
        cell.Level = level;
        cell.Medium = Receipts.MediumOf(group.Context, level);
        cell.Index = entry.Index;
        cell.Term = entry.Term;
        cell.ReplyLength = 0;
        cell.Proof = new CommitCertificate(0, group.Id, group.CommitProof.ConfigEpoch, 0, 0, 0, 0);
        return FastPathReceipts.Deliver(group.Proposals, ref cell, entry.Correlation);
    }

    private void Acknowledge(in Waiting waiting, Durability level)
    {
        EntryOrigin origin = waiting.Origin;
        if (origin.Replica == 0 || origin.Replica == shard.Replica)
        {
            Receipt receipt = Receipts.Acknowledged(group.Context, level, waiting.Index, waiting.Term);
            group.Proposals.Decide(origin.Correlation, receipt, default);
            return;
        }

        Span<byte> body = stackalloc byte[HeaderBytes + ItemBytes];
        BinaryPrimitives.WriteUInt32LittleEndian(body, (uint)level);
        BinaryPrimitives.WriteUInt32LittleEndian(body[4..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(body[8..], origin.Correlation);
        BinaryPrimitives.WriteUInt64LittleEndian(body[16..], waiting.Index);
        BinaryPrimitives.WriteUInt64LittleEndian(body[24..], waiting.Term);
        var header = new FrameHeader(
            (byte)MessageType.ForwardAnswer,
            0,
            group.Id,
            shard.Replica,
            origin.Replica,
            waiting.Term,
            0,
            origin.BootId);
        if (shard.Transport.TrySend(origin.Replica, Lane.Bulk, header, body, default))
        {
            shard.FlushNeeded = true;
        }
        else
        {
            // The origin learns of the commit later, so a lost answer only delays its caller.
            shard.Counters.FramesDropped++;
        }
    }

    private readonly record struct Waiting(EntryOrigin Origin, ulong Index, ulong Term);
}
