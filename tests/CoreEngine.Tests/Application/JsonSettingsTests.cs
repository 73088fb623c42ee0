using System;
using System.Buffers;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.IO;
using System.IO.Pipelines;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Typed;
using Xunit;
// Goal: the checks accept what a JSON context's settings carry. Method: send one rich value down every path.

namespace CoreEngine.Tests.Application;

public sealed partial class JsonSettingsTests
{
    private static readonly JsonSerializerContext[] Contexts = [PlainJson.Default, TerseJson.Default];

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_command_survives_with_and_without_a_baseline(int context)
    {
        var format = new JsonFormat<Rich>(Contexts[context]);
        byte[] older = new JsonFormat<Point>(Contexts[context]).Shape;

        Assert.All([CommandReaders.Any, new(older, [])], readers =>
        {
            var bytes = new ArrayBufferWriter<byte>();
            format.Strict(readers).Serialize(Sample(), bytes);
            AssertWhole(format.Strict(readers).Deserialize(bytes.WrittenSpan));
        });
    }

    [SimulatedTheory]
    [InlineData(0, false, false)]
    [InlineData(0, true, true)]
    [InlineData(1, false, false)]
    [InlineData(1, true, false)]
    [InlineData(1, true, true)]
    public async Task A_state_survives(int context, bool isStrict, bool isSigned)
    {
        var snapshots = new StateSnapshots<Rich>(new JsonFormat<Rich>(Contexts[context]), new() { Name = "" });

        Rich copy = await CopyAsync(snapshots, Sample(), new(isStrict, 0, isSigned));

        Assert.Equal(
            snapshots.Capture(Sample(), 0, new(true, 0, false)).Hash(default).Hash,
            snapshots.Capture(copy, 0, new(true, 0, false)).Hash(default).Hash);
        AssertWhole(copy);
    }

    [SimulatedFact]
    public async Task A_context_that_preserves_references_carries_shared_objects()
    {
        var snapshots = new StateSnapshots<List<List<int>>>(new JsonFormat<List<List<int>>>(SharingJson.Default), []);
        List<int> shared = [1];

        List<List<int>> copy = await CopyAsync(snapshots, [shared, shared], new(true, 0, true));

        Assert.Same(copy[0], copy[1]);
    }

    [SimulatedFact]
    public async Task A_read_only_argument_that_the_context_omits_is_not_lost_from_stored_data()
    {
        var format = new JsonFormat<Price>(WritableJson.Default);
        var snapshots = new StateSnapshots<Price>(format, new(0, 0, null));
        var bytes = new ArrayBufferWriter<byte>();
        foreach (Price price in new Price[] { new(7, 0, null), new(0, 2, null) })
        {
            Exception error =
                await Assert.ThrowsAnyAsync<Exception>(() => CopyAsync(snapshots, price, new(true, 0, false)));
            Assert.Contains("ignores read-only members", error.Message, StringComparison.Ordinal);
            _ = Assert.Throws<ArgumentException>(() => Serializers.Whole(format).Serialize(price, bytes));
        }

        Assert.Equal("EUR", (await CopyAsync(snapshots, new(0, 0, "EUR"), new(true, 0, false))).Currency);
        bytes.Clear();
        format.Strict(CommandReaders.Any).Serialize(new(7, 2, null), bytes);
        Assert.Equal("{}"u8, bytes.WrittenSpan);
    }

    [SimulatedFact]
    public async Task A_value_whose_constructor_needs_an_unwritten_argument_is_refused()
    {
        await AssertRefusedAsync(new Checked("x"), WritableJson.Default);
        await AssertRefusedAsync(new Password("secret"), PlainJson.Default);
        await AssertRefusedAsync(new Login(isGuest: false, "secret"), PlainJson.Default);

        ISerializer<Login> values = Serializers.Whole(new JsonFormat<Login>(PlainJson.Default));
        var bytes = new ArrayBufferWriter<byte>();
        values.Serialize(new Login(isGuest: true, "unused"), bytes);
        Assert.True(values.Deserialize(bytes.WrittenSpan).IsGuest);
    }

    [SimulatedFact]
    public async Task A_value_that_cannot_be_read_is_not_stored()
    {
        await AssertRefusedAsync(new Pin("12"), PlainJson.Default);

        var bytes = new ArrayBufferWriter<byte>();
        ArgumentException error = Assert.Throws<ArgumentException>(
            () => Serializers.Whole(new JsonFormat<Pin>(PlainJson.Default)).Serialize(new Pin("12"), bytes));
        Assert.Matches(@"^Pin .*\[JsonIgnore\].*no digits", error.Message);
        Assert.Equal(0, bytes.WrittenCount);

        // Only a state may lack a required member that is ignored.
        var mail = new Mail { Body = "x" };
        var format = new JsonFormat<Mail>(PlainJson.Default);
        _ = Assert.Throws<ArgumentException>(() => Serializers.Whole(format).Serialize(mail, bytes));
        Assert.Null((await CopyAsync(new StateSnapshots<Mail>(format, mail), mail, new(true, 0, false))).Body);
    }

    [Fact]
    public void A_command_with_an_ignored_argument_is_sent_as_in_earlier_releases()
    {
        Assert.Equal(new Upload("a", null!), Send(new Upload("a", [1, 2])));

        // The reader fails, so the replicas reject it.
        _ = Assert.Throws<FormatException>(() => Send(new Pin("12")));

        static T Send<T>(T command)
        {
            ISerializer<T> commands = new JsonFormat<T>(PlainJson.Default).Strict(CommandReaders.Any);
            var bytes = new ArrayBufferWriter<byte>();
            Assert.Null(Record.Exception(() => commands.Serialize(command, bytes)));
            return commands.Deserialize(bytes.WrittenSpan);
        }
    }

    [SimulatedFact]
    public async Task A_wrapped_state_is_checked_and_its_outer_part_is_hashed()
    {
        ISerializer<(byte, HashSet<int>)> format =
            Serializers.Wrap(Serializers.Json<HashSet<int>>(PlainJson.Default), inner => new Tagged(inner));
        var snapshots = new StateSnapshots<(byte, HashSet<int>)>(format, (0, []));
        StateSummary Hash(byte tag, HashSet<int> set) => snapshots.Capture((tag, set), 0).Hash(default);

        (byte tag, HashSet<int> set) = await CopyAsync(snapshots, ((byte)7, [2, 1]), new(true, 0, true));

        Assert.Equal((7, "1,2"), (tag, string.Join(',', set)));
        Assert.Equal(Hash(7, [1, 2]), Hash(7, [2, 1]));
        Assert.NotEqual(Hash(7, [1, 2]).Hash, Hash(8, [1, 2]).Hash);
    }

    private static async Task AssertRefusedAsync<T>(T value, JsonSerializerContext context)
    {
        var format = new JsonFormat<T>(context);
        var bytes = new ArrayBufferWriter<byte>();
        _ = Assert.Throws<ArgumentException>(() => Serializers.Whole(format).Serialize(value, bytes));
        _ = await Assert.ThrowsAnyAsync<Exception>(async () => await new StateSnapshots<T>(format, value)
            .Capture(value, 0, new(true, 0, false)).WriteAsync(PipeWriter.Create(Stream.Null), default));
    }

    private static async Task<T> CopyAsync<T>(StateSnapshots<T> snapshots, T state, ApplyRules rules)
    {
        using var bytes = new MemoryStream();
        await snapshots.Capture(state, 0, rules).WriteAsync(PipeWriter.Create(bytes), default);
        bytes.Position = 0;
        return (await snapshots.ReadAsync(PipeReader.Create(bytes), [], default)).State;
    }

    private static Rich Sample() => new()
    {
        Name = "n",
        At = new(1, 2) { Zoom = 0 },
        Access = FileAccess.ReadWrite,
        Day = DayOfWeek.Friday,
        Code = new(5),
        Times = new() { [new DateTime(2026, 1, 2, 3, 4, 5, DateTimeKind.Local)] = [new(3, 4)] },
        Children = [new() { Name = "child" }],
        Pairs = [new("k", [1, 2])],
        Checked = new("x"),
        Rest = new() { ["other"] = JsonElement.Parse("[1]") },
    };

    private static void AssertWhole(Rich copy)
    {
        // Whether a zero offset is written as Z depends on the machine's zone.
        Rich sample = Sample();
        Assert.Equal(sample.Times!.Keys, copy.Times!.Keys);
        Assert.Equal([new(3, 4)], Assert.Single(copy.Times.Values));
        (sample.Times, copy.Times) = (null, null);
        Assert.Equal(
            JsonSerializer.Serialize(sample, PlainJson.Default.Rich),
            JsonSerializer.Serialize(copy, PlainJson.Default.Rich));
    }

    internal readonly record struct Point(int X, int Y)
    {
        public int Zoom { get; init; } = 1;
    }

    [JsonConverter(typeof(CodeConverter))]
    internal sealed record Code(int Number);

    internal sealed class Checked(string text)
    {
        public string Text { get; } = text ?? throw new ArgumentNullException(nameof(text));
    }

    internal sealed class Password(string text)
    {
        [JsonIgnore]
        public string Text { get; } = text.Trim();
    }

    internal sealed class Login(bool isGuest, string password)
    {
        public bool IsGuest { get; } = isGuest;

        [JsonIgnore]
        public string Password { get; } = isGuest ? "" : password.Trim();
    }

    internal sealed class Pin(string digits)
    {
        [JsonIgnore]
        public string Digits { get; } = digits ?? throw new FormatException("no digits");
    }

    internal sealed class Mail
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWriting)]
        public required string Body { get; init; }
    }

    internal sealed record Upload(string Name, [property: JsonIgnore] byte[] Body)
    {
        public int Size => Body.Length;
    }

    internal sealed class Price(int net, int tax, string? currency)
    {
        public readonly int Tax = tax;

        public int Net { get; } = net;

        public string Currency { get; } = currency ?? "EUR";
    }

    internal sealed class Rich
    {
        public required string Name { get; set; }

        public Point? At { get; set; }

        public FileAccess Access { get; set; }

        [JsonConverter(typeof(JsonStringEnumConverter<DayOfWeek>))]
        public DayOfWeek? Day { get; set; }

        public Code? Code { get; set; }

        public Dictionary<DateTime, Point[]>? Times { get; set; }

        public IReadOnlyList<Rich> Children { get; set; } = [];

        public ImmutableArray<KeyValuePair<string, byte[]>> Pairs { get; set; } = [];

        public Checked? Checked { get; set; }

        public ReadOnlyCollection<int> Fixed { get; } = new([1]);

        [JsonIgnore]
        public int Cache { get; set; }

        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Rest { get; set; }
    }

    internal sealed class CodeConverter : JsonConverter<Code>
    {
        public override Code Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            new(reader.GetInt32());

        public override void Write(Utf8JsonWriter writer, Code value, JsonSerializerOptions options) =>
            writer.WriteNumberValue(value.Number);
    }

    [JsonSerializable(typeof(Rich))]
    [JsonSerializable(typeof(HashSet<int>))]
    [JsonSerializable(typeof(Password))]
    [JsonSerializable(typeof(Login))]
    [JsonSerializable(typeof(Pin))]
    [JsonSerializable(typeof(Mail))]
    [JsonSerializable(typeof(Upload))]
    internal sealed partial class PlainJson : JsonSerializerContext;

    [JsonSourceGenerationOptions(
        JsonSerializerDefaults.Web, GenerationMode = JsonSourceGenerationMode.Metadata, WriteIndented = true,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault, UseStringEnumConverter = true)]
    [JsonSerializable(typeof(Rich))]
    internal sealed partial class TerseJson : JsonSerializerContext;

    [JsonSourceGenerationOptions(ReferenceHandler = JsonKnownReferenceHandler.Preserve)]
    [JsonSerializable(typeof(List<List<int>>))]
    internal sealed partial class SharingJson : JsonSerializerContext;

    [JsonSourceGenerationOptions(IncludeFields = true, IgnoreReadOnlyProperties = true, IgnoreReadOnlyFields = true)]
    [JsonSerializable(typeof(Price))]
    [JsonSerializable(typeof(Checked))]
    internal sealed partial class WritableJson : JsonSerializerContext;

    private sealed class Tagged(ISerializer<HashSet<int>> inner) : ISerializer<(byte, HashSet<int>)>
    {
        public void Serialize((byte, HashSet<int>) value, IBufferWriter<byte> writer)
        {
            writer.Write([value.Item1]);
            inner.Serialize(value.Item2, writer);
        }

        public (byte, HashSet<int>) Deserialize(ReadOnlySpan<byte> bytes) => (bytes[0], inner.Deserialize(bytes[1..]));
    }
}
