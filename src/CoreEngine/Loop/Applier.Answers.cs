using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Loop;

/// <summary>Tells those who proposed the entries at hand what became of them.</summary>
internal sealed partial class Applier
{
    private void AnswerAll(EngineLoop loop, ReadOnlySpan<byte> records, ulong last)
    {
        // Goes on with the entries, which are answered in their order: what was passed is not looked at again.
        ReadOnlySpan<byte> rest = records;
        bool isOneTerm = RecordHeader.TermOf(records) == group.Suffix.TermAt(last);
        while (true)
        {
            ReadOnlySpan<PendingEntry> waiting = group.Pending.Peek(last);
            if (!waiting.IsEmpty)
            {
                loop.Gathering.Answered();
            }

            if (isOneTerm && !_memory!.Replies.HasTooLarge && waiting is [{ IsPlain: true }, ..])
            {
                AnswerPlain(loop, waiting, ref rest);
                waiting = group.Pending.Peek(last);
            }

            PlainAnswers.ExpectNoted(group, waiting);

            if (!group.Pending.TryTake(last, out PendingEntry entry))
            {
                break;
            }

            AnswerOne(loop, rest, entry);
        }

        if (group.Forwarded > 0)
        {
            DecideForwarded(loop, records);
        }
    }

    /// <summary>Answers plain proposals one after the other, in the order of the log, up to one of another kind.
    /// </summary>
    /// <param name="loop">Whose hosts they are.</param>
    /// <param name="waiting">The next ones, whose entries are at hand.</param>
    /// <param name="records">From the first one's entry on, or before; then from the last one's on.</param>
    private void AnswerPlain(
        EngineLoop loop, ReadOnlySpan<PendingEntry> waiting, ref ReadOnlySpan<byte> records)
    {
        Receipts.Verify(group, waiting[^1].Index);
        ulong term = RecordHeader.TermOf(records);
        bool any = false;
        int count = 0;
        int over = 0;
        foreach (ref readonly PendingEntry entry in waiting)
        {
            PlainAnswers.Expect(group, waiting, count);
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
            any |= AnswerPlain(loop, entry, records);
        }

        group.Pending.Drop(count, over);
        if (any)
        {
            PlainAnswers.CallAwaited(loop, group, waiting[..count]);
        }
    }

    /// <returns>True for a ticket.</returns>
    private bool AnswerPlain(EngineLoop loop, in PendingEntry entry, ReadOnlySpan<byte> record)
    {
        ref ProposalCell cell = ref PlainAnswers.Take(group, entry.Correlation);
        cell.Level = Durability.QuorumDurable;
        cell.Medium = group.Medium;
        cell.Index = entry.Index;
        cell.Term = entry.Term;
        cell.Stamp = BinaryPrimitives.ReadUInt64LittleEndian(record[RecordHeader.Bytes..]);
        cell.Proof = group.CommitProof;
        ReadOnlySpan<byte> reply = _memory!.Replies.Take(entry.Index);
        cell.ReplyLength = reply.Length;
        if (reply.Length <= ProposalCell.ShortReplyBytes)
        {
            reply.CopyTo(cell.Reply);
        }
        else
        {
            group.Slots.PlaceOf(entry.Correlation).KeepReply(reply);
        }

        return PlainAnswers.Give(loop, group, ref cell, entry.Correlation);
    }

    private void AnswerOne(EngineLoop loop, ReadOnlySpan<byte> records, in PendingEntry entry)
    {
        if (group.Slots.Find(entry.Correlation) is not { } source)
        {
            return;
        }

        ulong term = group.Suffix.TermAt(entry.Index);
        if (term == entry.Term)
        {
            Answer(loop, source, entry.Index, term, StampOf(records, entry.Index));
            return;
        }

        loop.Counters.Superseded++;
        var refusal = new Refusal(RefusalCode.Superseded, entry.Index, term);
        loop.Decide(group, source, Receipts.Refused(refusal), default);
    }

    /// <summary>Most entries are still in memory, where they are found by their index; else in the piece at
    /// hand.</summary>
    private ulong StampOf(ReadOnlySpan<byte> records, ulong index)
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

    private void DecideForwarded(EngineLoop loop, ReadOnlySpan<byte> records)
    {
        while (!records.IsEmpty)
        {
            RecordHeader header = RecordHeader.Read(records);
            int size = RecordHeader.SizeOf(header.BodyLength);
            bool read = EntryCodec.TryRead(header, records[..size], out Entry entry);
            Invariant.Holds(read);
            records = records[size..];
            if (Forwarding.IsOurs(loop, entry.Origin)
                && group.Slots.Find(entry.Origin.Correlation) is { Stage: ProposalStage.Forwarded } source)
            {
                Answer(loop, source, header.Index, header.Term, entry.Stamp);
            }
        }
    }

    private void Answer(EngineLoop loop, ProposalSource source, ulong index, ulong term, ulong stamp)
    {
        if (group.Sessions.HasAnswers || _memory!.Replies.HasTooLarge)
        {
            AnswerOfSession(loop, source, index, term, stamp);
            return;
        }

        ReadOnlySpan<byte> reply = _memory!.Replies.Take(index);
        loop.Decide(group, source, Receipts.Committed(group, index, term, stamp, reply.Length), reply);
    }

    private void AnswerOfSession(EngineLoop loop, ProposalSource source, ulong index, ulong term, ulong stamp)
    {
        bool isOfSession = group.Sessions.TryFind(index, out SessionAnswer answer);
        ReadOnlySpan<byte> reply =
            isOfSession && answer.Decision.Verdict != Protocol.Sessions.SessionVerdict.Fresh
                ? group.Sessions.ReplyOf(index)
                : _memory!.Replies.Take(index);
        Receipt receipt = isOfSession ? Receipts.Of(group, answer) : Receipts.Committed(group, index, term);
        ulong place = receipt.Coordinate.Index;
        bool isTooLarge = _memory!.Replies.IsTooLarge(index);
        loop.Decide(
            group,
            source,
            receipt with
            {
                Stamp = place == index ? stamp : ReadProofs.StampAt(group, place),
                ReplyLength = reply.Length,
                IsReplyTooLarge = isTooLarge,
                IsReplyEvicted = receipt.IsReplyEvicted || isTooLarge,
            },
            reply);
    }
}
