// Goal: reading a record directly gives what the serializer gives, or leaves the input to it.
// Method: compare the two on written commands, and on every one-byte change of them.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using CoreEngine.Typed.Json;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed partial class JsonRecordTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Records_and_scalars_are_read_as_the_serializer_reads_them(bool isWeb)
    {
        var id = new Guid("01234567-89ab-cdef-0123-456789abcdef");
        JsonSerializerDefaults defaults = isWeb ? JsonSerializerDefaults.Web : JsonSerializerDefaults.General;
        var json = new RecordJson(new(defaults) { RespectNullableAnnotations = isWeb });

        Compare(json.Wide, new("é\"\n😀", null, -12, 3, long.MaxValue, true, 1e-5, 1.50m, id));
        Compare(json.Wide, new("", "plain", 0, 1, 0, false, 0, 0, default));
        Compare(json.Reversed, new(1, 2));
        Compare(json.Point, new(1, 2));
        Compare(json.Positive, new(1));
        Compare<Step>(json.Step, new Go("north"));
        Compare<Step>(json.Step, new Wait(10));
        Compare(json.Int64, -120);
        Compare(json.String, "a\\b");
    }

    [Fact]
    public void Types_that_do_more_than_call_a_constructor_are_left_to_the_serializer()
    {
        RecordJson json = RecordJson.Default;
        Assert.Null(ReadDirectly(json.Notified, new(1)));
        Assert.Null(ReadDirectly(json.Extended, new(1) { More = 2 }));
        Assert.Null(ReadDirectly(json.Reassigned, new(1) { Number = 1 }));
        Assert.Null(ReadDirectly(json.Converted, new(1)));
        Assert.Null(ReadDirectly(new RecordJson(new() { Converters = { new Negating() } }).Point, new(1, 2)));
        Assert.Null(ReadDirectly(new RecordJson(new() { Converters = { new Negating() } }).Int32, 1));
    }

    private static object? ReadDirectly<T>(JsonTypeInfo<T> type, T value) =>
        JsonContract.For(type, JsonUse.Command).ReadDirectly(JsonSerializer.SerializeToUtf8Bytes(value, type));

    private static void Compare<T>(JsonTypeInfo<T> type, T value)
    {
        Assert.Equal(value, ReadDirectly(type, value));
        var contract = JsonContract.For(type, JsonUse.Command);
        foreach (byte[] bytes in Variants(JsonSerializer.SerializeToUtf8Bytes(value, type)))
        {
            if (contract.ReadDirectly(bytes) is { } direct)
            {
                object? expected = JsonSerializer.Deserialize(bytes, contract.Reading);
                Assert.Equal(JsonSerializer.Serialize(expected, type), JsonSerializer.Serialize((T)direct, type));
            }
        }
    }

    private static IEnumerable<byte[]> Variants(byte[] json)
    {
        byte[][] parts =
            [[0xff], .. "|\"|\\| |0|-|.|,|}|\u0001|null|\"\"".Split('|').Select(static p => Encoding.UTF8.GetBytes(p))];
        for (int at = 0; at <= json.Length; at++)
        {
            yield return json[..at];
            foreach (byte[] part in parts)
            {
                yield return [.. json[..at], .. part, .. json[at..]];
                yield return [.. json[..at], .. part, .. json.Skip(at + 1)];
                yield return [.. json[..at], .. part, .. json.Skip(at + 2)];
            }
        }
    }

    internal sealed record Wide(
        string Text, string? Note, int A, int B, long C, bool D, double E, decimal F, Guid G);

    internal sealed record Reversed([property: JsonPropertyOrder(1)] int First, int Second);

    internal readonly record struct Point
    {
        [JsonConstructor]
        public Point(int x, int y) => (X, Y) = (x, y);

        public int X { get; }

        public int Y { get; }
    }

    internal sealed record Positive(int Number)
    {
        public int Number { get; } = Number > 0 ? Number : throw new ArgumentOutOfRangeException(nameof(Number));
    }

    [JsonDerivedType(typeof(Go), "go")]
    [JsonDerivedType(typeof(Wait), 2)]
    internal abstract record Step;

    internal sealed record Go(string Direction) : Step;

    internal sealed record Wait(long Seconds) : Step;

    internal sealed record Notified(int Number) : IJsonOnDeserialized
    {
        public void OnDeserialized() => ArgumentOutOfRangeException.ThrowIfZero(Number);
    }

    internal sealed record Extended(int Number)
    {
        public int More { get; init; }
    }

    internal sealed record Reassigned(int Number)
    {
        public required int Number { get; init; } = Number + 1;
    }

    internal sealed record Converted([property: JsonConverter(typeof(Negating))] int Number);

    internal sealed class Negating : JsonConverter<int>
    {
        public override int Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            -reader.GetInt32();

        public override void Write(Utf8JsonWriter writer, int value, JsonSerializerOptions options) =>
            writer.WriteNumberValue(-value);
    }

    [JsonSerializable(typeof(Wide))]
    [JsonSerializable(typeof(Reversed))]
    [JsonSerializable(typeof(Point))]
    [JsonSerializable(typeof(Positive))]
    [JsonSerializable(typeof(Step))]
    [JsonSerializable(typeof(Notified))]
    [JsonSerializable(typeof(Extended))]
    [JsonSerializable(typeof(Reassigned))]
    [JsonSerializable(typeof(Converted))]
    internal sealed partial class RecordJson : JsonSerializerContext;
}
