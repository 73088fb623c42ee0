using System;
using System.Buffers.Binary;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Wire;
using CoreEngine.Reads;

namespace CoreEngine.Apply;

/// <summary>Completes the local proposals whose entries have been applied.</summary>
internal sealed class ProposalCompleter(GroupContext group, GroupProposals proposals, SessionStage sessions)
{
    private ReplyBuffer? _replies;

    /// <summary>Completes the proposals of a batch that has been applied.</summary>
    internal void Complete(ReadOnlySpan<byte> records, ulong last, ReplyBuffer replies)
    {
        _replies = replies;
        if (!proposals.Pending.Peek(last).IsEmpty)
        {
            group.Control.ProposalsCompleted();
        }

        // Proposals complete in log order, so this cursor only moves forward.
        ReadOnlySpan<byte> rest = records;
        bool isOneTerm = RecordHeader.TermOf(records) == group.Suffix.TermAt(last);
        while (true)
        {
            ReadOnlySpan<PendingEntry> waiting = proposals.Pending.Peek(last);
            if (isOneTerm && !_replies!.HasTooLarge && waiting is [{ IsFastPath: true }, ..])
            {
                CompleteFastPath(waiting, ref rest);
                waiting = proposals.Pending.Peek(last);
            }

            FastPathReceipts.PrefetchTracked(proposals, waiting);

            if (!proposals.Pending.TryTake(last, out PendingEntry entry))
            {
                break;
            }

            CompleteOne(rest, entry);
        }

        if (proposals.Forwarded > 0)
        {
            DecideForwarded(records);
        }
    }

    /// <summary>
    /// Completes proposals up to a restored snapshot's index as Unknown. Their entries were never applied here, so the
    /// snapshot may or may not include them.
    /// </summary>
    internal void EndUnknown(ulong index)
    {
        proposals.Order?.LoseTrack();
        while (proposals.Pending.TryTake(index, out PendingEntry entry))
        {
            proposals.Decide(entry.Correlation, Receipts.Unknown(), default);
        }
    }

    /// <summary>Completes fast-path proposals in log order, up to the first that needs the slow path.</summary>
    /// <param name="records">Starts at or before the first proposal's entry, and is advanced to the last one's.</param>
    private void CompleteFastPath(ReadOnlySpan<PendingEntry> waiting, ref ReadOnlySpan<byte> records)
    {
        Receipts.Verify(group, waiting[^1].Index);
        ulong term = RecordHeader.TermOf(records);
        bool any = false;
        int count = 0;
        int over = 0;
        foreach (ref readonly PendingEntry entry in waiting)
        {
            FastPathReceipts.PrefetchCells(proposals, waiting, count);
            if (entry.IsOver)
            {
                count++;
                over++;
                continue;
            }

            if (!entry.IsOpen || entry.Term != term)
            {
                break;
            }

            while (RecordHeader.IndexOf(records) < entry.Index)
            {
                records = records[RecordHeader.SizeAt(records, out _)..];
            }

            if (RecordHeader.IndexOf(records) != entry.Index)
            {
                break;
            }

            count++;
            any |= CompleteFastPath(entry, records);
        }

        proposals.Pending.Drop(count, over);
        if (any)
        {
            FastPathReceipts.ResumeAwaited(proposals, waiting[..count]);
        }
    }

    /// <returns>True for a ticket.</returns>
    private bool CompleteFastPath(in PendingEntry entry, ReadOnlySpan<byte> record)
    {
        ref ProposalCell cell = ref FastPathReceipts.Take(proposals, entry.Correlation);
        cell.Level = Durability.QuorumDurable;
        cell.Medium = group.Medium;
        cell.Index = entry.Index;
        cell.Term = entry.Term;
        cell.Timestamp = BinaryPrimitives.ReadUInt64LittleEndian(record[RecordHeader.Bytes..]);
        cell.Proof = group.CommitProof;
        ReadOnlySpan<byte> reply = _replies!.Take(entry.Index);
        cell.ReplyLength = reply.Length;
        if (reply.Length <= ProposalCell.ShortReplyBytes)
        {
            reply.CopyTo(cell.Reply);
        }
        else
        {
            proposals.Slots.SourceOf(entry.Correlation).KeepReply(reply);
        }

        return FastPathReceipts.Deliver(proposals, ref cell, entry.Correlation);
    }

    private void CompleteOne(ReadOnlySpan<byte> records, in PendingEntry entry)
    {
        if (proposals.Slots.Find(entry.Correlation) is not { } source)
        {
            return;
        }

        ulong term = group.Suffix.TermAt(entry.Index);
        if (term == entry.Term)
        {
            CompleteCommitted(source, entry.Index, term, TimestampOf(records, entry.Index));
            return;
        }

        group.Shard.Counters.Superseded++;
        if (source.Retry is not null && (source.Stage != ProposalStage.InLog || source.Details.LastTerm != entry.Term))
        {
            // That attempt was abandoned earlier, and the next one may take effect.
            return;
        }

        var refusal = new Refusal(RefusalCode.Superseded, entry.Index, term);
        proposals.Decide(source, Receipts.Refused(refusal), default);
    }

    /// <summary>Looks the entry up by index if it is still cached, as most are. Otherwise scans the batch.</summary>
    private ulong TimestampOf(ReadOnlySpan<byte> records, ulong index)
    {
        if (index >= group.Suffix.FirstCached)
        {
            return group.Suffix.StampAt(index);
        }

        while (true)
        {
            RecordHeader header = RecordHeader.Read(records);
            int size = RecordHeader.SizeOf(header.BodyLength);
            if (header.Index == index)
            {
                bool read = EntryCodec.TryRead(header, records[..size], out Entry entry);
                Invariant.Holds(read);
                return entry.Stamp;
            }

            records = records[size..];
        }
    }

    /// <summary>All calls of a transactional class count as forwarded, and each would miss the CPU's cache.</summary>
    private void PrefetchForwarded(ReadOnlySpan<byte> records)
    {
        for (ReadOnlySpan<byte> rest = records; !rest.IsEmpty; rest = rest[RecordHeader.SizeAt(rest, out _)..])
        {
            if (EntryCodec.OriginOf(rest) is var origin && origin.Replica == group.Shard.Replica)
            {
                proposals.Slots.PrefetchSource(origin.Correlation);
            }
        }

        for (ReadOnlySpan<byte> rest = records; !rest.IsEmpty; rest = rest[RecordHeader.SizeAt(rest, out _)..])
        {
            if (EntryCodec.OriginOf(rest) is var origin && origin.Replica == group.Shard.Replica)
            {
                proposals.Slots.Find(origin.Correlation)?.PrefetchDetails();
            }
        }
    }

    private void DecideForwarded(ReadOnlySpan<byte> records)
    {
        if (sessions.Rows is not null)
        {
            PrefetchForwarded(records);
        }

        while (!records.IsEmpty)
        {
            RecordHeader header = RecordHeader.Read(records);
            int size = RecordHeader.SizeOf(header.BodyLength);
            bool read = EntryCodec.TryRead(header, records[..size], out Entry entry);
            Invariant.Holds(read);
            records = records[size..];
            if (entry.Origin.Replica != group.Shard.Replica || entry.Origin.BootId != group.BootId
                || proposals.Slots.Find(entry.Origin.Correlation) is not { Stage: ProposalStage.Forwarded } source)
            {
                continue;
            }

            if (sessions.Rows is not null && sessions.TryFind(header.Index, out SessionResult result)
                && result.Decision.Verdict == Protocol.Sessions.SessionVerdict.Superseded)
            {
                proposals.TakeBack(source, entry, new(RefusalCode.Superseded, header.Index, header.Term));
                continue;
            }

            CompleteCommitted(source, header.Index, header.Term, entry.Stamp);
        }
    }

    private void CompleteCommitted(ProposalSource source, ulong index, ulong term, ulong timestamp)
    {
        if (sessions.HasResults || _replies!.HasTooLarge)
        {
            CompleteWithSession(source, index, term, timestamp);
            return;
        }

        ReadOnlySpan<byte> reply = _replies!.Take(index);
        proposals.Decide(source, Receipts.Committed(group, index, term, timestamp, reply.Length), reply);
    }

    private void CompleteWithSession(ProposalSource source, ulong index, ulong term, ulong timestamp)
    {
        bool isOfSession = sessions.TryFind(index, out SessionResult result);
        ReadOnlySpan<byte> reply =
            isOfSession && result.Decision.Verdict != Protocol.Sessions.SessionVerdict.Fresh
                ? sessions.ReplyOf(index)
                : _replies!.Take(index);
        Receipt receipt = isOfSession
            ? Receipts.Of(group, result, sessions.Table.Keys.Scale)
            : Receipts.Committed(group, index, term);
        ulong originalIndex = receipt.Coordinate.Index;
        bool isTooLarge = _replies!.IsTooLarge(index);
        proposals.Decide(
            source,
            receipt with
            {
                Stamp = originalIndex == index ? timestamp : ReadProofs.TimestampAt(group, originalIndex),
                ReplyLength = reply.Length,
                IsReplyTooLarge = isTooLarge,
                IsReplyEvicted = receipt.IsReplyEvicted || isTooLarge,
            },
            reply);
    }
}
