// Goal: a JSON command arrives whole on every release, or is refused. Method: pair the formats of two types.
using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using CoreEngine.Model;
using CoreEngine.Typed;
using CoreEngine.Typed.Json;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed partial class JsonCommandTests
{
    [Fact]
    public void Equal_shapes_give_the_bytes_of_the_plain_format()
    {
        Assert.Equal(Format<Sale>().Shape, Format<RenamedSale>().Shape);
        Assert.Equal(Write(Format<Sale2>(), new(5, "é+")), Write(For<Sale2, Sale2>(), new(5, "é+")));
    }

    [Fact]
    public void An_unknown_member_or_kind_cannot_be_read()
    {
        JsonException error = Assert.Throws<JsonException>(() => Read<Sale>("""{"price":1,"discount":2}"""));

        Assert.Contains("discount", error.Message, StringComparison.Ordinal);
        _ = Assert.Throws<JsonException>(() => Read<Step>("""{"$type":"stop"}"""));
        Assert.Equal(1, Format<Sale>().Deserialize("""{"price":1,"discount":2}"""u8).Price);
    }

    [Fact]
    public void An_unused_new_member_is_left_out_and_a_used_one_is_refused()
    {
        Assert.Equal("""{"price":5}""", Write(For<Sale2, Sale>(), new(5)));
        Assert.Equal(new Sale2(5), Read<Sale2>("""{"price":5}"""));
        AssertNotDeployed<Sale2, Sale>(new(5, "gift"), "note");
        AssertNotDeployed<Sale2, Sale>(new(5) { Count = 0 }, "count");

        // A purely positional record is not read back, so nothing else would notice a dropped member.
        AssertNotDeployed<Sale3, Sale>(new(5, "gift"), "note");
    }

    [Fact]
    public void The_baseline_keeps_bytes_equal_after_the_upgrade()
    {
        ISerializer<Sale2> upgraded = Format<Sale2>().Strict(new(Format<Sale>().Shape, []));
        ISerializer<Reordered> reordered = Format<Reordered>().Strict(new(Format<Sale2>().Shape, []));

        Assert.Equal("""{"price":5}""", Write(upgraded, new(5)));
        Assert.Equal("""{"price":5,"note":"a"}""", Write(upgraded, new(5, "a")));
        Assert.Equal(Write(Format<Sale2>(), new(5, "a")), Write(reordered, new(1, "a", 5)));
    }

    [Fact]
    public void Kinds_and_values_that_a_replica_lacks_are_refused()
    {
        Assert.Equal("""{"$type":"go","pace":"Slow","far":7}""", Write(For<Step2, Step>(), new Go2(Pace2.Slow, 7)));
        AssertNotDeployed<Step2, Step>(new Stop(), "stop");
        AssertNotDeployed<Step2, Step>(new Go2(Pace2.Fast, 7), "Fast");
        AssertNotDeployed<Step2, Step>(new Go2(Pace2.Slow, long.MaxValue), "far");
        AssertNotDeployed<Sale, Signed>(new(5), "signer");
    }

    [Fact]
    public void A_changed_default_is_written_out()
    {
        ISerializer<Sale2> format = Format<Sale2>().Strict(new(Format<Sale>().Shape, [(2, Format<Sale3>().Shape)]));

        Assert.Equal("""{"price":5,"count":1}""", Write(format, new(5)));
    }

    [Fact]
    public void Hidden_setters_and_initializers_are_carried()
    {
        var sent = new Basket { Lines = { "tea" }, Tags = { "A" }, Note = null };
        sent.Pay(12);
        sent.Lines.RemoveAt(0);

        Basket read = Read<Basket>(Write(For<Basket, Basket>(), sent));

        Assert.Equal(["tea"], read.Lines);
        Assert.Equal((12, null, sent.Id), (read.Paid, read.Note, read.Id));
        Assert.Contains("a", read.Tags);
        Assert.Equal(Guid.Empty, Read<Basket>("{}").Id);
    }

    [Fact]
    public void A_local_time_keeps_its_clock_reading()
    {
        Assert.Equal(new DateTime(2026, 3, 1, 23, 30, 0), Read<DateTime>("\"2026-03-01T23:30:00-07:00\""));
        Assert.Equal(DateTimeKind.Utc, Read<DateTime>("\"2026-03-01T23:30:00+00:00\"").Kind);
    }

    [Fact]
    public void What_json_cannot_carry_is_refused_by_name()
    {
        List<int> shared = [1];
        (Odd Command, string Member)[] cases =
        [
            (new(Sale: new Special(1, 2)), "sale"), (new(Thing: 5), "thing"),
            (new(Left: shared, Right: shared), "right"),
            (new(Pile: new([1, 2])), "pile"), (new(Names: new(StringComparer.OrdinalIgnoreCase)), "names"),
            (new(Text: "\ud83d"), "text"), (new(Next: new(Thing: 5)), "next.thing"),
        ];

        Assert.Equal([1], Read<Odd>(Write(For<Odd, Odd>(), new(new(1), Left: [1], Right: [1], Names: []))).Right);
        Assert.All(cases, each =>
        {
            var error = Assert.Throws<CommandRefusedException>(() => Write(For<Odd, Odd>(), each.Command));
            Assert.Equal(RefusalCode.NotSerializable, error.Refusal.Code);
            Assert.Contains($"Odd.{each.Member}", error.Message, StringComparison.Ordinal);
        });
    }

    [Fact]
    public void A_reply_is_read_whole_and_may_have_unknown_members()
    {
        Basket read = Format<Basket>().ForReplies(() => new(true, 0, false))
            .Deserialize("""{"lines":["a"],"paid":3,"new":1}"""u8);

        Assert.Equal(("a", 3), (read.Lines.Single(), read.Paid));
        Assert.Equal("""{"price":1}""", Write(Format<Sale>().ForReplies(() => default), new Special(1, 2)));
        _ = Assert.Throws<UnserializableException>(
            () => Write(Format<Sale>().ForReplies(() => new(true, 0, false)), new Special(1, 2)));
    }

    [Fact]
    public void A_truncated_shape_restricts_nothing()
    {
        byte[] shape = Format<Sale>().Shape;

        Assert.All(Enumerable.Range(0, shape.Length), length => Assert.Equal(
            Write(Format<Sale2>(), new(5, "a")),
            Write(Format<Sale2>().Strict(new(shape[..length], [(2, shape[..length])])), new(5, "a"))));
    }

    private static JsonFormat<T> Format<T>() => new(CommandJson.Default);

    private static ISerializer<T> For<T, TPeer>() =>
        Format<T>().Strict(new(Format<TPeer>().Shape, [(1, Format<T>().Shape), (2, Format<TPeer>().Shape)]));

    private static T Read<T>(string json) =>
        Format<T>().Strict(CommandReaders.Any).Deserialize(Encoding.UTF8.GetBytes(json));

    private static string Write<T>(ISerializer<T> format, T value)
    {
        var bytes = new ArrayBufferWriter<byte>();
        format.Serialize(value, bytes);
        return Encoding.UTF8.GetString(bytes.WrittenSpan);
    }

    private static void AssertNotDeployed<T, TPeer>(T command, string name)
    {
        var error = Assert.Throws<CommandRefusedException>(() => Write(For<T, TPeer>(), command));
        Assert.Equal(new Refusal(RefusalCode.NotDeployed, 2), error.Refusal);
        Assert.Contains(name, error.Message, StringComparison.Ordinal);
    }

    internal enum Pace
    {
        Slow,
    }

    internal enum Pace2
    {
        Slow,
        Fast,
    }

    internal record Sale(long Price);

    internal sealed record Special(long Price, long Extra) : Sale(Price);

    internal sealed record RenamedSale(long Price);

    internal sealed record Signed(long Price, [property: JsonRequired] string Signer);

    internal sealed record Sale2(long Price, string? Note = null)
    {
        public int Count { get; init; } = 1;

        public long Total => Price * Count;
    }

    internal sealed record Sale3(long Price, string? Note = null, int Count = 2);

    internal sealed record Reordered(int Count, string? Note, long Price)
    {
        public long Total => Price * Count;
    }

    [JsonDerivedType(typeof(Go), "go")]
    internal abstract record Step;

    internal sealed record Go(Pace Pace, int Far) : Step;

    [JsonDerivedType(typeof(Go2), "go")]
    [JsonDerivedType(typeof(Stop), "stop")]
    internal abstract record Step2;

    internal sealed record Go2(Pace2 Pace, long Far) : Step2;

    internal sealed record Stop : Step2;

    internal sealed record Odd(
        Sale? Sale = null, object? Thing = null, List<int>? Left = null, List<int>? Right = null,
        Stack<int>? Pile = null, HashSet<string>? Names = null, string? Text = null, Odd? Next = null);

    internal sealed class Basket
    {
        public Guid Id { get; set; } = Guid.NewGuid();

        public List<string> Lines { get; } = ["bag"];

        public HashSet<string> Tags { get; } = new(StringComparer.OrdinalIgnoreCase);

        public int Paid { get; private set; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public string? Note { get; set; } = "none";

        public void Pay(int amount) => Paid = amount;
    }

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true)]
    [JsonSerializable(typeof(Sale2))]
    [JsonSerializable(typeof(Sale3))]
    [JsonSerializable(typeof(RenamedSale))]
    [JsonSerializable(typeof(Reordered))]
    [JsonSerializable(typeof(Signed))]
    [JsonSerializable(typeof(Step))]
    [JsonSerializable(typeof(Step2))]
    [JsonSerializable(typeof(Odd))]
    [JsonSerializable(typeof(Basket))]
    [JsonSerializable(typeof(DateTime))]
    internal sealed partial class CommandJson : JsonSerializerContext;
}
