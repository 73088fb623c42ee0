// Goal: the types of common packages and of the framework come back equal. Method: copy values through a real build.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Numerics;
using System.Text;
using System.Text.Json;
using System.Threading.Tasks;
using NodaTime;
using Vogen;
using Xunit;

namespace CoreEngine.Analyzers.Tests;

public sealed partial class PackageTypeTests
{
    [Fact]
    public async Task Value_objects_and_dates_survive_as_arguments_keys_and_state()
    {
        Sale sale = new(
            OrderId.From(42), Sku.From("tea"), Instant.FromUnixTimeTicks(123),
            new(5784, 2, 3, CalendarSystem.HebrewCivil), -BigInteger.Pow(10, 40), IPAddress.Parse("fe80::1%3"));
        (Till till, Till restored) = (new(), new());
        till.Sell(Copy(Till.Methods.Sell.Arguments, new(sale)).Sale);
        await Release.RestoreAsync(till, restored);

        Assert.Equal(sale, restored.Find(OrderId.From(42)));
    }

    [Fact]
    public void Value_objects_are_keys_of_tables()
    {
        Stock stock = new();
        stock.Put(Sku.From("tea"), OrderId.From(10));
        stock.Put(Sku.From("tea"), OrderId.From(9));
        stock.Put(Sku.From("rye"), OrderId.From(11));

        Assert.Equal([OrderId.From(11), OrderId.From(9), OrderId.From(10)], stock.Orders());
    }

    [Theory]
    [InlineData("""{"b":1.50, "a":[1e400,-0],"b":"\u00e9\ud800","$type":"x"}""")]
    [InlineData("null")]
    [InlineData("\"\"")]
    [InlineData("[\r\n\t\"größe \\\\ \\n\"]")]
    [InlineData("[1, /* why\a */ 2,]")]
    public void A_JsonElement_keeps_its_text(string text)
    {
        JsonElement given =
            JsonElement.Parse(text, new() { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip });

        Assert.Equal(text, Copy(Till.Methods.Note.Arguments, new(given, null)).Payload.GetRawText());
        Assert.Equal(text, Copy(Serializers.For<JsonElement?>(), given)?.GetRawText());
    }

    [Fact]
    public void A_JsonElement_without_a_value_differs_from_null_and_an_unreadable_one_is_refused()
    {
        ISerializer<JsonElement?> json = Serializers.For<JsonElement?>();
        var document = JsonDocument.Parse("1");
        JsonElement disposed = document.RootElement;
        document.Dispose();
        JsonElement deep = JsonElement.Parse(new string('[', 1001) + new string(']', 1001), new() { MaxDepth = 2000 });

        Assert.Equal(JsonValueKind.Undefined, Copy(json, default(JsonElement))?.ValueKind);
        Assert.Null(Copy(json, null));
        Assert.Equal("\"[\\\"é\\\"]\"", Release.Write(json, JsonElement.Parse("[\"é\"]")));
        Assert.Matches("disposed", Assert.Throws<ArgumentException>(() => Copy(json, disposed)).Message);
        Assert.Matches("levels", Assert.Throws<ArgumentException>(() => Copy(json, deep)).Message);
        _ = Assert.Throws<JsonException>(() => json.Deserialize("\"{\""u8));
        _ = Assert.Throws<JsonException>(() => Serializers.For<IPAddress>().Deserialize("\"1\""u8));
    }

    [Fact]
    public void A_field_that_its_getter_fills_may_be_null_in_an_argument()
    {
        JsonElement none = default;

        Assert.Empty(Copy(Till.Methods.Note.Arguments, new(none, new() { Name = "a" })).Draft!.Tags);
        Assert.Matches("null", Assert.ThrowsAny<Exception>(
            () => Copy(Till.Methods.Note.Arguments, new(none, new()))).Message);
    }

    [Fact]
    public void An_ID_that_older_data_lacks_is_required() => Assert.Matches(
        "Sale.Id is missing",
        Assert.Throws<JsonException>(() => Till.Methods.Sell.Arguments.Deserialize("""{"$type":"Sell","Sale":{}}"""u8))
            .Message);

    private static T Copy<T>(ISerializer<T> serializer, T value) =>
        serializer.Deserialize(Encoding.UTF8.GetBytes(Release.Write(serializer, value)));

    internal sealed record Sale(OrderId Id, Sku Item, Instant At, LocalDate Due, BigInteger Total, IPAddress From);

    internal sealed class Draft
    {
        public List<string> Tags => field ??= [];

        public string Name { get => field; init => field = value.Trim(); } = null!;
    }

    [Replicated]
    internal sealed partial class Stock
    {
        private readonly Table<(Sku Item, OrderId Order), Instant> _sold = new();

        [Command]
        public void Put(Sku item, OrderId order) => _sold[(item, order)] = Instant.MinValue;

        [Query]
        public OrderId[] Orders() => [.. _sold.Keys.Select(static it => it.Order)];
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Till
    {
        private readonly SortedDictionary<OrderId, Sale> _sales = [];
        private readonly Dictionary<Sku, OrderId> _latest = [];

        [Command]
        public void Sell(Sale sale) => (_sales[sale.Id], _latest[sale.Item]) = (sale, sale.Id);

        [Command]
        public int Note(JsonElement payload, Draft? draft) => _sales.Count + (int)payload.ValueKind + draft!.Tags.Count;

        [Query]
        public Sale Find(OrderId id) => _sales[_latest[_sales[id].Item]];
    }
}

[ValueObject<int>]
internal readonly partial struct OrderId;

[ValueObject<string>]
internal sealed partial class Sku;
