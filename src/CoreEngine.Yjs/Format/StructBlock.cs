using System;
using System.Buffers;
using System.Collections.Generic;

namespace CoreEngine.Yjs.Format;

/// <summary>Consecutive structs of one client that stay encoded, so that loading and sending only copy them.</summary>
/// <remarks>The bytes are those that <see cref="StructWriter"/> would write. The first struct, and the one after the
/// last, have origins of their own, so no deletion can join a struct across a block's ends.</remarks>
internal sealed class StructBlock(byte[] bytes, int count, (int Start, int End)[] deleted)
{
    /// <summary>Bounds the work and memory of decoding a block. Large structs gain little from being in one.</summary>
    private const int BytesMax = 16 << 10;

    internal byte[] Bytes { get; private set; } = bytes;

    internal int Count { get; private set; } = count;

    /// <summary>The ranges of clocks that have no content here. They do not touch each other.</summary>
    internal (int Start, int End)[] Deleted { get; private set; } = deleted;

    /// <summary>Validates a client's structs, and adds them as blocks or, where they form none, as runs.</summary>
    /// <param name="size">The least number of structs in a block; at least 2.</param>
    internal static void ReadAll(
        ref Lib0Reader reader, (long Client, int Clock) first, int structs, int size, List<Run> runs)
    {
        (long client, int clock) = first;
        List<(int Start, int End)> deleted = [];
        ReadOnlySpan<byte> pending = reader.Rest;
        (int start, int count, bool isBlock) = (clock, 0, false);
        for (StructHead previous = default; structs > 0 && reader.Error is null; structs--)
        {
            int padded = reader.PaddedNumbers;
            ReadOnlySpan<byte> rest = reader.Rest;
            StructHead head = YjsUpdate.ReadStruct(ref reader, client, clock, null);
            bool branches = head.Kind is not (Kind.Collected or Kind.Skip) && head.Origin != (client, clock - 1);
            if (branches && (!isBlock || count >= size))
            {
                Add(pending[..^rest.Length], new(client, start, clock, Kind.Block), isBlock ? count : 0, deleted, runs);
                pending = rest;
                (start, count, isBlock) = (clock, 0, true);
            }

            isBlock &= head.IsPlain && (branches || !AreAlike(previous, head)) && reader.PaddedNumbers == padded
                && reader.Since(pending).Length <= BytesMax;
            if (head.Kind <= Kind.Deleted)
            {
                Extend(deleted, clock, head.End);
            }

            (previous, clock, count) = (head, head.End, count + 1);
        }

        Decode(reader.Error is null ? reader.Since(pending) : default, client, start, runs);
    }

    /// <param name="run">The run that holds this block.</param>
    internal Run[] Decode(Run run)
    {
        List<Run> runs = new(Count);
        Decode(Bytes, run.Client, run.Start, runs);
        return [.. runs];
    }

    /// <summary>Stores the same clocks with less content.</summary>
    internal void Replace(ReadOnlySpan<Run> runs, (int Start, int End)[] deleted)
    {
        var writer = new ArrayBufferWriter<byte>(2 * Bytes.Length);
        StructWriter.Write(writer, runs);
        (Bytes, Count, Deleted) = (writer.WrittenSpan.ToArray(), StructWriter.Count(runs), deleted);
    }

    /// <summary>Whether the two would be joined if the second had the first as its origin.</summary>
    private static bool AreAlike(in StructHead first, in StructHead second) =>
        first.Kind == second.Kind && first.RightOrigin == second.RightOrigin && Run.CanJoin(first.Kind);

    private static void Extend(List<(int Start, int End)> ranges, int start, int end)
    {
        if (ranges is [.., var last] && last.End == start)
        {
            ranges[^1] = (last.Start, end);
        }
        else
        {
            ranges.Add((start, end));
        }
    }

    /// <param name="count">The number of structs, or 0 if they form no block.</param>
    private static void Add(ReadOnlySpan<byte> structs, Run range, int count, List<(int, int)> deleted, List<Run> runs)
    {
        if (count > 0)
        {
            runs.Add(range with { Block = new(structs.ToArray(), count, [.. deleted]) });
        }
        else
        {
            Decode(structs, range.Client, range.Start, runs);
        }

        deleted.Clear();
    }

    private static void Decode(ReadOnlySpan<byte> structs, long client, int clock, List<Run> runs)
    {
        for (var reader = new Lib0Reader(structs); !reader.Rest.IsEmpty;)
        {
            clock = YjsUpdate.ReadStruct(ref reader, client, clock, runs).End;
        }
    }
}
