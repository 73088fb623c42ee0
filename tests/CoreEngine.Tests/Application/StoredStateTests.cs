// Goal: a state comes back as it was, in any release, or fails loudly. Method: move snapshots between classes.
using System;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Generated;
using CoreEngine.Typed;
using Xunit;
using Migration = System.Func<System.Text.Json.Nodes.JsonNode?, System.Text.Json.Nodes.JsonNode?>;

namespace CoreEngine.Tests.Application;

public sealed partial class StoredStateTests
{
    private static readonly Migration Rename =
        static state => new JsonObject { ["Customers"] = state!["Users"]!.DeepClone() };

    [SimulatedFact]
    public async Task Equal_states_have_equal_hashes_and_signed_bytes()
    {
        static Table Filled(params string[] keys) => Signing(keys.ToDictionary(key => key, _ => keys.ToHashSet()));

        Assert.Equal(await Filled("a", "b").SaveAsync(), await Filled("b", "a").SaveAsync());
        Assert.Equal(Filled("a", "b").Hash(), Filled("b", "a").Hash());
        Assert.NotEqual(Filled("a", "b").Hash().Hash, Filled("a", "c").Hash().Hash);
        Assert.True(Filled("a", "b").Hash().IsConclusive);
        Assert.NotEqual(Old("a", "b").Hash().Hash, Old("b", "a").Hash().Hash);
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_renamed_field_needs_a_migration_which_runs_once(bool isStrict)
    {
        Roll old = Old("ann");
        old.Rules = new() { IsStrict = isStrict };
        byte[] saved = await old.SaveAsync();

        var error = await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(new Renamed([]), saved));
        byte[] migrated = await (await RestoreAsync(new Renamed([Rename]), saved)).SaveAsync();

        Assert.Contains("$.Users", error.Message, StringComparison.Ordinal);
        Assert.Equal([new("ann")], (await RestoreAsync(new Renamed([Rename]), migrated)).Customers);
        _ = await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(new Renamed([]), migrated));
    }

    [SimulatedFact]
    public async Task An_added_member_keeps_its_initializer_and_allows_a_rollback_until_it_is_used()
    {
        Added added = await RestoreAsync(new Added(), await Old("ann").SaveAsync());

        Assert.Equal((10, 3, "ann"), (added.Limit, added.Users[0].Rank, added.Users[0].Name));
        Assert.Equal([new("ann")], (await RestoreAsync(Old(), await added.SaveAsync())).Users);

        added.Users[0] = added.Users[0] with { Rank = 0 };
        byte[] used = await added.SaveAsync();
        var error = await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(Old(), used));
        Assert.Contains("$.Users.Rank", error.Message, StringComparison.Ordinal);
    }

    [SimulatedFact]
    public async Task Items_are_migrated_one_at_a_time_between_migrations_of_the_whole_state()
    {
        static JsonNode? Double(JsonNode? tag) =>
            tag!.Parent is null ? new JsonObject { ["Name"] = $"{tag["Name"]}{tag["Name"]}" } : null;
        var machine = new Renamed([Machine.Each("Users", Double), Rename, Machine.Each("Customers", Double)]);

        _ = await RestoreAsync(machine, await Old("a", "b").SaveAsync());

        Assert.Equal([new("aaaa"), new Tag("bbbb")], machine.Customers);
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
        string Run() => Machine.Each(path, static item => (int)item! + 1)(JsonNode.Parse(json))!.ToJsonString();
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
        Table table = Signing(new() { ["\uFF21"] = [], ["\U0001F600"] = [], ["b"] = ["b", "\u00E9", "B"], [""] = [] });
        Assert.Contains(
            """{"":[],"b":["B","\u00E9","b"],"\uD83D\uDE00":[],"\uFF21":[]}""",
            Encoding.UTF8.GetString(await table.SaveAsync()),
            StringComparison.Ordinal);
    }

    [SimulatedFact]
    public async Task The_old_format_is_written_until_the_group_is_strict()
    {
        Roll old = Old("a");
        old.Rules = default;

        Assert.Equal(
            "TSM1\u0018\0\0\0\0\0\0\0\0\0\0\0{\"Users\":[{\"Name\":\"a\"}]}",
            Encoding.UTF8.GetString(await old.SaveAsync()));
    }

    [SimulatedTheory]
    [InlineData(5)]
    [InlineData(-1)]
    public async Task A_snapshot_that_ends_inside_its_links_is_refused(int length)
    {
        byte[] cut = [.. await Old("a").SaveAsync(), .. "TSML"u8, .. BitConverter.GetBytes(length), 1];
        var error = await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(Old(), cut));
        Assert.Contains("ends inside its links", error.Message, StringComparison.Ordinal);
    }

    private static Roll Old(params string[] names)
    {
        Roll roll = Open(new Roll());
        roll.Users.AddRange(names.Select(name => new Tag(name)));
        return roll;
    }

    private static Table Signing(Dictionary<string, HashSet<string>> sets)
    {
        Table table = Open(new Table());
        (table.Sets, table.Rules) = (sets, table.Rules with { NeedsEqualSnapshots = true });
        return table;
    }

    /// <summary>Records the initial state, as a group does.</summary>
    private static T Open<T>(T machine)
        where T : Machine
    {
        ((IReleasedMachine)machine).VerifyRelease();
        machine.Rules = new() { IsStrict = true };
        return machine;
    }

    private static async Task<T> RestoreAsync<T>(T machine, byte[] snapshot)
        where T : Machine
    {
        await ((IStateMachine)Open(machine)).RestoreAsync(PipeReader.Create(new MemoryStream(snapshot)), default);
        return machine;
    }

    internal sealed record Tag(string Name);

    internal sealed record Ranked(string Name)
    {
        public int Rank { get; init; } = 3;
    }

    internal abstract class Machine : ReplicatedClass
    {
        internal static Migration Each(string path, Migration migrate) => MigrateEach(path, migrate);

        internal StateSummary Hash() => ((IReleasedMachine)this).CaptureComparable()!.Hash(default);

        internal async Task<byte[]> SaveAsync()
        {
            using var bytes = new MemoryStream();
            var writer = PipeWriter.Create(bytes);
            await ((IStateMachine)this).Capture()!.WriteAsync(writer, default);
            await writer.CompleteAsync();
            return bytes.ToArray();
        }
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Roll : Machine
    {
        public List<Tag> Users { get; } = [];
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Renamed([NotStored] Migration[] migrations) : Machine
    {
        public List<Tag> Customers { get; } = [];

        protected override IReadOnlyList<Migration> StateMigrations => migrations;
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Added : Machine
    {
        public List<Ranked> Users { get; } = [];

        public int Limit { get; } = 10;
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Table : Machine
    {
        public Dictionary<string, HashSet<string>> Sets { get; set; } = [];
    }
}
