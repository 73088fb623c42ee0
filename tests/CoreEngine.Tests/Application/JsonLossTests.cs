// Goal: commands, replies and state are carried or refused by name. Method: send each odd value down all three paths.
using System;
using System.Buffers;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Typed;
using CoreEngine.Typed.Json;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed partial class JsonLossTests
{
    [SimulatedFact]
    public async Task A_member_of_a_collection_subclass_is_refused()
    {
        await AssertRefusedAsync(new Ledger { Total = 5 }, "Ledger.Total");
        await AssertRefusedAsync(new Box<Cart>(new() { Owner = "ann" }), "Value.Owner");
        await AssertRefusedAsync(new Box<IReadOnlyList<string>>(new Cart { Owner = "ann" }), "Value.Owner");
        await AssertRefusedAsync(new Box<List<string>>(new Cart { Owner = "ann" }), "Value holds a Cart");
    }

    [SimulatedFact]
    public async Task Collections_that_lose_nothing_are_carried()
    {
        IReadOnlyList<string>[] lists = [["a"], Enumerable.Repeat("a", 1).ToArray(), new Cart { "a" }];

        Assert.All(await CopiesAsync(new Summed { 2, 3 }), copy => Assert.Equal(5, copy.Sum));
        foreach (IReadOnlyList<string> list in lists)
        {
            var box = new Box<IReadOnlyList<string>>(list);
            Assert.All(await CopiesAsync(box), copy => Assert.Equal(["a"], copy.Value));
        }
    }

    [SimulatedFact]
    public async Task A_value_that_reading_changes_is_refused()
    {
        await AssertRefusedAsync(new Counted { Name = "a" }, "Counted.Changes");
        await AssertRefusedAsync(new Taxed(100), "Taxed.Price");
        await AssertRefusedAsync(new Doubled(100), "Doubled.Price");
        await AssertRefusedAsync(new Box<ImmutableStack<int>>([1, 2]), "Value[] changes");
    }

    [SimulatedFact]
    public async Task State_that_a_getter_hides_is_refused()
    {
        static async Task AssertLostAsync<T>(T state, string text) => Assert.Contains(
            text,
            (await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(state))).Message,
            StringComparison.Ordinal);

        await AssertLostAsync(new Box<Rounded>(new(0.004m)), "Value.Amount does not return");
        await AssertLostAsync(new Views { Positive = [1, -1] }, "Views.Positive does not return");
        await AssertLostAsync(new RoundedAccount { Balance = 0.004m }, "Balance does not return");
        await AssertLostAsync(new Views { Names = [null] }, "Views.Names does not return");
    }

    [SimulatedFact]
    public async Task Getters_that_copy_convert_or_cache_are_carried()
    {
        Views copy = await RestoreAsync(new Views { Positive = [1, 2], Tags = ["b", "a"], Seconds = 3 });

        Assert.Equal((3, 2, 3, "ab"), (copy.Sum, copy.Size, copy.Seconds, string.Concat(copy.Tags)));
        Assert.Equal(0.25m, (await RestoreAsync(new Rounded(0.25m))).Amount);
    }

    [SimulatedFact]
    public async Task An_omitted_default_does_not_become_the_initializer() => Assert.All(
        await CopiesAsync(new Terse { Text = null, Number = 0 }),
        copy => Assert.Equal((null, 0), (copy.Text, copy.Number)));

    [SimulatedFact]
    public async Task What_the_serializer_cannot_write_or_read_is_refused()
    {
        static Link? Chain(int length) => length == 0 ? null : new(length, Chain(length - 1));

        await AssertRefusedAsync(new Box<double[]>([1, double.NaN]), "Value[] is NaN");
        await AssertRefusedAsync(new Box<Dictionary<Link, int>>(new() { [new(1, null)] = 1 }), "Value cannot");
        await AssertRefusedAsync(new Box<IReadOnlySet<int>>(new HashSet<int> { 1 }), ".Value");
        await AssertRefusedAsync(Chain(65)!, "Next is nested too deeply");
        Assert.All(await CopiesAsync(Chain(60)!), copy => Assert.Equal(Chain(60), copy));
    }

    [SimulatedFact]
    public async Task A_computed_property_that_throws_or_varies_gets_its_own_advice()
    {
        await AssertRefusedAsync(new Scores([]), "Scores.Last throws");

        var error = await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(new Aged(1)));
        Assert.Matches(@"Aged\.Age is computed.*\[JsonIgnore\]", error.Message);
    }

    [SimulatedFact]
    public async Task The_caller_learns_which_member_lost_the_reply()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        IGroup<Till> till = (await cluster[1].OpenGroupAsync("till", new Till(), GroupOptions.Raft())).As<Till>();
        await till.Group.WaitForLeadershipAsync();

        CommandResult<Ledger> result = await till.ProposeAsync(5);

        Assert.Equal(CommandStatus.ReplyLost, result.Status);
        Assert.Contains("Ledger.Total", result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void Signed_replies_sort_only_hash_tables_whatever_their_declared_type()
    {
        SortedDictionary<int, int> prices = new() { [9] = 0, [20] = 0, [100] = 0 };
        Box<IReadOnlyDictionary<int, int>[]> reply = new([prices, prices.AsReadOnly(), prices.ToDictionary()]);
        static T Send<T>(T value) =>
            Copy(Format<T>().ForReplies(() => new(true, 0, false) { SortsReplies = true }), value);

        Assert.Equal(["9,20,100", "9,20,100", "100,20,9"], Send(reply).Value.Select(map => string.Join(',', map.Keys)));
        Assert.Equal("9,20", string.Join(',', Send<ISet<int>>(new SortedSet<int> { 20, 9 })));
    }

    [Fact]
    public void Plain_records_are_not_read_back() => Assert.False(
        JsonContract.For(Format<Box<List<string>>>().Type, JsonUse.Command).NeedsReadBack
        || JsonContract.For(Format<Link>().Type, JsonUse.Reply).NeedsReadBack);

    private static JsonFormat<T> Format<T>() => new(LossJson.Default);

    private static T Copy<T>(ISerializer<T> format, T value)
    {
        var bytes = new ArrayBufferWriter<byte>();
        format.Serialize(value, bytes);
        return format.Deserialize(bytes.WrittenSpan);
    }

    private static async Task<T> RestoreAsync<T>(T state)
    {
        var snapshots = new StateSnapshots<T>(Format<T>(), state);
        using var bytes = new MemoryStream();
        await snapshots.Capture(state, 0, new(true, 0, false)).WriteAsync(PipeWriter.Create(bytes), default);
        bytes.Position = 0;
        return (await snapshots.ReadAsync(PipeReader.Create(bytes), [], default)).State;
    }

    private static async Task<T[]> CopiesAsync<T>(T value) =>
    [
        Copy(Format<T>().Strict(CommandReaders.Any), value),
        Copy(Format<T>().ForReplies(() => new(true, 0, false)), value),
        await RestoreAsync(value),
    ];

    private static async Task AssertRefusedAsync<T>(T value, string text)
    {
        var command = Assert.Throws<CommandRefusedException>(() => Copy(Format<T>().Strict(CommandReaders.Any), value));
        var reply = Assert.Throws<UnserializableException>(
            () => Copy(Format<T>().ForReplies(() => new(true, 0, false)), value));
        Exception state = await Assert.ThrowsAnyAsync<Exception>(() => RestoreAsync(value));

        Assert.Equal(RefusalCode.NotSerializable, command.Refusal.Code);
        Assert.All([command, reply, state], error => Assert.Contains(text, error.Message, StringComparison.Ordinal));
    }

    internal sealed record Box<T>(T Value);

    internal sealed record Link(int Id, Link? Next);

    internal sealed record Scores(List<int> All)
    {
        public int Last => All[^1];
    }

    internal sealed record Aged(int Born)
    {
        private static int _clock;

        public int Age => ++_clock - Born;
    }

    internal sealed record Doubled(int Price)
    {
        public int Price { get; init; } = Price * 2;
    }

    internal sealed class Ledger : Dictionary<string, long>
    {
        public long Total { get; set; }
    }

    internal sealed class Cart : List<string>
    {
        public string? Owner { get; set; }
    }

    internal sealed class Summed : Collection<int>
    {
        public int Sum { get; private set; }

        public List<string> Units { get; } = ["kg"];

        protected override void InsertItem(int index, int item)
        {
            base.InsertItem(index, item);
            Sum += item;
        }
    }

    internal sealed class Counted
    {
        public int Changes { get; set; }

        public string? Name { get; set => (field, Changes) = (value, Changes + 1); }
    }

    internal sealed class Taxed(int price)
    {
        public int Price { get; set; } = price + (price / 5);
    }

    internal sealed class Rounded(decimal amount)
    {
        private readonly decimal _amount = amount;

        public decimal Amount => Math.Round(_amount, 2);
    }

    internal class Account
    {
        public virtual decimal Balance { get; set; }
    }

    internal sealed class RoundedAccount : Account
    {
        public override decimal Balance { get => Math.Round(base.Balance, 2); set => base.Balance = value; }
    }

    internal sealed class Views
    {
        [JsonIgnore]
        private readonly System.Threading.Lock _gate = new();
        private readonly Lazy<int> _size;
        private HashSet<string> _tags = [];
        private TimeSpan _seconds;
        private int? _sum;

        public Views() => _size = new(() => Positive.Count);

        public List<int> Positive { get => field.FindAll(static each => each > 0); set; } = [];

        public List<string?> Names { get => [.. field.Select(static each => each ?? "")]; set; } = [];

        public List<int> Unused { get => field ?? []; set; }

        public List<string> Tags { get => [.. _tags.Order(StringComparer.Ordinal)]; set => _tags = [.. value]; }

        public int Seconds { get => (int)_seconds.TotalSeconds; set => _seconds = TimeSpan.FromSeconds(value); }

        public int Size => _size.Value;

        public int Sum
        {
            get
            {
                lock (_gate)
                {
                    return _sum ??= Positive.Sum();
                }
            }
        }
    }

    internal sealed class Terse
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public string? Text { get; set; } = "x";

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public int Number { get; set; } = 5;
    }

    [JsonSerializable(typeof(Views))]
    [JsonSerializable(typeof(ISet<int>))]
    [JsonSerializable(typeof(Box<IReadOnlyDictionary<int, int>[]>))]
    [JsonSerializable(typeof(Box<Rounded>))]
    [JsonSerializable(typeof(RoundedAccount))]
    [JsonSerializable(typeof(Ledger))]
    [JsonSerializable(typeof(Summed))]
    [JsonSerializable(typeof(Counted))]
    [JsonSerializable(typeof(Taxed))]
    [JsonSerializable(typeof(Doubled))]
    [JsonSerializable(typeof(Terse))]
    [JsonSerializable(typeof(Scores))]
    [JsonSerializable(typeof(Aged))]
    [JsonSerializable(typeof(Box<Cart>))]
    [JsonSerializable(typeof(Box<List<string>>))]
    [JsonSerializable(typeof(Box<IReadOnlyList<string>>))]
    [JsonSerializable(typeof(Box<IReadOnlySet<int>>))]
    [JsonSerializable(typeof(Box<ImmutableStack<int>>))]
    [JsonSerializable(typeof(Box<double[]>))]
    [JsonSerializable(typeof(Box<Dictionary<Link, int>>))]
    internal sealed partial class LossJson : JsonSerializerContext;

    private sealed class Till() : StateMachine<int, int, Ledger>(0, LossJson.Default)
    {
        protected override Ledger Apply(int command, CommandContext context) => new() { Total = command };
    }
}
