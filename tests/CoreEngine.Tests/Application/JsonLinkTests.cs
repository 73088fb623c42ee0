using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Typed;
using Xunit;
// Goal: a snapshot keeps shared buffers and nodes, and null fields. Method: restore one, and compare identities.

namespace CoreEngine.Tests.Application;

public sealed partial class JsonLinkTests
{
    private readonly byte[] _page = [1, 2, 3];

    [SimulatedTheory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task An_array_stays_shared_in_every_container_and_an_equal_one_stays_apart(bool isStrict, bool sorts)
    {
        var state = new State
        {
            Map = new() { ["z /|\n"] = _page, ["other"] = [.. _page], [""] = _page },
            Frozen = ImmutableDictionary<int, ImmutableArray<byte[]>>.Empty.Add(7, [_page]),
            Queue = new([new(1, _page)]),
            Set = [new(2, _page), new(1, _page)],
        };

        State copy = await ReadAsync(await WriteAsync(state, new(isStrict, 0, sorts)));

        byte[] page = copy.Map[""];
        Assert.All([copy.Map["z /|\n"], copy.Frozen[7][0], copy.Queue.Peek().Body], each => Assert.Same(page, each));
        Assert.True(copy.Set.SetEquals([new(1, page), new(2, page)]));
        Assert.NotSame(page, copy.Map["other"]);
    }

    [SimulatedFact]
    public async Task Slices_see_writes_to_their_array()
    {
        byte[] other = [4, 5, 6];
        State copy = await CopyAsync(new()
        {
            Map = new() { ["a"] = _page },
            View = _page.AsMemory(1),
            Slices = [other.AsMemory(1, 1), other.AsMemory(0, 2), other.AsMemory(2)],
        });

        (copy.Map["a"][2], copy.Slices[0].Span[0]) = (8, 9);
        Assert.Equal([2, 8], copy.View.ToArray());
        Assert.Equal([9, 4, 9, 6], copy.Slices.SelectMany(slice => slice.ToArray()));
    }

    [SimulatedFact]
    public async Task Memories_of_any_type_and_their_items_stay_shared()
    {
        decimal[] prices = [1, 2];
        State copy = await CopyAsync(new() { Prices = [prices, prices.AsMemory(1)], Pages = new([_page, _page]) });

        copy.Prices[0].Span[1] = 7;
        Assert.Equal(7, copy.Prices[1].Span[0]);
        Assert.Same(copy.Pages.Span[0], copy.Pages.Span[1]);
    }

    [SimulatedFact]
    public async Task A_memory_that_holds_a_mutable_object_twice_is_refused()
    {
        List<int> row = [1];
        var error = await Assert.ThrowsAsync<InvalidDataException>(() => CopyAsync(new() { Rows = new([row, row]) }));
        Assert.StartsWith("State.Rows[] ", error.Message, StringComparison.Ordinal);
    }

    [SimulatedTheory]
    [InlineData("Map", """{"a":"AQID","moved":"AQID"}""", true)]
    [InlineData("Map", """{"b":"AQID","c":"AQID"}""", true)]
    [InlineData("Map", """{"a":"AQID","b":"AQID"}""", false)]
    [InlineData("Map", """{"a":"BwcH","b":"BwcH","c":"BwcH"}""", false)]
    [InlineData("Seats", """[{"Owner":"ann"},{"Owner":""}]""", true)]
    [InlineData("Seats", "[]", false)]
    public async Task A_migration_that_moves_a_linked_value_is_refused(string member, string result, bool isRefused)
    {
        byte[] bytes = await WriteAsync(new() { Map = "abc".ToDictionary(k => $"{k}", _ => _page), Seats = [default] });
        Task<State> reading = ReadAsync(bytes, json =>
        {
            json![member] = JsonNode.Parse(result);
            return json;
        });

        if (isRefused)
        {
            var error = await Assert.ThrowsAsync<InvalidDataException>(() => reading);
            Assert.StartsWith($"State.{member}[]", error.Message, StringComparison.Ordinal);
        }
        else
        {
            _ = Assert.Single((await reading).Map.Values.Distinct());
        }
    }

    [SimulatedTheory]
    [InlineData(-1)]
    [InlineData(int.MaxValue)]
    public async Task Links_with_a_wrong_length_are_refused(int length)
    {
        byte[] bytes = [.. await WriteAsync(new()), .. "TSML"u8, .. BitConverter.GetBytes(length)];
        _ = await Assert.ThrowsAsync<InvalidDataException>(() => ReadAsync(bytes));
    }

    [SimulatedFact]
    public async Task Slices_that_overlap_in_part_are_refused()
    {
        var error = await Assert.ThrowsAsync<InvalidDataException>(
            () => CopyAsync(new() { Slices = [_page.AsMemory(0, 2), _page.AsMemory(1)] }));
        Assert.StartsWith("State.Slices[] ", error.Message, StringComparison.Ordinal);
    }

    [SimulatedFact]
    public async Task Nodes_and_their_children_stay_shared()
    {
        JsonNode tree = JsonNode.Parse("""{"z":0,"a":[1,{"b":2}]}""")!;
        State copy = await CopyAsync(new() { Nodes = [tree["a"]![1]!, tree, tree] });

        Assert.Same(copy.Nodes[1], copy.Nodes[2]);
        Assert.Same(copy.Nodes[1]["a"]![1], copy.Nodes[0]);
    }

    [SimulatedFact]
    public async Task Arrays_stay_shared_where_references_are_preserved()
    {
        var ring = new Ring { Names = ["a"] };
        ring.Next = new() { Names = ring.Names, Next = ring };
        var snapshots = new StateSnapshots<Ring>(new JsonFormat<Ring>(RingJson.Default), new());
        var pipe = new Pipe();
        await snapshots.Capture(ring, 0, new(true, 0, false)).WriteAsync(pipe.Writer, default);

        Ring copy = (await snapshots.ReadAsync(pipe.Reader, [], default)).State;
        Assert.Same(copy.Names, copy.Next!.Names);
    }

    [SimulatedFact]
    public async Task A_null_field_behind_a_getter_stays_null()
    {
        State copy = await CopyAsync(new() { Seats = [default, new() { Owner = "" }] });
        Assert.Equal([true, false], copy.Seats.Select(seat => seat.IsFree()));
    }

    [SimulatedFact]
    public async Task What_a_migration_changes_is_not_overwritten()
    {
        byte[] bytes = await WriteAsync(new() { Map = new() { ["a"] = _page, ["b"] = _page }, Seats = [default] });
        State copy = await ReadAsync(bytes, json =>
        {
            (json!["Map"]!["b"], json["Seats"]![0]!["Owner"]) = ("BwcH", "ann");
            return json;
        });

        Assert.Equal((1, 7, "ann"), (copy.Map["a"][0], copy.Map["b"][0], copy.Seats[0].Owner));
    }

    [SimulatedFact]
    public async Task Links_have_one_order_and_follow_the_bytes_that_older_releases_read()
    {
        Task<byte[]> SortedAsync(string keys, Func<char, byte[]> value) =>
            WriteAsync(new() { Map = keys.ToDictionary(key => $"{key}", value) }, new(true, 0, true));
        byte[] linked = await SortedAsync("abc", _ => _page), plain = await SortedAsync("abc", _ => [.. _page]);

        Assert.Equal(linked, await SortedAsync("cba", _ => _page));
        Assert.Equal(plain, linked[..plain.Length]);
    }

    private static StateSnapshots<State> Snapshots() => new(new JsonFormat<State>(LinkJson.Default), new());

    private static async Task<State> CopyAsync(State state) => await ReadAsync(await WriteAsync(state));

    private static async Task<byte[]> WriteAsync(State state, ApplyRules? rules = null)
    {
        using var bytes = new MemoryStream();
        await Snapshots().Capture(state, 0, rules ?? new(true, 0, false)).WriteAsync(PipeWriter.Create(bytes), default);
        return bytes.ToArray();
    }

    private static async Task<State> ReadAsync(byte[] bytes, params Func<JsonNode?, JsonNode?>[] migrations) =>
        (await Snapshots().ReadAsync(PipeReader.Create(sequence: new(bytes)), migrations, default)).State;

    internal record struct Seat
    {
        private string? _owner;

        public string Owner { readonly get => _owner ?? ""; set => _owner = value; }

        internal readonly bool IsFree() => _owner is null;
    }

    internal sealed record Mail(int To, byte[] Body);

    internal sealed class State
    {
        public Dictionary<string, byte[]> Map { get; set; } = [];

        [JsonPropertyName("Unchanging")]
        public ImmutableDictionary<int, ImmutableArray<byte[]>> Frozen { get; set; } = [];

        public Queue<Mail> Queue { get; set; } = [];

        public HashSet<Mail> Set { get; set; } = [];

        public ReadOnlyMemory<byte> View { get; set; }

        public List<Memory<byte>> Slices { get; set; } = [];

        public List<Memory<decimal>> Prices { get; set; } = [];

        public Memory<byte[]> Pages { get; set; }

        public ReadOnlyMemory<List<int>> Rows { get; set; }

        public List<JsonNode> Nodes { get; set; } = [];

        public List<Seat> Seats { get; set; } = [];
    }

    internal sealed class Ring
    {
        public string[] Names { get; set; } = [];

        public Ring? Next { get; set; }
    }

    [JsonSerializable(typeof(State))]
    internal sealed partial class LinkJson : JsonSerializerContext;

    [JsonSourceGenerationOptions(ReferenceHandler = JsonKnownReferenceHandler.Preserve)]
    [JsonSerializable(typeof(Ring))]
    internal sealed partial class RingJson : JsonSerializerContext;
}
