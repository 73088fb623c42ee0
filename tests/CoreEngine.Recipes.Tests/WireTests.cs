using System;
using System.Buffers;
using CoreEngine.Recipes.Encoding;
using Xunit;

namespace CoreEngine.Recipes.Tests;

public sealed class WireTests
{
    private const string Golden = "07" + "01" + "0201000000000000" + "FFFFFFFFFFFFFFFFFF01" + "020809" + "02C3A9";

    [Fact]
    public void Fields_have_a_fixed_encoding()
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.WriteByte(7);
        writer.WriteBool(true);
        writer.WriteUInt64(258);
        writer.WriteVarint(ulong.MaxValue);
        writer.WriteBytes([8, 9]);
        writer.WriteString("é");

        Assert.Equal(Golden, Convert.ToHexString(writer.WrittenSpan));
        Assert.Equal($"7 True 258 {ulong.MaxValue} 0809 é", Read(writer.WrittenSpan));
    }

    [Fact]
    public void Truncated_and_extended_input_is_incomplete()
    {
        byte[] bytes = Convert.FromHexString(Golden);
        for (int length = 0; length < bytes.Length; length++)
        {
            Assert.Null(Read(bytes.AsSpan(0, length)));
        }

        Assert.Null(Read([.. bytes, 0]));
    }

    [Theory]
    [InlineData("0701", "0702")]
    [InlineData("FF01", "FF02")]
    [InlineData("FF01", "FFFFFF01")]
    [InlineData("020809", "FFFFFFFF070809")]
    [InlineData("C3A9", "C328")]
    public void A_malformed_field_fails_the_whole_input(string valid, string malformed) =>
        Assert.Null(Read(Convert.FromHexString(Golden.Replace(valid, malformed, StringComparison.Ordinal))));

    private static string? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        string text = $"{reader.ReadByte()} {reader.ReadBool()} {reader.ReadUInt64()} {reader.ReadVarint()} "
            + $"{Convert.ToHexString(reader.ReadBytes())} {reader.ReadString()}";
        return reader.IsComplete ? text : null;
    }
}
