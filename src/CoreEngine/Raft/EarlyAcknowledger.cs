using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Proposals;
using CoreEngine.Protocol;

namespace CoreEngine.Raft;

/// <summary>
/// Answers proposals that asked for less than a quorum: when the leader holds them in memory, or when its own medium
/// does. They are Acknowledged, never Committed; the commit rule knows nothing of it.
/// </summary>
/// <remarks>
/// Plain proposals of this replica's own hosts are answered in runs, as committed ones are; the others one by one.
/// A follower that had handed a proposal on hears of it in a ForwardAnswer: <c>u32 level | u32 zero |
/// (u64 correlation | u64 index | u64 term) ...</c>; the frame's correlation is the life of the
/// replica that asked. What is overwritten before the medium has it is not answered here.
/// </remarks>
internal sealed class EarlyAcknowledger(EngineLoop loop, GroupRuntime group)
{
    private const int HeaderBytes = 8;
    private const int AnswerBytes = 24;

    /// <summary>What waits for this leader's medium, in the order of the log; bounded by its uncommitted
    /// entries.</summary>
    private readonly Queue<Waiting> _waiting = new();

    /// <summary>Some proposal is answered as soon as this replica's disk has it.</summary>
    internal bool IsWaiting => _waiting.Count > 0 || group.Pending.HasLocal;

    /// <summary>A leader has appended a plain command of one of its own hosts.</summary>
    internal void NotePlain(Durability level, in PendingEntry entry)
    {
        if (level == Durability.LocalDurable)
        {
            group.Pending.Add(entry);
            group.Pending.ExpectLocal();
        }
        else if (AnswerPlain(level, entry))
        {
            FastPathReceipts.CallAwaited(group.Proposals, new ReadOnlySpan<PendingEntry>(in entry));
        }
    }

    /// <summary>This replica's medium may have moved: plain commands of its own hosts.</summary>
    private void ReleasePlain()
    {
        while (group.Pending.PeekLocal(group.Frontiers.Durable) is { IsEmpty: false } written)
        {
            bool any = false;
            int answered = 0;
            for (int i = 0; i < written.Length; i++)
            {
                FastPathReceipts.Expect(group.Proposals, written, i);
                PendingEntry entry = written[i];
                if (entry.IsOpen
                    && group.Slots.CellOf(entry.Correlation).Level == Durability.LocalDurable
                    && !IsGone(entry.Index, entry.Term))
                {
                    any |= AnswerPlain(Durability.LocalDurable, entry);
                    written[i] = entry.ToOver();
                    answered++;
                }
            }

            group.Pending.PassLocal(written.Length, answered);
            if (any)
            {
                FastPathReceipts.CallAwaited(group.Proposals, written);
            }
        }
    }

    /// <summary>A leader has appended an entry of another kind.</summary>
    /// <param name="origin">Of the proposal: replica 0 is this one.</param>
    internal void Note(Durability level, in EntryOrigin origin, ulong index, ulong term)
    {
        if (level == Durability.QuorumDurable)
        {
            return;
        }

        var waiting = new Waiting(origin, index, term);
        if (level == Durability.Memory)
        {
            Answer(waiting, level);
        }
        else
        {
            _waiting.Enqueue(waiting);
        }
    }

    /// <summary>The medium may have moved.</summary>
    internal void Release()
    {
        if (group.Pending.HasLocal)
        {
            ReleasePlain();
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
                Answer(waiting, Durability.LocalDurable);
            }
        }
    }

    /// <summary>The leader's word for proposals that were handed on to it.</summary>
    internal void Take(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        bool isSound = body.Length > HeaderBytes
            && (body.Length - HeaderBytes) % AnswerBytes == 0
            && BinaryPrimitives.ReadUInt32LittleEndian(body) < (uint)Durability.QuorumDurable
            && BinaryPrimitives.ReadUInt32LittleEndian(body[4..]) == 0;
        if (!isSound || header.Correlation != group.Context.BootId)
        {
            loop.Counters.Count(isSound ? ReceiveResult.Stale : ReceiveResult.Malformed);
            return;
        }

        var level = (Durability)BinaryPrimitives.ReadUInt32LittleEndian(body);
        for (body = body[HeaderBytes..]; !body.IsEmpty; body = body[AnswerBytes..])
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

    /// <summary>Another leader's entry has taken its place; or it lies behind a snapshot.</summary>
    private bool IsGone(ulong index, ulong term) =>
        index > group.Suffix.LastIndex || index < group.Suffix.BaseIndex || group.Suffix.TermAt(index) != term;

    /// <returns>True for a ticket.</returns>
    private bool AnswerPlain(Durability level, in PendingEntry entry)
    {
        ref ProposalCell cell = ref FastPathReceipts.Take(group.Proposals, entry.Correlation);
        cell.Level = level;
        cell.Medium = Receipts.MediumOf(group.Context, level);
        cell.Index = entry.Index;
        cell.Term = entry.Term;
        cell.ReplyLength = 0;
        cell.Proof = new CommitCertificate(0, group.Number, group.CommitProof.ConfigEpoch, 0, 0, 0, 0);
        return FastPathReceipts.Give(group.Proposals, ref cell, entry.Correlation);
    }

    private void Answer(in Waiting waiting, Durability level)
    {
        EntryOrigin origin = waiting.Origin;
        if (origin.Replica == 0 || origin.Replica == loop.Replica)
        {
            Receipt receipt = Receipts.Acknowledged(group.Context, level, waiting.Index, waiting.Term);
            group.Proposals.Decide(origin.Correlation, receipt, default);
            return;
        }

        Span<byte> body = stackalloc byte[HeaderBytes + AnswerBytes];
        BinaryPrimitives.WriteUInt32LittleEndian(body, (uint)level);
        BinaryPrimitives.WriteUInt32LittleEndian(body[4..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(body[8..], origin.Correlation);
        BinaryPrimitives.WriteUInt64LittleEndian(body[16..], waiting.Index);
        BinaryPrimitives.WriteUInt64LittleEndian(body[24..], waiting.Term);
        var header = new FrameHeader(
            (byte)MessageType.ForwardAnswer,
            0,
            group.Number,
            loop.Replica,
            origin.Replica,
            waiting.Term,
            0,
            origin.Life);
        if (loop.Transport.TrySend(origin.Replica, Lane.Bulk, header, body, default))
        {
            loop.FlushNeeded = true;
        }
        else
        {
            // It will hear of the commit, later: weaker than the truth, never wrong.
            loop.Counters.FramesDropped++;
        }
    }

    private readonly record struct Waiting(EntryOrigin Origin, ulong Index, ulong Term);
}
