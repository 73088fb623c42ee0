// Goal: a JSON state comes back as it was, in any release, or fails loudly. Method: move snapshots between machines.
using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using CoreEngine.Typed;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed partial class JsonStateTests
{
    private static readonly Func<JsonNode?, JsonNode?> Rename =
        static state => new JsonObject { ["Customers"] = state!["Users"]!.DeepClone() };

    [SimulatedFact]
    public async Task Hidden_setters_comparers_and_local_times_are_carried()
    {
        static Club Initial() => new(new(StringComparer.OrdinalIgnoreCase));
        var club = new Machine<Club>(Initial());
        club.State.Logins["ann"] = 1;
        club.State.Join("bob", new DateTime(2026, 3, 1, 23, 30, 0, DateTimeKind.Local));

        Club copy = await new Machine<Club>(Initial()).RestoreAsync(await club.SaveAsync());

        Assert.Equal((1, "bob", "bob"), (copy.Logins["ANN"], copy.Names.Single(), copy.History.Single()));
        Assert.Equal((club.State.Last, DateTimeKind.Local), (copy.Last, copy.Last.Kind));
    }

    [SimulatedFact]
    public async Task The_root_keeps_the_comparer_of_the_initial_state()
    {
        var empty = ImmutableDictionary.Create<string, int>(StringComparer.OrdinalIgnoreCase);
        byte[] saved = await new Machine<ImmutableDictionary<string, int>>(empty.Add("ann", 1)).SaveAsync();

        Assert.Equal(1, (await new Machine<ImmutableDictionary<string, int>>(empty).RestoreAsync(saved))["ANN"]);
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_state_that_would_change_is_refused_by_path(bool isStrict)
    {
        Person person = new();
        (Action<Odd> Change, string Path)[] cases =
        [
            (odd => odd.People.AddRange(person, person), "Odd.People[]"),
            (odd => odd.People.Add(new Guest()), "Odd.People[]"),
            (odd => odd.Sets["a"] = new(StringComparer.OrdinalIgnoreCase), "Odd.Sets[]"),
            (odd => odd.Pile = new([1, 2]), "Odd.Pile"),
        ];
        foreach ((Action<Odd> change, string path) in cases)
        {
            var machine = new Machine<Odd>(new()) { Rules = new(isStrict, 0, false) };
            machine.State.Tags.AddRange(Enumerable.Repeat(new Tag("shared"), 2));
            _ = await machine.SaveAsync();
            change(machine.State);

            var error = await Assert.ThrowsAsync<InvalidDataException>(machine.SaveAsync);
            Assert.StartsWith(path, error.Message, StringComparison.Ordinal);
        }
    }

    [SimulatedFact]
    public async Task Equal_states_have_equal_hashes_and_signed_bytes()
    {
        Machine<Odd> Filled(params string[] keys) =>
            new(new() { Sets = keys.ToDictionary(key => key, _ => keys.ToHashSet()) }) { Rules = new(true, 0, true) };

        Assert.Equal(await Filled("a", "b").SaveAsync(), await Filled("b", "a").SaveAsync());
        Assert.Equal(Filled("a", "b").Hash(), Filled("b", "a").Hash());
        Assert.NotEqual(Filled("a", "b").Hash().Hash, Filled("a", "c").Hash().Hash);
        Assert.True(Filled("a", "b").Hash().IsConclusive);
        Assert.NotEqual(Old("a", "b").Hash().Hash, Old("b", "a").Hash().Hash);
        Assert.Equal(Old("a").Hash().Hash, new Machine<Added>(new() { Users = [new("a")] }).Hash().Hash);
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_renamed_property_needs_a_migration(bool isStrict)
    {
        Machine<Roll> old = Old("ann");
        old.Rules = new(isStrict, 0, false);
        byte[] saved = await old.SaveAsync();
        var migrating = new Machine<Renamed>(new([]), Rename);

        var error = await Assert.ThrowsAsync<InvalidDataException>(
            () => new Machine<Renamed>(new([])).RestoreAsync(saved));
        _ = await migrating.RestoreAsync(saved);
        byte[] migrated = await migrating.SaveAsync();

        Assert.Contains("$.Users", error.Message, StringComparison.Ordinal);
        Assert.Equal([new("ann")], (await migrating.RestoreAsync(migrated)).Customers);
        _ = await Assert.ThrowsAsync<InvalidDataException>(() => new Machine<Renamed>(new([])).RestoreAsync(migrated));
    }

    [SimulatedFact]
    public async Task An_added_property_keeps_its_initializer_and_allows_a_rollback_until_it_is_used()
    {
        var added = new Machine<Added>(new());
        Added state = await added.RestoreAsync(await Old("ann").SaveAsync());

        Assert.Equal((10, 3, "ann"), (state.Limit, state.Users[0].Rank, state.Users[0].Name));
        Assert.Equal([new("ann")], (await Old().RestoreAsync(await added.SaveAsync())).Users);

        state.Users[0] = state.Users[0] with { Rank = 0 };
        byte[] used = await added.SaveAsync();
        var error = await Assert.ThrowsAsync<InvalidDataException>(() => Old().RestoreAsync(used));
        Assert.Contains("$.Users.Rank", error.Message, StringComparison.Ordinal);
    }

    [SimulatedFact]
    public async Task An_added_parameter_comes_from_the_initial_state()
    {
        Grown state = await new Machine<Grown>(new([], [])).RestoreAsync(await Old("ann").SaveAsync());

        Assert.Equal((1, 0), (state.Users.Count, state.Banned.Count));
    }

    [SimulatedFact]
    public async Task Items_are_migrated_one_at_a_time_between_migrations_of_the_whole_state()
    {
        static JsonNode? Double(JsonNode? tag) =>
            tag!.Parent is null ? new JsonObject { ["Name"] = $"{tag["Name"]}{tag["Name"]}" } : null;
        var machine = new Machine<Renamed>(
            new([]), Machine<Roll>.Each("Users", Double), Rename, Machine<Roll>.Each("Customers", Double));
        Renamed state = await machine.RestoreAsync(await Old("a", "b").SaveAsync());
        Assert.Equal([new("aaaa"), new Tag("bbbb")], state.Customers);
    }

    [Theory]
    [InlineData("", "[1,2]", "[2,3]")]
    [InlineData("a.b", """{"b":[1],"a":{"c":1,"b":{"x":1}}}""", """{"b":[1],"a":{"c":1,"b":{"x":2}}}""")]
    [InlineData("a.b", """{"a":null}""", """{"a":null}""")]
    [InlineData("a?", """{"a":[1]}""", """{"a":[2]}""")]
    [InlineData("a?", """{"b":[1]}""", """{"b":[1]}""")]
    [InlineData("a", """{"b":[1]}""", null)]
    [InlineData("a", """{"a":1}""", null)]
    [InlineData("a.b", """{"a":[{"b":[1]}]}""", null)]
    public void An_item_migration_follows_its_path_or_fails(string path, string json, string? expected)
    {
        string Run() => Machine<Roll>.Each(path, static item => (int)item! + 1)(JsonNode.Parse(json))!.ToJsonString();
        if (expected is null)
        {
            Assert.Contains($"$.{path}", Assert.Throws<InvalidDataException>(Run).Message, StringComparison.Ordinal);
            return;
        }

        Assert.Equal(expected, Run());
    }

    [SimulatedFact]
    public async Task A_sorted_snapshot_has_names_in_UTF16_order_and_items_in_the_order_of_their_text()
    {
        var odd = new Machine<Odd>(new()) { Rules = new(true, 0, NeedsEqualSnapshots: true) };
        odd.State.Sets = new() { ["\uFF21"] = [], ["\U0001F600"] = [], ["b"] = ["b", "\u00E9", "B"], [""] = [] };
        Assert.Contains(
            """{"":[],"b":["B","\u00E9","b"],"\uD83D\uDE00":[],"\uFF21":[]}""",
            Encoding.UTF8.GetString(await odd.SaveAsync()),
            StringComparison.Ordinal);
    }

    [SimulatedFact]
    public async Task The_old_format_is_written_until_the_group_is_strict()
    {
        Machine<Roll> old = Old("a");
        old.Rules = default;

        Assert.Equal(
            "TSM1\u0018\0\0\0\0\0\0\0\0\0\0\0{\"Users\":[{\"Name\":\"a\"}]}",
            Encoding.UTF8.GetString(await old.SaveAsync()));
    }

    private static Machine<Roll> Old(params string[] names) => new(new([.. names.Select(name => new Tag(name))]));

    internal sealed record Tag(string Name);

    internal sealed record Ranked(string Name)
    {
        public int Rank { get; init; } = 3;
    }

    internal sealed record Roll(List<Tag> Users);

    internal sealed record Renamed(List<Tag> Customers);

    internal sealed record Grown(List<Tag> Users, List<Tag> Banned);

    internal sealed class Added
    {
        public List<Ranked> Users { get; init; } = [];

        public int Limit { get; init; } = 10;
    }

    internal sealed record Club(Dictionary<string, int> Logins)
    {
        private readonly List<string> _history = [];

        public List<string> Names { get; } = [];

        public IReadOnlyList<string> History => _history;

        public DateTime Last { get; private set; }

        public void Join(string name, DateTime time)
        {
            Names.Add(name);
            _history.Add(name);
            Last = time;
        }
    }

    internal class Person
    {
        public int Age { get; set; }
    }

    internal sealed class Guest : Person;

    internal sealed class Odd
    {
        public List<Person> People { get; set; } = [];

        public List<Tag> Tags { get; set; } = [];

        public Dictionary<string, HashSet<string>> Sets { get; set; } = [];

        public Stack<int> Pile { get; set; } = [];
    }

    [JsonSerializable(typeof(Roll))]
    [JsonSerializable(typeof(Renamed))]
    [JsonSerializable(typeof(Grown))]
    [JsonSerializable(typeof(Added))]
    [JsonSerializable(typeof(Club))]
    [JsonSerializable(typeof(Odd))]
    [JsonSerializable(typeof(ImmutableDictionary<string, int>))]
    internal sealed partial class StateTypes : JsonSerializerContext;

    private sealed class Machine<T> : StateMachine<T, int, int>
    {
        internal Machine(T initial, params Func<JsonNode?, JsonNode?>[] migrations)
            : base(initial, StateTypes.Default) => (Rules, StateMigrations) = (new(true, 0, false), migrations);

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations { get; }

        internal static Func<JsonNode?, JsonNode?> Each(string path, Func<JsonNode?, JsonNode?> migrate) =>
            MigrateEach(path, migrate);

        internal StateSummary Hash() => ((IComparableState)((IStateMachine)this).Capture()!).Hash(default);

        internal async Task<byte[]> SaveAsync()
        {
            using var bytes = new MemoryStream();
            var writer = PipeWriter.Create(bytes);
            await ((IStateMachine)this).Capture()!.WriteAsync(writer, default);
            await writer.CompleteAsync();
            return bytes.ToArray();
        }

        internal async Task<T> RestoreAsync(byte[] snapshot)
        {
            await ((IStateMachine)this).RestoreAsync(PipeReader.Create(new MemoryStream(snapshot)), default);
            return State;
        }

        protected override int Apply(int command, CommandContext context) => command;
    }
}
