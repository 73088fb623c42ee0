using System;
using System.Buffers;
using System.Collections.Generic;
using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization;
using CoreEngine.Model;
using CoreEngine.Typed;
using CoreEngine.Typed.Json;
using Xunit;
// Goal: an initializer that uses a constructor argument changes no value silently. Method: write and read each use.

namespace CoreEngine.Tests.Application;

public sealed partial class JsonInitializerTests
{
    [Theory]
    [InlineData("command")]
    [InlineData("reply")]
    [InlineData("value")]
    public void An_omitted_zero_or_null_is_not_replaced_by_its_initializer(string use)
    {
        AssertCarried(new Bill(50, 10) { Left = 0 });
        AssertCarried(new Bill(50, 10) { Left = 7 });
        AssertCarried(new Bill(50, 10).Waive());
        AssertCarried(new Bill(50, 10) { Quoted = 0 });
        AssertCarried(new Bill[] { new(50, 10) { Left = 0 }, new(5, 5) });
        AssertCarried(new Chore(new(2026, 1, 2)) { Remind = null });
        AssertCarried(new Chore(new(2026, 1, 2)) { Remind = new(2026, 1, 1), Priority = 0 });
        AssertCarried(new Interval(3, 9) { Rest = 0 });
        AssertCarried(new Quota(0) { Left = null });
        AssertCarried(new Trimmed(0) { Left = null, Spare = null, Name = "a" });
        AssertCarried(new Trimmed(0) { Left = null, Spare = 4 });
        AssertCarried(new Dictionary<string, Quota> { ["a"] = new(null), ["b"] = new(2) { Left = null } });

        void AssertCarried<T>(T value) => Assert.Equal(value, For<T>(use).Deserialize(Write(For<T>(use), value)));
    }

    [Fact]
    public void Commands_that_lose_no_default_and_all_replies_keep_their_bytes()
    {
        AssertUnchanged("command", new Bill(5, 5));
        AssertUnchanged("command", new Bill(50, 10));
        AssertUnchanged("command", new Bill(50, 10) { Quoted = 0 });
        AssertUnchanged("reply", new Bill(50, 10) { Left = 0 });
        AssertUnchanged("command", new Bill[] { new(5, 5), new(50, 10) });
        AssertUnchanged("command", new Html("a&b"));

        static void AssertUnchanged<T>(string use, T value) => Assert.Equal(
            JsonSerializer.SerializeToUtf8Bytes(value, typeof(T), SparseJson.Default), Write(For<T>(use), value));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public void A_new_member_is_sent_if_its_initializer_would_replace_it(int total)
    {
        byte[] first = new JsonFormat<FirstQuota>(SparseJson.Default).Shape;
        var format = new JsonFormat<Quota>(SparseJson.Default);
        ISerializer<Quota> deployed = format.Strict(new(first, []));
        ISerializer<Quota> mixed = format.Strict(new(first, [(2, first)]));
        var command = new Quota(total) { Left = null };

        Assert.Equal(command, deployed.Deserialize(Write(deployed, command)));
        var error = Assert.Throws<CommandRefusedException>(() => Write(mixed, command));
        Assert.Equal(RefusalCode.NotDeployed, error.Refusal.Code);
        Assert.Equal("{}"u8, Write(mixed, new(null)));

        // A third release adds an unused member, and retries the command.
        ISerializer<ThirdQuota> third =
            new JsonFormat<ThirdQuota>(SparseJson.Default).Strict(new(first, [(2, format.Shape)]));
        Assert.Equal(Write(deployed, command), Write(third, new(total) { Left = null }));
    }

    [Fact]
    public void A_new_member_and_its_alias_are_not_both_left_out()
    {
        byte[] first = new JsonFormat<FirstQuota>(SparseJson.Default).Shape;
        ISerializer<AliasedQuota> format = new JsonFormat<AliasedQuota>(SparseJson.Default).Strict(new(first, []));

        Assert.Null(format.Deserialize(Write(format, new(5) { Left = null })).Left);

        // A third release adds an unused member, and retries the command.
        ISerializer<LaterQuota> third = new JsonFormat<LaterQuota>(SparseJson.Default).Strict(new(first, []));
        Assert.Equal(Write(format, new(5) { Left = null }), Write(third, new(5) { Left = null }));
    }

    [Fact]
    public void A_log_replays_with_the_same_commands_and_lost_replies()
    {
        Assert.Equal(40, For<Bill>("command").Deserialize("""{"Total":50,"Paid":10}"""u8).Left);
        _ = Assert.Throws<UnserializableException>(
            () => Write(For<Stack<Bill>>("reply"), new([new(50, 10) { Left = 0 }])));
    }

    [Fact]
    public void An_old_reply_keeps_the_initializer_of_an_ignored_read_only_member()
    {
        ISerializer<Bill> replies = new JsonFormat<Bill>(SparseWritableJson.Default).ForReplies(static () => default);

        Assert.Equal(40, replies.Deserialize(Write(replies, new(50, 10))).Fee);
    }

    [Fact]
    public void A_reply_whose_setter_refuses_null_is_read()
    {
        ISerializer<Visit> replies = For<Visit>("reply");

        Assert.Equal("a", replies.Deserialize(Write(replies, new(new(1) { Name = "a" }))).Guest.Name);
    }

    [Fact]
    public void A_reply_is_lost_only_if_a_setter_refuses_a_null_that_was_omitted()
    {
        ISerializer<Basket> replies = For<Basket>("reply");
        var kept = new Basket(0) { Left = null };
        Assert.Equal(kept, replies.Deserialize(Write(replies, kept)));

        byte[] sent = Write(replies, new Basket(0).Close());
        _ = Assert.Throws<UnserializableException>(() => replies.Deserialize(sent));
    }

    [Fact]
    public void A_value_that_reading_would_change_is_not_stored()
    {
        AssertRefused(new Html("a&b"), "Html.Text changes");
        AssertRefused(new Converted(100, 2), "Converted.Amount changes");
        AssertRefused(new Filled(null) { Name = null }, "Filled.Name changes between null");
        var other = JsonElement.Parse("\"b\"");
        AssertRefused(new Open { Name = "a", Rest = new() { ["Name"] = other } }, "Open.Name changes");
        Assert.Equal("""{"Text":"ab"}"""u8, Write(For<Html>("value"), new("ab")));

        static void AssertRefused<T>(T value, string message) =>
            Assert.Matches(message, Assert.Throws<ArgumentException>(() => Write(For<T>("value"), value)).Message);
    }

    private static ISerializer<T> For<T>(string use)
    {
        var format = new JsonFormat<T>(SparseJson.Default);
        return use switch
        {
            "command" => format.Strict(CommandReaders.Any),
            "reply" => format.ForReplies(static () => new() { IsStrict = true }),
            _ => Serializers.Whole(format),
        };
    }

    private static byte[] Write<T>(ISerializer<T> serializer, T value)
    {
        var bytes = new ArrayBufferWriter<byte>();
        serializer.Serialize(value, bytes);
        return bytes.WrittenSpan.ToArray();
    }

    internal sealed record Bill(decimal Total, decimal Paid)
    {
        public decimal Left { get; set; } = Total - Paid;

        public decimal Quoted { get; init; } = Total - Paid;

        public decimal Fee { get; private set; } = Total - Paid;

        public Bill Waive() => this with { Fee = 0 };
    }

    internal sealed record Chore(DateOnly? Due)
    {
        public DateOnly? Remind { get; init; } = Due;

        public int Priority { get; init; } = 3;
    }

    [method: JsonConstructor]
    internal record struct Interval(int From, int To)
    {
        public int Rest { get; set; } = To - From;
    }

    internal sealed record Html(string Text)
    {
        public string Text { get; init; } = WebUtility.HtmlEncode(Text);

        public string? Note { get; set; }
    }

    internal sealed record Quota(int? Total)
    {
        public int? Left { get; set; } = Total;

        public JsonElement Unset { get; set; }
    }

    internal sealed record FirstQuota(int? Total);

    internal sealed record LaterQuota(int? Total) : AliasedQuota(Total)
    {
        public int Unused { get; set; } = 1;
    }

    internal record AliasedQuota(int? Total)
    {
        public int? Left { get; set; } = Total;

        public int? Rest { get => Left; set => Left = value; }
    }

    internal sealed record ThirdQuota(int? Total)
    {
        public int? Left { get; set; } = Total;

        public string? Note { get; set; }
    }

    /// <summary>Its own setters make the replicas read it back.</summary>
    internal sealed record Trimmed(int? Total)
    {
        public int? Left { get; set; } = Total;

        public int? Spare { get; set => field = value < 0 ? 0 : value; } = Total;

        public string? Name { get; set => field = value?.Trim(); }
    }

    internal sealed record Basket(int? Total)
    {
        private int? _spare = Total;

        public int? Left { get; set; } = Total;

        public int? Spare { get => _spare; set => _spare = value ?? throw new ArgumentNullException(nameof(value)); }

        public Basket Close() => this with { _spare = null };
    }

    internal sealed record Filled(string? Name)
    {
        public string? Name { get; init; } = Name ?? "";
    }

    internal sealed record Guest(int Id)
    {
        public string? Name { get; set => field = value!.Trim(); }
    }

    [JsonConverter(typeof(VisitConverter))]
    internal sealed record Visit(Guest Guest);

    internal sealed class VisitConverter : JsonConverter<Visit>
    {
        public override Visit Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            new(JsonSerializer.Deserialize<Guest>(ref reader, options)!);

        public override void Write(Utf8JsonWriter writer, Visit value, JsonSerializerOptions options) =>
            JsonSerializer.Serialize(writer, value.Guest, options);
    }

    internal sealed record Converted(decimal Amount, [property: JsonIgnore] decimal Rate)
    {
        public decimal Amount { get; init; } = Amount * Rate;
    }

    internal sealed class Open
    {
        public string? Name { get; set; }

        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Rest { get; set; }
    }

    [JsonSourceGenerationOptions(DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonSerializable(typeof(Bill[]))]
    [JsonSerializable(typeof(Stack<Bill>))]
    [JsonSerializable(typeof(Chore))]
    [JsonSerializable(typeof(Interval))]
    [JsonSerializable(typeof(Dictionary<string, Quota>))]
    [JsonSerializable(typeof(FirstQuota))]
    [JsonSerializable(typeof(ThirdQuota))]
    [JsonSerializable(typeof(AliasedQuota))]
    [JsonSerializable(typeof(LaterQuota))]
    [JsonSerializable(typeof(Trimmed))]
    [JsonSerializable(typeof(Basket))]
    [JsonSerializable(typeof(Filled))]
    [JsonSerializable(typeof(Guest))]
    [JsonSerializable(typeof(Visit))]
    [JsonSerializable(typeof(Html))]
    [JsonSerializable(typeof(Converted))]
    [JsonSerializable(typeof(Open))]
    internal sealed partial class SparseJson : JsonSerializerContext;

    [JsonSourceGenerationOptions(
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault, IgnoreReadOnlyProperties = true)]
    [JsonSerializable(typeof(Bill))]
    internal sealed partial class SparseWritableJson : JsonSerializerContext;
}
