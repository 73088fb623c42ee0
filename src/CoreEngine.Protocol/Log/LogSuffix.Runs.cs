using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Log;

/// <summary>Fast paths that append runs of similar commands in bulk.</summary>
internal sealed partial class LogSuffix
{
    /// <summary>
    /// Appends plain local commands while they fit into the current chunk, as <see cref="Append"/> would. Must follow
    /// an append in the same term and turn. Returns the number appended.
    /// </summary>
    /// <param name="bytesMax">The limit on the total size of their records.</param>
    /// <param name="bytes">The total size of the appended records.</param>
    internal int AppendCommands(
        ref ProposalReader proposals, ref HybridClock clock, int countMax, long bytesMax, out int bytes)
    {
        ref SuffixChunk chunk = ref ChunkAt(_newest);
        ulong term = LastTerm;
        ulong first = LastIndex + 1;
        int most = int.Min(countMax, _positions.Length - (int)(first - FirstCached));
        Span<byte> space = chunk.Bytes.AsSpan(chunk.Used);
        space = space[..(int)long.Clamp(bytesMax, 0, space.Length)];
        int used = chunk.Used;
        int count = 0;
        while (count < most && proposals.TryPeekCommand(out ReadOnlySpan<byte> command))
        {
            int size = EntryCodec.RecordSize(EntryFlags.None, command.Length);
            if (size > space.Length)
            {
                break;
            }

            ulong index = first + (ulong)count;
            EntryCodec.WriteCommand(space[..size], _group, index, term, clock.NextAtOnce(), command);
            _positions[index & (ulong)(_positions.Length - 1)] = new SuffixPosition(NewestSerial, used);
            proposals.Skip(command.Length);
            space = space[size..];
            used += size;
            count++;
        }

        bytes = used - chunk.Used;
        chunk.Used = used;
        _terms.Extend(count);
        return count;
    }

    /// <summary>
    /// Validates and appends consecutive records like the last one while they fit into the current chunk, as
    /// <see cref="AppendRecord"/> would. Returns the number appended.
    /// </summary>
    /// <param name="last">The last appended header, which satisfies <see cref="EntryCodec.IsCommand"/>.</param>
    /// <param name="records">The records that follow it in the leader's message; on return, the remainder.</param>
    internal int AppendRun(in RecordHeader last, ref ReadOnlySpan<byte> records)
    {
        Invariant.Holds(last.Index == LastIndex);
        ref SuffixChunk chunk = ref ChunkAt(_newest);
        int space = int.Min(records.Length, chunk.Bytes.Length - chunk.Used);
        int most = _positions.Length - (int)(LastIndex + 1 - FirstCached);
        int bodyMin = EntryCodec.BodyMin(last);
        int count = 0;
        int at = 0;
        while (count < most && last.IsFollowedBy(records[at..space], count + 1, out int body) && body >= bodyMin)
        {
            count++;
            _positions[(last.Index + (ulong)count) & (ulong)(_positions.Length - 1)] =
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
