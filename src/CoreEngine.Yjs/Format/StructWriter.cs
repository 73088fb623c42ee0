using System;
using System.Buffers;
using System.Text;

namespace CoreEngine.Yjs.Format;

/// <summary>Writes one client's runs as the fewest structs.</summary>
internal static class StructWriter
{
    /// <summary>The number of structs that <see cref="Write"/> writes, with those for gaps.</summary>
    internal static int Count(ReadOnlySpan<Run> runs)
    {
        int count = runs[0].Structs;
        for (int i = 1; i < runs.Length; i++)
        {
            count += runs[i].Continues(runs[i - 1]) ? 0 : runs[i].Structs + (runs[i - 1].End < runs[i].Start ? 1 : 0);
        }

        return count;
    }

    internal static void Write(ArrayBufferWriter<byte> writer, ReadOnlySpan<Run> runs)
    {
        var text = new ArrayBufferWriter<char>();
        for (int first = 0, next = 1; next <= runs.Length; next++)
        {
            if (next < runs.Length && runs[next].Continues(runs[next - 1]))
            {
                continue;
            }

            if (runs[first].Block is { } block)
            {
                writer.Write(block.Bytes);
            }
            else
            {
                WriteStruct(writer, runs[first..next], text);
            }

            first = next;
            if (next < runs.Length && runs[next - 1].End < runs[next].Start)
            {
                writer.WritePair(((long)Kind.Skip, runs[next].Start - runs[next - 1].End));
            }
        }
    }

    /// <param name="text">A buffer to reuse.</param>
    private static void WriteStruct(
        ArrayBufferWriter<byte> writer, ReadOnlySpan<Run> runs, ArrayBufferWriter<char> text)
    {
        Run first = runs[0];
        int flags = (first.Origin != Run.None ? YjsUpdate.OriginFlag : 0) | (first.HasKey ? YjsUpdate.KeyFlag : 0)
            | (first.RightOrigin != Run.None ? YjsUpdate.RightOriginFlag : 0);
        writer.GetSpan(1)[0] = (byte)(flags | (int)first.Kind);
        writer.Advance(1);
        writer.WritePair(first.Origin);
        writer.WritePair(first.RightOrigin);
        writer.Write(first.Parent);
        if (first.Kind is Kind.Collected or Kind.Deleted or Kind.Json or Kind.Any)
        {
            writer.WriteNumber(runs[^1].End - first.Start);
        }

        if (first.Kind == Kind.String)
        {
            // Half a surrogate pair becomes U+FFFD, which keeps the length, as it does when Yjs splits a pair.
            text.ResetWrittenCount();
            foreach (Run run in runs)
            {
                text.Write(run.Characters);
            }

            writer.WriteNumber(Encoding.UTF8.GetByteCount(text.WrittenSpan));
            Encoding.UTF8.GetBytes(text.WrittenSpan, writer);
        }
        else if (first.Kind > Kind.Deleted)
        {
            foreach (Run run in runs)
            {
                writer.Write(run.ValuesAt(0, run.Length));
            }
        }
    }
}
