using System;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>A number is decoded as a word if eight bytes are left, and otherwise byte by byte.</summary>
public sealed class VarintTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(8)]
    public void Numbers_of_every_length_are_read_back_only_in_their_shortest_form(int following)
    {
        for (int bits = 0; bits < 64; bits++)
        {
            foreach (ulong value in (ulong[])[1UL << bits, ulong.MaxValue >> bits, 0x9E3779B97F4A7C15 >> bits])
            {
                byte[] bytes = new byte[Varint.BytesMax + 1 + following];
                Array.Fill(bytes, (byte)0xFF);
                int length = Varint.Write(bytes, value);
                var reader = new ByteReader(bytes.AsSpan(0, length + following));
                Assert.True(reader.TryVarint(out ulong read));
                Assert.Equal((value, length), (read, reader.Position));
                Assert.False(new ByteReader(bytes.AsSpan(0, length - 1)).TryVarint(out _));

                bytes[length - 1] |= 0x80;
                bytes[length] = 0;
                Assert.False(new ByteReader(bytes.AsSpan(0, length + 1 + following)).TryVarint(out _));
            }
        }
    }
}
