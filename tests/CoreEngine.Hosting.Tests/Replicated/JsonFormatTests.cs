using System;
using System.Buffers;
using System.Collections.Generic;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Xunit;

namespace CoreEngine.Hosting.Tests.Replicated;

/// <summary>Goal: a class keeps the bytes of what it takes over from, and drops no data as computed. Method: compare
/// with System.Text.Json, and with the bytes of 0.6.0.</summary>
public sealed partial class JsonFormatTests
{
    internal enum Tint
    {
        Red,
        Blue,
    }

    [Theory]
    [InlineData(null, 0)]
    [InlineData("a", 2)]
    public void Commands_and_replies_have_the_bytes_that_the_attributes_ask_for(string? note, int size)
    {
        var paint = new Paint(note, size, Tint.Blue, Tint.Blue);
        string json = JsonSerializer.Serialize(paint);

        Assert.Equal(json, Write(Following.Methods.Mix.Arguments, new(paint)));
        Assert.Equal(paint, Read(Following.Methods.Mix.Arguments, json).Paint);
        Assert.Equal(
            JsonSerializer.Serialize(paint).Replace(",\"Label\":\"a\"", "", StringComparison.Ordinal),
            Write(Following.Methods.Mix.Result, paint));
    }

    [Fact]
    public void A_class_of_the_last_release_keeps_its_bytes() => Assert.Equal(
        """{"Note":null,"Size":0,"Named":1,"Plain":1}""",
        Write(Moved.Methods.Mix.Arguments, new(new(null, 0, Tint.Blue, Tint.Blue))));

    [Fact]
    public void A_zero_is_written_if_its_absence_means_another_value() =>
        Assert.False(RoundTripTests.Copy(Lamp.Methods.Set.Arguments, new(new(false))).State.IsOn);

    [Theory]
    [InlineData("""{"Owner":"a","tags":["tea"]}""", "'tags'")]
    [InlineData("""{"Title":"b","Items":[]}""", "'Title'")]
    public void A_computed_property_that_is_the_only_copy_stops_the_reader(string json, string member) =>
        Assert.Contains(
            member, Assert.Throws<JsonException>(() => Read(Cart.Serializer, json)).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("""{"Items":["tea"],"Owner":"a","tags":["tea"],"Title":"a"}""", 1)]
    [InlineData("""{"tags":["old"],"Items":["tea"]}""", 1)]
    [InlineData("""{"Owner":"a","tags":[],"Summary":"before it had items"}""", 0)]
    public void A_computed_property_that_adds_nothing_is_skipped(string json, int count) =>
        Assert.Equal(count, Read(Cart.Serializer, json).Items.Count);

    [Fact]
    public void A_computed_property_without_the_setting_names_the_setting() => Assert.Contains(
        "KeepsJsonFormat",
        Assert.Throws<JsonException>(() => Read(Forgetful.Serializer, """{"Size":1,"Twice":2}""")).Message,
        StringComparison.Ordinal);

    [Fact]
    public void A_wrapped_enum_keeps_its_number()
    {
        ISerializer<StoredTint> tints = StoredTint.Serializer;

        Assert.Equal("1", Write(tints, new(Tint.Blue)));
        Assert.Equal([Tint.Blue, Tint.Blue], [Read(tints, "1").Value, Read(tints, "\"Blue\"").Value]);
        _ = Assert.Throws<JsonException>(() => Read(tints, "4294967297"));
    }

    private static T Read<T>(ISerializer<T> serializer, string json) =>
        serializer.Deserialize(Encoding.UTF8.GetBytes(json));

    private static string Write<T>(ISerializer<T> serializer, T value)
    {
        var bytes = new ArrayBufferWriter<byte>();
        serializer.Serialize(value, bytes);
        return Encoding.UTF8.GetString(bytes.WrittenSpan);
    }

    internal sealed record Paint(
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Note,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] int Size,
        [property: JsonConverter(typeof(JsonStringEnumConverter<Tint>))] Tint? Named,
        Tint Plain)
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public string? Label => Note;
    }

    internal sealed record Light(
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsOn = true);

    [Replicated(Deterministic = true, KeepsJsonFormat = true, FollowsJsonAttributes = true)]
    internal sealed partial class Following
    {
        private Paint? _last;

        [Command, StoredAs("")]
        public Paint Mix([StoredAs("")] Paint paint) => _last ??= paint;
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true, FollowsJsonAttributes = false)]
    internal sealed partial class Moved
    {
        private Paint? _last;

        [Command, StoredAs("")]
        public Paint Mix([StoredAs("")] Paint paint) => _last ??= paint;
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true, FollowsJsonAttributes = true)]
    internal sealed partial class Lamp
    {
        private Light? _last;

        [Command]
        public Light Set(Light state) => _last ??= state;
    }

    [Replicated(KeepsJsonFormat = true, FollowsJsonAttributes = false)]
    internal sealed partial class Cart
    {
        private readonly List<string> _items = [];

        public string Owner { get; set; } = "";

        [JsonPropertyName("tags")]
        public List<string> Items => _items;

        public string Title => Owner;

        public string Summary => $"{Owner}: {string.Join(',', Items)}";
    }

    [Replicated]
    internal sealed partial record Forgetful(int Size)
    {
        public int Twice => Size * 2;
    }

    [Replicated(KeepsJsonFormat = true)]
    internal readonly partial record struct StoredTint([property: StoredAs("")] Tint Value);
}
