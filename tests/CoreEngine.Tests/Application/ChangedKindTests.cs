// Goal: data of another release keeps its meaning or is refused. Method: move snapshots and commands between classes.
using System;
using System.Buffers;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;
using Xunit;
using static CoreEngine.Tests.Application.ChangedKindTests.Calls.Methods;
using Machine = CoreEngine.Tests.Application.StoredStateTests.Machine;
using Migration = System.Func<System.Text.Json.Nodes.JsonNode?, System.Text.Json.Nodes.JsonNode?>;

namespace CoreEngine.Tests.Application;

public sealed partial class ChangedKindTests
{
    internal enum Status
    {
        Active,
        Ended,
    }

    internal enum Status2
    {
        Trial,
        Active,
        Ended,
    }

    [Flags]
    [SuppressMessage("Design", "CA1069", Justification = "an alias precedes its value")]
    internal enum Rights
    {
        Basic = Read,
        Read = 1,
        Write = 2,
        Change = Write,
    }

    [Theory]
    [InlineData("Int32", "Int64", "5", true)]
    [InlineData("Int64", "Int32", "4294967296", false)]
    [InlineData("Int64", "Double", "1152921504606846976", true)]
    [InlineData("Int64", "Double", "9007199254740993", false)]
    [InlineData("Int64", "Double", "1234567890123456800", false)]
    [InlineData("Int32", "Single", "16777217", false)]
    [InlineData("Double", "Single", "0.1", true)]
    [InlineData("Double", "Single", "0.30000000000000004", false)]
    [InlineData("Double", "Single", "1E+300", false)]
    [InlineData("Double", "Half", "1E-30", false)]
    [InlineData("Double", "Decimal", "1E+20", true)]
    [InlineData("Double", "Decimal", "1E-30", false)]
    [InlineData("Double", "Decimal", "\"NaN\"", false)]
    [InlineData("Double", "Int32", "-0", false)]
    [InlineData("Decimal", "Double", "19.90", true)]
    [InlineData("Decimal", "Double", "0.3333333333333333333333333333", false)]
    [InlineData("String", "Guid", "\"0f8fad5b-d9cb-469f-a165-70867728950e\"", true)]
    [InlineData("String", "Guid", "\"0F8FAD5B-D9CB-469F-A165-70867728950E\"", false)]
    [InlineData("Guid", "String", "\"0f8fad5b-d9cb-469f-a165-70867728950e\"", true)]
    [InlineData("String", "Byte[]", "\"abcd\"", false)]
    [InlineData("Byte[]", "String", "\"abcd\"", false)]
    [InlineData("String", "IPAddress", "\"10.0.0.1\"", true)]
    [InlineData("JsonElement", "String", "\"5\"", false)]
    [InlineData("String", "enum", "\"5\"", false)]
    [InlineData("String", "DateTime", "\"2030-01-31T00:00:00\\u002B02:00\"", false)]
    [InlineData("DateOnly", "DateTime", "\"2030-01-31\"", true)]
    [InlineData("DateOnly", "DateTimeOffset", "\"2030-01-31\"", false)]
    [InlineData("DateTime", "DateTimeOffset", "\"2030-01-31T00:00:00Z\"", true)]
    [InlineData("DateTime", "DateTimeOffset", "\"2030-01-31T00:00:00\"", false)]
    [InlineData("DateTime", "DateTimeOffset", "\"2030-01-31T00:00:00+00:00\"", false)]
    [InlineData("DateTimeOffset", "DateTime", "\"2030-01-31T00:00:00+00:00\"", false)]
    [InlineData("DateTimeOffset", "DateTime", "\"2030-01-31T00:00:00-05:00\"", false)]
    public void A_scalar_converts_only_if_its_value_stays(string source, string target, string json, bool isExact) =>
        Assert.Equal(isExact, Conversion.IsExact(new(source), new(target), Encoding.UTF8.GetBytes(json)));

    [Fact]
    public void A_value_without_a_shape_is_neither_rounded_nor_given_a_zone()
    {
        _ = Assert.Throws<JsonException>(() => Serializers.For<double>().Deserialize("9007199254740993"u8));
        _ = Assert.Throws<JsonException>(() => Serializers.For<float>().Deserialize("0.123456789012"u8));
        _ = Assert.Throws<JsonException>(() => Serializers.For<DateTimeOffset>().Deserialize("\"2030-01-31\""u8));
        Assert.Equal(0.1, Serializers.For<double>().Deserialize("0.10000000000000001"u8));
    }

    [Fact]
    public void Scalars_come_back_with_every_bit()
    {
        var random = new Random(1);
        foreach (long bits in Enumerable.Range(0, 5000).Select(_ => random.NextInt64(long.MinValue, long.MaxValue)))
        {
            Check(BitConverter.Int64BitsToDouble(bits));
            Check(BitConverter.Int32BitsToSingle((int)(bits >> 32)));
            Check(BitConverter.Int16BitsToHalf((short)(bits >> 48)));
            Check(new decimal((int)(bits >> 32), (int)(bits >> 33), (int)(bits >> 34), bits < 0, (byte)(bits & 15)));
            Check(new TimeOnly((bits & long.MaxValue) % TimeSpan.TicksPerDay));
            Check(new TimeSpan(bits));
        }

        Check(-0.0);
        Check(Half.NegativeZero);
        Check(1.500m);
        Check(0.0000000000000000000000000001m);

        static void Check<T>(T value)
        {
            T read = Serializers.For<T>().Deserialize(Write(Serializers.For<T>(), value));
            Assert.Equal((value, $"{value}"), (read, $"{read}"));
        }
    }

    [Theory]
    [InlineData("/hooks/paid now#1", UriKind.Absolute)]
    [InlineData("/hooks/paid", UriKind.Relative)]
    [InlineData("HTTP://Example.org/a%20b", UriKind.Absolute)]
    public void A_URI_keeps_its_kind(string text, UriKind kind)
    {
        var uri = new Uri(text, kind);
        Link read = Link.Serializer.Deserialize(Write(Link.Serializer, new(uri, new() { [uri] = new(1, 2) })));
        Assert.Equal((uri, uri, new Version(1, 2)), (read.Address, read.Seen.Keys.Single(), read.Seen[uri]));
    }

    [Fact]
    public void An_alias_is_read_and_never_written()
    {
        Grant old = Grant.Serializer.Deserialize("""{"All":{"Basic":"Basic, Change"}}"""u8);
        Assert.Equal("""{"All":{"Read":"Read, Write"}}"""u8.ToArray(), Write(Grant.Serializer, old));
    }

    [SimulatedFact]
    public async Task A_snapshot_converts_what_fits_and_names_what_does_not()
    {
        After read = await MoveAsync(it => (it.Total, it.Tags, it.Ids, it.Jobs) = (5, ["b", "a"], [1, 2], new([7])));
        Assert.Equal((5, 2, 2, 7), (read.Total, read.Tags.Count, read.Ids[1], read.Jobs[0]));

        await AssertRefusedAsync("$.Total", it => it.Total = (1L << 53) + 1);
        await AssertRefusedAsync("$.Photos[]", it => it.Photos["1"] = "abcd");
        await AssertRefusedAsync("$.Photos has a key", it => it.Photos["01"] = "");
        await AssertRefusedAsync("$.Tags", it => it.Tags = ["a", "a"]);
        await AssertRefusedAsync("$.Ids", it => it.Ids = [2, 1]);
        await AssertRefusedAsync("$.Jobs", it => it.Jobs = new([1, 2]));
        await AssertRefusedAsync("$.Note", it => it.Note = null);
    }

    [SimulatedFact]
    public async Task A_migration_excuses_only_the_member_that_it_rewrites()
    {
        Migration encode = Machine.Each("Photos", static it => Convert.ToBase64String(Encoding.UTF8.GetBytes($"{it}")));
        Assert.Equal("abcd"u8.ToArray(), (await MoveAsync(it => it.Photos["1"] = "abcd", encode)).Photos[1]);
        await AssertRefusedAsync("$.Jobs", it => (it.Photos["1"], it.Jobs) = ("abcd", new([1, 2])), encode);
    }

    [SimulatedFact]
    public async Task A_zero_is_data_unless_the_member_began_with_it()
    {
        Assert.Equal(500, (await MoveAsync(static _ => { })).Policy.Credit);
        await AssertRefusedAsync("$.Policy.Free", it => it.Policy = new(0));
        await AssertRefusedAsync("$.Dropped", it => it.Dropped = new(0));
    }

    [SimulatedFact]
    public async Task A_new_member_of_a_struct_gets_its_initializer_once_the_struct_was_constructed()
    {
        Assert.Equal(new Retry2(5), (await MoveAsync(it => it.Retry = new(5))).Retry);
        Assert.Equal(default, (await MoveAsync(static _ => { })).Retry);
    }

    [SimulatedFact]
    public async Task A_new_member_is_computed_from_the_stored_ones_or_is_required()
    {
        Assert.Equal(new Voucher2(50), (await MoveAsync(it => it.Voucher = new(50))).Voucher);
        Assert.Contains("Opening is missing", Missing("""{"Balance":5,"Low":1,"Kept":1}"""), StringComparison.Ordinal);
        Assert.Contains("Low is missing", Missing("""{"Balance":5,"Opening":1,"Kept":1}"""), StringComparison.Ordinal);
        Assert.Contains("Kept is missing", Missing("""{"Balance":5,"Opening":1,"Low":1}"""), StringComparison.Ordinal);

        static string Missing(string json) =>
            Assert.Throws<JsonException>(() => Purse.Serializer.Deserialize(Encoding.UTF8.GetBytes(json))).Message;
    }

    [SimulatedFact]
    public async Task A_new_enum_name_keeps_states_comparable_unless_it_may_name_a_stored_number()
    {
        (Plan old, Plan2 next) = (Open(new Plan()), Open(new Plan2()));
        Assert.Equal(old.Hash().Format, next.Hash().Format);
        Assert.NotEqual(old.Hash().Hash, next.Hash().Hash);

        next.Status = Status2.Active;
        Assert.Equal(old.Hash(), next.Hash());

        (old.Status, next.Status) = ((Status)2, Status2.Ended);
        Assert.NotEqual(old.Hash().Format, next.Hash().Format);
    }

    [Fact]
    public void A_logged_command_keeps_its_defaults_and_its_kinds()
    {
        var reader = Send2.BareArguments.Strict(CommandReaders.Any with { Writer = Send.BareArguments.Shape });

        Assert.Equal(new(5, Status2.Active, 1), reader.Deserialize("""{"Amount":5}"""u8));
        var error = Assert.Throws<JsonException>(() => reader.Deserialize("""{"Amount":9007199254740993}"""u8));
        Assert.StartsWith("$.Amount", error.Message, StringComparison.Ordinal);

        var writer = Send.BareArguments.Strict(new([], [(2, Send2.BareArguments.Shape)]));
        _ = Assert.Throws<CommandRefusedException>(() => Write(writer, new((1L << 53) + 1, Status.Active, 1)));
    }

    [Fact]
    public void A_client_cannot_send_an_offset_that_would_be_dropped()
    {
        Generated.INamedMethod method = Year;
        _ = method.BindQuery("""{"At":"2030-01-01T00:00:00Z"}"""u8);
        _ = method.BindQuery("""{"At":"2030-01-01T00:00:00"}"""u8);
        var error = Assert.Throws<JsonException>(() => method.BindQuery("""{"At":"2030-01-01T00:00:00+02:00"}"""u8));
        Assert.StartsWith("$.At", error.Message, StringComparison.Ordinal);
    }

    private static byte[] Write<T>(ISerializer<T> serializer, T value)
    {
        var bytes = new ArrayBufferWriter<byte>();
        serializer.Serialize(value, bytes);
        return bytes.WrittenSpan.ToArray();
    }

    private static T Open<T>(T machine)
        where T : Machine
    {
        ((IReleasedMachine)machine).VerifyRelease();
        machine.Rules = new() { IsStrict = true, Secret = new byte[32] };
        return machine;
    }

    private static async Task<After> MoveAsync(Action<Before> change, params Migration[] migrations)
    {
        (Before old, After next) = (Open(new Before()), Open(new After(migrations)));
        change(old);
        await ((IStateMachine)next).RestoreAsync(PipeReader.Create(new MemoryStream(await old.SaveAsync())), default);
        return next;
    }

    private static async Task AssertRefusedAsync(string path, Action<Before> change, params Migration[] migrations)
    {
        var error = await Assert.ThrowsAsync<InvalidDataException>(() => MoveAsync(change, migrations));
        Assert.Contains(path, error.Message, StringComparison.Ordinal);
    }

    internal readonly record struct Retry(int Seconds);

    internal readonly record struct Retry2(int Seconds, int Attempts = 3);

    internal sealed record Policy(int Free);

    internal sealed record Policy2(int Credit);

    internal sealed record Voucher(long Cents);

    internal sealed record Voucher2(long Cents, int Days = 30)
    {
        public long? Left { get; init; } = Cents;

        public decimal Fee { get; } = Cents > 10 ? Math.Round(Cents * 0.015m, 2) : -1;

        public TimeSpan Life { get; } = TimeSpan.FromDays(Days + 1);
    }

    [Replicated]
    internal sealed partial class Purse
    {
        public Purse(long balance)
        {
            (Balance, Opening) = (balance, balance);
            Low = balance / 10;
            Keep();
        }

        public long Balance { get; set; }

        public long Opening { get; }

        public long Low { get; }

        public long Kept { get; private set; }

        private void Keep() => Kept = 7;
    }

    [Replicated]
    internal sealed partial record Link(Uri Address, Dictionary<Uri, Version> Seen);

    [Replicated]
    internal sealed partial record Grant(Dictionary<Rights, Rights> All);

    [Replicated(Deterministic = true)]
    internal sealed partial class Before : Machine
    {
        public long Total { get; set; }

        public Retry Retry { get; set; }

        public Dictionary<string, string> Photos { get; } = [];

        public List<string> Tags { get; set; } = [];

        public HashSet<int> Ids { get; set; } = [];

        public Stack<int> Jobs { get; set; } = [];

        public string? Note { get; set; } = "";

        public Policy Policy { get; set; } = new(500);

        public Policy Dropped { get; set; } = new(500);

        public Voucher Voucher { get; set; } = new(1);
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class After([NotStored] Migration[] migrations) : Machine
    {
        public double Total { get; }

        public Retry2 Retry { get; }

        public Dictionary<int, byte[]> Photos { get; } = [];

        public HashSet<string> Tags { get; } = [];

        public int[] Ids { get; } = [];

        public List<int> Jobs { get; } = [];

        public string Note { get; } = "";

        public Policy2 Policy { get; } = new(500);

        public Voucher2 Voucher { get; } = new(1);

        protected override IReadOnlyList<Migration> StateMigrations => migrations;
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Plan : Machine
    {
        public Status Status { get; set; }
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Plan2 : Machine
    {
        public Status2 Status { get; set; }
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Calls
    {
        [Query]
        public int Year(DateTime at) => at.Year;

        [Command]
        public int Send(long amount, Status status = default, int count = 1) => count;

        [Command]
        public int Send2(double amount, Status2 status = default, int count = 2) => count;
    }
}
