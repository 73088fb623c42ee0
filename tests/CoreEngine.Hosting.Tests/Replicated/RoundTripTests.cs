using System;
using System.Buffers;
using System.Collections;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Globalization;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Reflection;
using System.Text;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Typed;
using Xunit;

namespace CoreEngine.Hosting.Tests.Replicated;

/// <summary>Goal: generated serializers carry a value whole, or refuse it. Method: compare seeded values with their
/// copies by reflection, which shares no code with the serializers.</summary>
public sealed class RoundTripTests
{
    [Fact]
    public async Task Seeded_values_survive_as_commands_replies_query_results_and_state()
    {
        for (int seed = 0; seed < 300; seed++)
        {
            Census census = Draw(new(seed));
            (Zoo zoo, Zoo restored) = (new(), new());
            _ = zoo.Record(census);
            await RestoreAsync(zoo, restored);
            Census[] copies =
            [
                Copy(Zoo.Methods.Record.Arguments, new(census)).Census, Copy(Zoo.Methods.Record.Result, census),
                Zoo.Methods.History.Query(zoo, default).Single(), restored.History().Single(),
            ];

            Assert.All(copies, copy => Assert.Equal($"{seed} {Dump(census)}", $"{seed} {Dump(copy)}"));
            Assert.All(copies, copy => Assert.NotSame(census.Moves, copy.Moves));
            Assert.Equal(HashOf(zoo), HashOf(restored));
        }
    }

    /// <summary>Each process orders the immutable hash tables of strings differently. The JSON is a stored format.
    /// </summary>
    [Fact]
    public void A_state_has_the_same_hash_in_every_process()
    {
        var zoo = new Zoo();
        Enumerable.Range(0, 30).ToList().ForEach(seed => zoo.Record(Draw(new(seed))));

        Assert.Equal(8716724467397609226UL, HashOf(zoo));
    }

    [Fact]
    public void A_command_is_the_json_of_a_derived_type_with_enums_by_name() => Assert.Equal(
        """{"$type":"Adopt","Animal":{"$type":"Bird","Span":"NaN","Skills":"Flies, Swims","Name":"a"}}""",
        Encoding.UTF8.GetString(Write(Zoo.Methods.Adopt.Arguments, new(new Bird("a", double.NaN, Skills.All)))));

    [Fact]
    public async Task Comparers_survive_a_snapshot_and_a_query()
    {
        (Zoo zoo, Zoo restored) = (new(), new());
        _ = zoo.Befriend("ann", "b", urgency: 5);
        await RestoreAsync(zoo, restored);

        Assert.Equal("C b; next b", restored.Befriend("ANN", "C"));
        Assert.Equal("C", Zoo.Methods.Friends.Query(restored, default)["Ann"].Min);
    }

    [Fact]
    public async Task A_snapshot_refuses_an_object_in_two_places_and_a_comparer_without_a_name()
    {
        (Zoo shared, Zoo compared, Census census) = (new(), new(), Draw(new(1)));
        Array.ForEach([shared, compared], static it => ((IReleasedMachine)it).VerifyRelease());
        _ = shared.Record(shared.Record(census with { Animals = [] }));
        var unnamed = EqualityComparer<string>.Create(string.Equals, static it => it.Length);
        _ = compared.Record(census with { Keepers = census.Keepers.WithComparer(unnamed) });

        Assert.Matches("Census.BySpot .* elsewhere", await FailureAsync(shared));
        Assert.Matches("Census.Keepers .* comparer", await FailureAsync(compared));

        static async Task<string> FailureAsync(Zoo zoo) =>
            (await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(zoo, new Zoo()))).Message;
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_snapshot_refuses_a_view_of_a_list_that_it_would_separate(bool wraps)
    {
        var viewer = new Viewer();
        await RestoreAsync(viewer, new Viewer());
        viewer.Look(wraps);

        var error = await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(viewer, new Viewer()));
        Assert.StartsWith("Viewer.View holds", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("null", "not declared nullable")]
    [InlineData("""{"Name":"a"}""", "needs $type")]
    [InlineData("""{"$type":"Cat","Name":"a"}""", "no 'Cat'")]
    [InlineData("""{"$type":"Bird","Span":1}""", "Animal.Name is missing")]
    [InlineData("""{"$type":"Bird","Name":"a","Legs":2}""", "no member 'Legs'")]
    [InlineData("""{"$type":"Bird","Name":"a","Name":"b"}""", "twice")]
    [InlineData("""{"$type":"Bird","Name":7}""", "Animal.Name cannot be read")]
    [InlineData("""{"$type":"Bird","Name":"a","Skills":1}""", "KeepsJsonFormat")]
    [InlineData("""{"$type":"Bird","Name":"a","Skills":"Sings"}""", "no value 'Sings'")]
    [InlineData("""{"$type":"Pack","Name":"a","Members":[null]}""", "not declared nullable")]
    [InlineData("""{"$type":"Pack","Name":"a","Members":null}""", "Pack.Members")]
    public void A_command_that_cannot_be_read_whole_is_refused(string animal, string reason) =>
        Assert.Contains(reason, Assert.ThrowsAny<JsonException>(() => Adopt(animal)).Message, StringComparison.Ordinal);

    [Fact]
    public void Input_that_is_too_deep_or_too_large_is_refused()
    {
        string deep = string.Concat(Enumerable.Repeat("""{"$type":"Pack","Leader":""", 10_000));
        Animal nested = Enumerable.Range(0, 100)
            .Aggregate((Animal)new Owl("a", null), static (inner, _) => new Pack("a", [inner, inner], inner));

        Assert.Matches("depth", Assert.ThrowsAny<JsonException>(() => Adopt(deep)).Message);
        Assert.Matches("limit", Assert.ThrowsAny<JsonException>(() => Adopt(new(' ', 1 << 20))).Message);
        Assert.Matches(
            "too deeply",
            Assert.Throws<ArgumentException>(() => Write(Zoo.Methods.Adopt.Arguments, new(nested))).Message);
    }

    [Fact]
    public void A_missing_member_has_its_declared_default() =>
        Assert.Equal(new Bird("a", 0), Adopt("""{"$type":"Bird","Name":"a"}"""));

    internal static async Task RestoreAsync(IStateMachine source, IStateMachine target)
    {
        ((IReleasedMachine)source).Rules = new() { IsStrict = true, Secret = new byte[32] };
        var pipe = new Pipe(new(pauseWriterThreshold: 0));
        await source.Capture()!.WriteAsync(pipe.Writer, default);
        await pipe.Writer.CompleteAsync();
        await target.RestoreAsync(pipe.Reader, default);
    }

    internal static T Copy<T>(ISerializer<T> serializer, T value) => serializer.Deserialize(Write(serializer, value));

    internal static byte[] Write<T>(ISerializer<T> serializer, T value)
    {
        var bytes = new ArrayBufferWriter<byte>();
        serializer.Serialize(value, bytes);
        return bytes.WrittenSpan.ToArray();
    }

    private static Animal Adopt(string animal) => Zoo.Methods.Adopt.Arguments
        .Deserialize(Encoding.UTF8.GetBytes($$"""{"$type":"Adopt","Animal":{{animal}}}""")).Animal;

    internal static ulong HashOf(IReleasedMachine machine) => machine.CaptureComparable()!.Hash(default).Hash;

    private static string Dump(object? value) => value switch
    {
        null => "null",
        DateTime or DateTimeOffset => ((IFormattable)value).ToString("O", CultureInfo.InvariantCulture),
        string or IFormattable => FormattableString.Invariant($"'{value}'"),
        IEnumerable items => $"[{string.Join(',', items.Cast<object>().Select(Dump))}]",
        _ => $"{value.GetType().Name}({Fields(value, value.GetType())})",
    };

    private static string Fields(object value, Type? type) => type is null ? "" : Fields(value, type.BaseType)
        + string.Join(',', type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
            .Select(field => Dump(field.GetValue(value))));

    private static Census Draw(Random random)
    {
        T Any<T>(params T[] choices) => choices[random.Next(choices.Length)];
        T[] Some<T>(Func<T> draw) => [.. Enumerable.Range(0, random.Next(5)).Select(_ => draw())];
        Dictionary<TKey, T> Map<TKey, T>(Func<TKey> key, Func<T> value)
            where TKey : notnull => Some(key).Distinct().ToDictionary(static it => it, _ => value());
        string Text() => string.Concat(Some(() => Any("a", "B", "é", "\"", "\\", "\0", "😀", "<", "$type", ", ")));
        long Number() => Any(0, -1, long.MinValue, long.MaxValue, random.NextInt64());
        Spot Spot() => new((short)random.Next(-3, 3), Any<Diet?>(null, Diet.Plants, Diet.Meat, (Diet)200));
        Skills Skill() => Any(Skills.None, Skills.All, Skills.Digs | Skills.Swims, (Skills)Number());
        DateTime Time() => new(random.NextInt64(1L << 50, 1L << 61), Any(Enum.GetValues<DateTimeKind>()));
        Guid Tag() => new(random.Next(), 1, 2, new byte[8]);
        Animal Animal(int depth) => random.Next(depth > 3 ? 2 : 3) switch
        {
            0 => new Bird(Text(), Any(-0.0, double.NaN, double.NegativeInfinity, 5e-324, random.NextDouble()), Skill()),
            1 => new Owl(Text(), Any<float?>(null, float.MaxValue, random.NextSingle())),
            _ => new Pack(Text(), [.. Some(() => Animal(depth + 1))], Any(null, Animal(depth + 1))),
        };

        return new(
            Some(() => Animal(0)),
            Map(Spot, () => Some(() => Any<int?>(null, 0, random.Next())).ToList()),
            Map(Text, () => Any(Diet.Plants, Diet.Meat)).ToImmutableDictionary(),
            new(Map(() => DateOnly.FromDateTime(Time()), () => (Number(), Any(null, Text())))),
            [.. Some(Text)],
            Map(Skill, () => new TimeSpan(Number())),
            new(Some(() => new Tagged<Spot>(Spot(), Tag()))),
            new(Some(() => new Tagged<string>(Text(), Tag()))),
            Some(() => new Ticket(Any(0.10m, 1e20m)) { Stamps = { Text() }, Visits = random.Next(4) }),
            new(Some(() => new Gate(Any('a', '\0', 'ß')))),
            new(Map(Number, Time)),
            Any(null, Some(() => (byte)random.Next(256))),
            new(Time().Ticks, TimeSpan.FromMinutes(random.Next(-600, 600))),
            UInt128.CreateTruncating(Number()));
    }
}
