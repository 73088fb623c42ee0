using System;
using System.Buffers;
using System.Collections;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Dynamic;
using System.Text.Json;
using System.Text.Json.Serialization;
using CoreEngine.Typed;
using CoreEngine.Typed.Json;
using Xunit;
// Goal: the JSON checks reach the items of every collection. Method: use a memory and an application's own dictionary.

namespace CoreEngine.Tests.Application;

public sealed partial class JsonCollectionTests
{
    private static readonly JsonFormat<Shelf> Format = new(ShelfJson.Default);

    [Fact]
    public void An_item_keeps_its_omitted_zero()
    {
        var paid = new Bill(50, 10) { Left = 0 };
        ISerializer<Shelf>[] serializers = [Format.Strict(CommandReaders.Any), Serializers.Whole(Format)];
        foreach (ISerializer<Shelf> serializer in serializers)
        {
            Assert.Equal(paid, Copy(serializer, new() { Bills = new View<Bill>(new() { ["a"] = paid }) }).Bills!["a"]);
            Assert.Equal(paid, Copy(serializer, new() { Recent = new[] { paid } }).Recent.Span[0]);
        }
    }

    [Fact]
    public void A_subclass_is_neither_stored_nor_proven_as_its_base_type()
    {
        Shelf[] shelves =
        [
            new() { Bills = new View<Bill>(new() { ["a"] = new Taxed(3) }) },
            new() { Recent = new Bill[] { new Taxed(3) } },
        ];

        Assert.All(shelves, shelf =>
        {
            var error = Assert.Throws<ArgumentException>(() => Copy(Serializers.Whole(Format), shelf));
            Assert.Matches("holds a Taxed", error.Message);
            Assert.Matches("holds a Taxed", FindLoss(shelf, JsonUse.State));
            byte[] proven = JsonSerializer.SerializeToUtf8Bytes(shelf, Format.Type);
            Assert.False(ProvenValues.IsReply(proven, shelf, Format));
            Assert.False(ProvenValues.IsCommand(proven, shelf, Format));

            // Earlier releases apply such a command, and cache such a reply.
            Assert.Null(FindLoss(shelf, JsonUse.Command));
            Assert.Null(FindLoss(shelf, JsonUse.Reply));
        });
    }

    [Fact]
    public void A_command_whose_memory_loses_no_data_is_proven()
    {
        var bill = new Bill(2, 1) { Tags = new(StringComparer.OrdinalIgnoreCase) };
        var shelf = new Shelf { Recent = new[] { bill, bill } };
        var sent = new ArrayBufferWriter<byte>();
        Format.Strict(CommandReaders.Any).Serialize(shelf, sent);

        Assert.True(ProvenValues.IsCommand(sent.WrittenSpan, shelf, Format));
    }

    [Theory]
    [InlineData("nothing")]
    [InlineData("a subclass")]
    [InlineData("a nested subclass")]
    [InlineData("a cycle")]
    [InlineData("half a character")]
    public void A_claim_matches_only_if_its_items_lose(string loss)
    {
        var bill = new Bill(2, 1);
        bill.Related = loss == "a cycle" ? new Dictionary<string, Bill> { ["a"] = bill } : null;
        object note = loss switch
        {
            "a subclass" => new Taxed(3),
            "a nested subclass" => new Shelf { Last = new Taxed(3) },
            "half a character" => new Bill(3, 1) { Tags = ["\ud800"] },
            _ => new Bill(3, 1),
        };
        var shelf = new Shelf { Recent = new[] { bill, bill }, Loose = new[] { note, 1, "a", new object() } };
        var format = new JsonFormat<Shelf>(new ShelfJson(new() { ReferenceHandler = ReferenceHandler.IgnoreCycles }));
        byte[] proven = JsonSerializer.SerializeToUtf8Bytes(shelf, format.Type);

        Assert.Equal(loss == "nothing", ProvenValues.IsCommand(proven, shelf, format));
        Assert.Equal(loss == "nothing", ProvenValues.IsReply(proven, shelf, format));
    }

    [Fact]
    public void A_state_may_still_hold_an_expando_object()
    {
        var shelf = new Shelf { Notes = new ExpandoObject() };
        shelf.Notes["a"] = 1;

        Assert.Null(FindLoss(shelf, JsonUse.State));
        Assert.Matches("is declared as object", FindLoss(shelf, JsonUse.Value));
    }

    [Fact]
    public void A_state_that_loses_no_data_keeps_the_snapshot_of_earlier_releases()
    {
        byte[] file = [1];
        var bill = new Bill(2, 1) { Tags = new(StringComparer.OrdinalIgnoreCase) };
        var shelf = new Shelf
        {
            Files = new View<byte[]>(new() { ["a"] = file, ["b"] = file }),
            Bills = new View<Bill>(new() { ["a"] = bill, ["b"] = bill }),
        };

        var state = new StateJson(Format.Type, shelf);

        Assert.Null(FindLoss(shelf, JsonUse.State));
        Assert.Empty(state.Links.Find(shelf));
        Assert.Same(JsonContract.For(Format.Type, JsonUse.State), state.Contract);
    }

    [Fact]
    public void An_item_that_is_also_a_member_is_checked_as_that_member_alone()
    {
        var bill = new Bill(2, 1);
        var shelf = new Shelf { Bills = new View<Bill>(new() { ["a"] = bill }), Last = bill };
        Assert.Null(FindLossWith(ReferenceHandler.IgnoreCycles));

        bill.Tags = new(StringComparer.OrdinalIgnoreCase);
        bill.Related = shelf.Bills;
        Assert.Matches("Last.Tags would come back with another comparer", FindLossWith(ReferenceHandler.Preserve));

        string? FindLossWith(ReferenceHandler handler)
        {
            var json = new ShelfJson(new() { ReferenceHandler = handler });
            return Inspector.FindLoss(shelf, JsonContract.For(json.Shelf, JsonUse.State), []);
        }
    }

    private static string? FindLoss(Shelf shelf, JsonUse use) =>
        Inspector.FindLoss(shelf, JsonContract.For(Format.Type, use), []);

    private static Shelf Copy(ISerializer<Shelf> serializer, Shelf shelf)
    {
        var bytes = new ArrayBufferWriter<byte>();
        serializer.Serialize(shelf, bytes);
        return serializer.Deserialize(bytes.WrittenSpan);
    }

    internal record Bill(int Total, int Paid)
    {
        public int Left { get; set; } = Total - Paid;

        public HashSet<string>? Tags { get; set; }

        public IReadOnlyDictionary<string, Bill>? Related { get; set; }
    }

    internal sealed record Taxed(int Tax) : Bill(1, 0);

    internal sealed class Shelf
    {
        public IReadOnlyDictionary<string, Bill>? Bills { get; set; }

        public IReadOnlyDictionary<string, byte[]>? Files { get; set; }

        public IDictionary<string, object?>? Notes { get; set; }

        public ReadOnlyMemory<Bill> Recent { get; set; }

        public ReadOnlyMemory<object> Loose { get; set; }

        public Bill? Last { get; set; }
    }

    private sealed class View<T>(Dictionary<string, T> items) : IReadOnlyDictionary<string, T>
    {
        public IEnumerable<string> Keys => items.Keys;

        public IEnumerable<T> Values => items.Values;

        public int Count => items.Count;

        public T this[string key] => items[key];

        public bool ContainsKey(string key) => items.ContainsKey(key);

        public bool TryGetValue(string key, [MaybeNullWhen(false)] out T value) => items.TryGetValue(key, out value);

        public IEnumerator<KeyValuePair<string, T>> GetEnumerator() => items.GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
    }

    [JsonSourceGenerationOptions(DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonSerializable(typeof(Shelf))]
    internal sealed partial class ShelfJson : JsonSerializerContext;
}
