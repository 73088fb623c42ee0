// Goal: the quick reader and the compact strings mean exactly what System.Text.Json reads.
// Method: seeded values and damaged copies of their JSON, read both ways.
using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;
using CoreEngine.Generated;
using CoreEngine.Typed.Codecs;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed partial class QuickReaderTests
{
    private static readonly string[][] Alphabets =
    [
        ["a", "b", " "], ["я", "ж", " ", "é", "\u007F", "\u0080", "\u07FF"], ["a", "\"", ","], ["\\", "\"", "u", "я"],
        ["語", "\u0800", "\U0001F600", "\uFFFF", "a"], ["\n", "\0", "\u001F", "\t", "<", "+", "/", "a", "я", "語"],
    ];

    private static readonly byte[][] Splinters =
    [
        .. new[]
        {
            "", " ", "\"", "\\", ",", "0", "-", ".", "e", "E1", "+", "null", " null", "true", "[", "]", "{", "}", "\n",
            "\\uD83D", "\\uDE00", "\\u00e9", "\\u+0e9", "\\/", "\\x", "2147483648", "99999999999999999999", "-0", ".0",
        }.Select(Encoding.UTF8.GetBytes),
        [0x80], [0xC0, 0xAF], [0xC1, 0xBF], [0xD0], [0xE8, 0xAA], [0xED, 0xA0, 0x80], [0xFF],
    ];

    [Fact]
    public void A_string_survives_in_each_spelling()
    {
        var random = new Random(1);
        Codec<string> codec = Scalars.All.OfType<Codec<string>>().Single();
        for (int round = 0; round < 3000; round++)
        {
            string text = Text(random, round % 100 == 0 ? 70_000 : 600);
            (byte[] compact, byte[] former) = (Write(codec, text, true), Write(codec, text, false));
            Assert.Equal(text, JsonElement.Parse(compact).GetString());
            Assert.Equal(Encoding.UTF8.GetString(compact), JsonStrings.Normalize(Encoding.UTF8.GetString(former)));
            Assert.All([compact, former], json =>
            {
                Assert.True(codec.TryReadQuickly(json, JsonUse.Command, out string read));
                Assert.Equal(text, read);
            });
        }
    }

    [Fact]
    public void Half_a_surrogate_pair_is_replaced_in_a_reply_and_refused_in_a_command()
    {
        Codec<string> codec = Scalars.All.OfType<Codec<string>>().Single();
        var json = new ArrayBufferWriter<byte>();
        Assert.Null(JsonSink.Write(json, codec, "a\uD83D\"\uDE00", JsonUse.Reply, isCompact: true));
        Assert.Equal("a\uFFFD\"\uFFFD", JsonElement.Parse(json.WrittenSpan).GetString());
        Assert.NotNull(JsonSink.Write(json, codec, "a\uD83D", JsonUse.Command, isCompact: true));
    }

    [Fact]
    public void What_it_reads_quickly_has_the_same_value_from_tokens()
    {
        var random = new Random(2);
        var codec = new CommandsCodec([Orders.Methods.Clear, Orders.Methods.Place]);
        int accepted = 0;
        for (int round = 0; round < 300; round++)
        {
            byte[] whole = Write(codec, Orders.Methods.Place.Bind(new(Draw(random, 2))), round % 2 == 0);
            Assert.True(IsReadAlike(codec, whole));
            for (int damage = 0; damage < 60; damage++)
            {
                int at = random.Next(whole.Length), end = int.Min(at + random.Next(3), whole.Length);
                byte[] json = [.. whole[..at], .. Splinters[random.Next(Splinters.Length)], .. whole[end..]];
                accepted += IsReadAlike(codec, json) ? 1 : 0;
            }
        }

        Assert.InRange(accepted, 1000, 17_000);
    }

    [Fact]
    public void Both_have_the_same_limit_of_depth()
    {
        var codec = new CommandsCodec([Orders.Methods.Place]);
        string Nested(int levels) => """{"Id":0,"Total":0,"Price":0,"IsPaid":true,"Note":null,"Name":"","Count":null,"""
            + $"\"Day\":\"Monday\",\"Tags\":{{}},\"Parts\":[{(levels > 1 ? Nested(levels - 1) : "")}]}}";
        byte[] Call(int levels) => Encoding.UTF8.GetBytes($$"""{"$type":"Place","Order":{{Nested(levels)}}}""");

        Assert.True(IsReadAlike(codec, Call(31)));
        Assert.False(IsReadAlike(codec, Call(32)));
        _ = Assert.ThrowsAny<JsonException>(() => codec.Read(Call(32), JsonUse.Command));
    }

    private static bool IsReadAlike(CommandsCodec codec, byte[] json)
    {
        if (!codec.TryReadQuickly(json, JsonUse.Command, out Invocation quick))
        {
            return false;
        }

        byte[] expected = Write(codec, quick, false);
        Assert.Equal(expected, Write(codec, codec.ReadTokens(json, JsonUse.Command), false));
        return true;
    }

    private static byte[] Write<T>(Codec<T> codec, T value, bool isCompact)
    {
        var json = new ArrayBufferWriter<byte>();
        Assert.Null(JsonSink.Write(json, codec, value, JsonUse.Command, isCompact: isCompact));
        return json.WrittenSpan.ToArray();
    }

    private static string Text(Random random, int lengthMax) => string.Concat(Enumerable.Range(0, 3).SelectMany(
        _ => random.GetItems(Alphabets[random.Next(Alphabets.Length)], random.Next(random.Next(lengthMax / 3) + 1))));

    private static Order Draw(Random random, int levels)
    {
        long Number() => random.NextInt64(long.MinValue, long.MaxValue) >> random.Next(64);
        return new(
            unchecked((int)Number()), Number(), Number() * new decimal(1, 0, 0, false, (byte)random.Next(22)),
            random.Next(2) == 0, random.Next(2) == 0 ? null : Text(random, 20), Text(random, 200),
            random.Next(2) == 0 ? null : random.Next(), (DayOfWeek)random.Next(7), new() { [Text(random, 9)] = 0.5 },
            [.. Enumerable.Range(0, random.Next(levels + 1)).Select(_ => Draw(random, levels - 1))]);
    }

    internal sealed record Order(
        int Id, long Total, decimal Price, bool IsPaid, string? Note, string Name, int? Count, DayOfWeek Day,
        Dictionary<string, double> Tags, Order[] Parts);

    [Replicated]
    internal sealed partial class Orders
    {
        private int _last;

        [Command]
        public void Clear() => _last = 0;

        [Command]
        public int Place(Order order) => _last += order.Id;
    }
}
