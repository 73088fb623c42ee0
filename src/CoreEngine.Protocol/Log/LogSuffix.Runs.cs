using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Log;

/// <summary>Commands that are alike, taken in one go: what they have in common is looked up once.</summary>
internal sealed partial class LogSuffix
{
    /// <summary>Encodes the next proposals as long as they are plain commands of this replica's own hosts: as one call
    /// of <see cref="Append"/> for each, with a stamp of its own.</summary>
    /// <param name="proposals">What is left of them stays.</param>
    /// <param name="clock">Has given this leader's last stamp in this turn.</param>
    /// <param name="countMax">Takes no more.</param>
    /// <param name="bytesMax">Of their records together.</param>
    /// <param name="bytes">Of the records that were taken.</param>
    /// <returns>How many were taken, behind an entry that was appended in the same term: as many as its chunk has room
    /// for.</returns>
    internal int AppendCommands(
        ref ProposalReader proposals, ref HybridClock clock, int countMax, long bytesMax, out int bytes)
    {
        ref SuffixChunk chunk = ref ChunkAt(_newest);
        ulong term = LastTerm;
        ulong first = LastIndex + 1;
        int most = int.Min(countMax, _places.Length - (int)(first - FirstCached));
        Span<byte> room = chunk.Bytes.AsSpan(chunk.Used);
        room = room[..(int)long.Clamp(bytesMax, 0, room.Length)];
        int used = chunk.Used;
        int count = 0;
        while (count < most && proposals.TryPeekCommand(out ReadOnlySpan<byte> command))
        {
            int size = EntryCodec.RecordSize(EntryFlags.None, command.Length);
            if (size > room.Length)
            {
                break;
            }

            ulong index = first + (ulong)count;
            EntryCodec.WriteCommand(room[..size], _group, index, term, clock.NextAtOnce(), command);
            _places[index & (ulong)(_places.Length - 1)] = new SuffixPosition(NewestSerial, used);
            proposals.Pass(command.Length);
            room = room[size..];
            used += size;
            count++;
        }

        bytes = used - chunk.Used;
        chunk.Used = used;
        _terms.Extend(count);
        return count;
    }

    /// <summary>Takes over the commands that go on like the one taken last: as one call of <see cref="AppendRecord"/>
    /// for each, after the same checks.</summary>
    /// <param name="last">The header of the record taken last, a command: <see cref="EntryCodec.IsCommand"/>.</param>
    /// <param name="records">From a leader's message, behind that record; then what is left of them.</param>
    /// <returns>How many were taken: all that are alike, sound and without a gap, while their chunk has room.</returns>
    internal int AppendAlike(in RecordHeader last, ref ReadOnlySpan<byte> records)
    {
        Invariant.Holds(last.Index == LastIndex);
        ref SuffixChunk chunk = ref ChunkAt(_newest);
        int room = int.Min(records.Length, chunk.Bytes.Length - chunk.Used);
        int most = _places.Length - (int)(LastIndex + 1 - FirstCached);
        int bodyMin = EntryCodec.BodyMin(last);
        int count = 0;
        int at = 0;
        while (count < most && last.IsFollowedBy(records[at..room], count + 1, out int body) && body >= bodyMin)
        {
            count++;
            _places[(last.Index + (ulong)count) & (ulong)(_places.Length - 1)] =
                new SuffixPosition(NewestSerial, chunk.Used + at);
            at += RecordHeader.SizeOf(body);
        }

        records[..at].CopyTo(chunk.Bytes.AsSpan(chunk.Used));
        records = records[at..];
        chunk.Used += at;
        _terms.Extend(count);
        return count;
    }
}
