// The replicated classes that take over from the JSON contexts in tests/released-data/json-contexts.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Generated;
using CoreEngine.Recipes.Outbox;
using static CoreEngine.ReleasedData.Tests.Samples.FormatGroup;
using static CoreEngine.ReleasedData.Tests.Samples.SampleCluster;

namespace CoreEngine.ReleasedData.Tests.Samples;

internal static class FormatBases
{
    internal static ISerializer<long> Counts => Serializers.For<long>();

    internal static ISerializer<Customer> Customers => Customer.Serializer;

    internal static ISerializer<Price> Prices => Price.Serializer;

    internal static async Task<FormatGroup[]> OpenAsync(Replica replica)
    {
        IGroup<Payments> payments = await replica.OpenAsync("converted", new Payments(), new() { Group = 1 });
        IGroup<Letters> letters = await replica.OpenAsync("wrapped", new Letters(), new() { Group = 2 });
        IGroup<Blobs> blobs = await replica.OpenAsync("linked", new Blobs(), new() { Group = 3 });
        IGroup<Shelf> shelf = await replica.OpenAsync("preserved", new Shelf(), new() { Group = 4 });
        IGroup<Evens> evens = await replica.OpenAsync("undone", new Evens(), new() { Group = 5 });
        return
        [
            new(payments.Group,
                async (number, key) => Text(
                    await (number % 3 == 1
                        ? payments.RefundAsync($"p{number - 1}", key)
                        : payments.PayAsync($"p{number}", new(number, "EUR"), key)),
                    static it => it),
                () => QueryAsync(payments, static it => string.Join(' ', it.Paid.OrderBy(static each => each.Key)))),
            new(letters.Group,
                async (number, key) => Text(await letters.PostAsync($"l{number}", key), static it => it),
                () => QueryAsync(letters, static it => string.Join(' ', it.Names))),
            new(blobs.Group,
                async (number, key) => Text(await blobs.AddAsync($"b{number}", key), static it => it),
                () => QueryAsync(
                    blobs, static it => string.Join(' ', it.All.Append(it.Last).Select(Convert.ToHexString)))),
            new(shelf.Group,
                async (number, key) => Text(
                    await shelf.PutAsync(new() { Name = $"s{number}" }, new() { Name = $"s{number}" }, key),
                    static it => string.Join(' ', it)),
                () => QueryAsync(shelf, static it => string.Join(' ', it.Labels))),
            new(evens.Group,
                async (number, key) => Text(await evens.AddAsync(number, key), static it => it),
                () => QueryAsync(evens, static it => $"{it.Sum}")),
        ];
    }

    /// <summary>Replaces what the context's converter wrote, wherever it is.</summary>
    internal static JsonNode ExpandMoney(JsonNode node) => node switch
    {
        JsonObject members =>
            new JsonObject(members.Select(static it => KeyValuePair.Create(it.Key, (JsonNode?)ExpandMoney(it.Value!)))),
        _ when node.ToString().EndsWith(" EUR", StringComparison.Ordinal) =>
            new JsonObject { ["Cents"] = Money.Parse(node.ToString()).Cents, ["Currency"] = "EUR" },
        _ => node.DeepClone(),
    };

    internal static byte[] BytesOf(JsonNode node) => Encoding.UTF8.GetBytes(node.ToJsonString());
}

[Replicated(KeepsJsonFormat = true)]
internal sealed partial record Customer;

[Replicated(ReadsWith = nameof(FromStored))]
internal sealed partial record Price
{
    private static ReadOnlySpan<byte> FromStored(ReadOnlySpan<byte> stored, Type _) =>
        FormatBases.BytesOf(FormatBases.ExpandMoney(JsonNode.Parse(stored)!));
}

[Replicated(
    Deterministic = true,
    KeepsJsonFormat = true,
    ReadsWith = nameof(FromStored),
    WritesCommandsWith = nameof(ToStored))]
internal sealed partial class Payments
{
    [StoredAs("")]
    internal Dictionary<string, Money> Paid { get; } = [];

    [Command]
    public Money Pay(string payee, Money price) => Paid[payee] = price with { Cents = 100 + price.Cents };

    [Command]
    public Money Refund(string payee) => Paid[payee] = new(-Paid[payee].Cents, "EUR");

    private static ReadOnlySpan<byte> FromStored(ReadOnlySpan<byte> stored, Type type)
    {
        JsonNode json = FormatBases.ExpandMoney(JsonNode.Parse(stored)!);
        if (type == typeof(Invocation) && json["kind"] is { } kind)
        {
            json.AsObject().SetAt(0, "$type", (int)kind == 1 ? nameof(Pay) : nameof(Refund));
        }

        return FormatBases.BytesOf(json);
    }

    private static ReadOnlySpan<byte> ToStored(ReadOnlySpan<byte> json)
    {
        JsonObject command = JsonNode.Parse(json)!.AsObject();
        command.SetAt(0, "kind", (string?)command["$type"] == nameof(Pay) ? 1 : 2);
        if (command["Price"] is { } price)
        {
            command["Price"] = $"{price["Cents"]} {price["Currency"]}";
        }

        return FormatBases.BytesOf(command);
    }
}

[Replicated(
    Deterministic = true,
    KeepsJsonFormat = true,
    ReadsWith = nameof(FromStored),
    WritesCommandsWith = nameof(ToStored))]
internal sealed partial class Letters : ReplicatedOutbox
{
    [StoredAs("")]
    internal List<string> Names { get; } = [];

    [Command, StoredAs("")]
    public long Post(string name)
    {
        Emit("post", $"letter {name}");
        Names.Add(name);
        return Names.Count;
    }

    private static ReadOnlySpan<byte> FromStored(ReadOnlySpan<byte> stored, Type _) =>
        stored is [(byte)'~', .. var text] ? Convert.FromBase64String(Encoding.UTF8.GetString(text)) : stored;

    private static ReadOnlySpan<byte> ToStored(ReadOnlySpan<byte> json) =>
        Encoding.UTF8.GetBytes($"~{Convert.ToBase64String(json)}");
}

[Replicated(Deterministic = true, KeepsJsonFormat = true, RestoresCopies = true)]
internal sealed partial class Blobs
{
    internal List<byte[]> All { get; } = [];

    internal byte[] Last { get; private set; } = [];

    [Command, StoredAs("")]
    public long Add(string name)
    {
        All.Add(Encoding.UTF8.GetBytes(name));
        Last = Encoding.UTF8.GetBytes(name);
        return All.Count;
    }
}

[Replicated(
    Deterministic = true,
    KeepsJsonFormat = true,
    ReadsWith = nameof(FromStored),
    WritesCommandsWith = nameof(ToStored))]
internal sealed partial class Shelf
{
    [StoredAs("")]
    internal List<Label> Labels { get; } = [];

    [Command, StoredAs("")]
    public List<Label> Put(Label left, Label right)
    {
        Labels.AddRange(left, right);
        return [Labels[0], Labels[1], right];
    }

    private static ReadOnlySpan<byte> FromStored(ReadOnlySpan<byte> stored, Type _) =>
        stored.StartsWith("{\"$id\""u8) ? Serializers.CopyReferences(stored) : stored;

    /// <summary>The sample passes one label twice.</summary>
    private static ReadOnlySpan<byte> ToStored(ReadOnlySpan<byte> json) => Encoding.UTF8.GetBytes(
        """{"$id":"1","Left":{"$id":"2","Name":"""
        + JsonNode.Parse(json)!["Left"]!["Name"]!.ToJsonString() + """},"Right":{"$ref":"2"}}""");
}

[Replicated(Deterministic = true, KeepsJsonFormat = true, UndoesAssignments = true)]
internal sealed partial class Evens : ReplicatedOutbox
{
    [StoredAs("")]
    internal long Sum { get; private set; }

    [Command, StoredAs("")]
    public long Add([StoredAs("")] long amount)
    {
        Sum += amount;
        return amount % 2 == 0 ? Sum : throw new CommandRejectedException("odd");
    }
}
