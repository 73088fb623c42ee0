using System;
using System.Buffers;
using System.Collections.Generic;
using System.Text;
using CoreEngine.Yjs.Format;
using Xunit;

namespace CoreEngine.Yjs.Tests.Format;

/// <summary>Builds and merges updates for the tests of the format.</summary>
internal static class Updates
{
    internal static byte[] Hex(string text) => Convert.FromHexString(text.Replace(" ", "", StringComparison.Ordinal));

    /// <summary>Client 1 types at the end of the root "t".</summary>
    internal static byte[] Insertion(int clock, string text)
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.Write(Hex("01 01 01"));
        writer.WriteNumber(clock);
        writer.Write(Hex(clock == 0 ? "04 01 01" : "84 01"));
        writer.WriteNumber(clock == 0 ? 't' : clock - 1);
        writer.WriteBytes(Encoding.UTF8.GetBytes(text));
        return [.. writer.WrittenSpan, 0];
    }

    internal static byte[] Deletion(int clock, int length)
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.WriteNumber(clock);
        writer.WriteNumber(length);
        return [0, 1, 1, 1, .. writer.WrittenSpan];
    }

    /// <summary>Uses the smallest blocks, so that small updates have some.</summary>
    internal static UpdateSet Merge(params IEnumerable<byte[]> updates)
    {
        var set = new UpdateSet { BlockStructs = 2 };
        foreach (byte[] update in updates)
        {
            set.Add(update);
        }

        return set;
    }

    internal static byte[] Since(UpdateSet set, byte[] vector)
    {
        Assert.True(set.TryEncodeSince(vector, out byte[] update));
        return update;
    }
}
