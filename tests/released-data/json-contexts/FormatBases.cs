using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using static CoreEngine.ReleasedData.Tests.Samples.FormatGroup;
using static CoreEngine.ReleasedData.Tests.Samples.SampleCluster;

namespace CoreEngine.ReleasedData.Tests.Samples;

internal static class FormatBases
{
    internal static ISerializer<long> Counts => Serializers.Json<long>(FormatJson.Default);

    internal static ISerializer<Customer> Customers => Serializers.Json<Customer>(FormatJson.Default);

    internal static ISerializer<Price> Prices => Serializers.Json<Price>(FormatJson.Default);

    internal static ISerializer<T> Wrapped<T>() =>
        Serializers.Wrap(Serializers.Json<T>(FormatJson.Default), static inner => new Base64<T>(inner));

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
                async (number, key) =>
                {
                    Payment payment =
                        number % 3 == 1 ? new Refund($"p{number - 1}") : new Pay($"p{number}", new(number, "EUR"));
                    return Text(await payments.ProposeAsync(payment, key), static it => it);
                },
                () => QueryAsync(payments, static it => string.Join(' ', it.State.OrderBy(static each => each.Key)))),
            new(letters.Group,
                async (number, key) => Text(await letters.ProposeAsync(Named($"l{number}"), key), static it => it),
                () => QueryAsync(letters, static it => string.Join(' ', it.State))),
            new(blobs.Group,
                async (number, key) => Text(await blobs.ProposeAsync(Named($"b{number}"), key), static it => it),
                () => QueryAsync(blobs, static it =>
                    string.Join(' ', it.State.All.Append(it.State.Last).Select(Convert.ToHexString)))),
            new(shelf.Group,
                async (number, key) =>
                {
                    var label = Named($"s{number}");
                    var pair = new Pair { Left = label, Right = label };
                    return Text(await shelf.ProposeAsync(pair, key), static it => string.Join(' ', it));
                },
                () => QueryAsync(shelf, static it => string.Join(' ', it.State))),
            new(evens.Group,
                async (number, key) => Text(await evens.ProposeAsync((long)number, key), static it => it),
                () => QueryAsync(evens, static it => $"{it.State}")),
        ];
    }

    private static Label Named(string name) => new() { Name = name };
}

internal sealed class MoneyConverter : JsonConverter<Money>
{
    public override Money Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        Money.Parse(reader.GetString()!);

    public override void Write(Utf8JsonWriter writer, Money value, JsonSerializerOptions options) =>
        writer.WriteStringValue(value.ToString());
}

[JsonPolymorphic(TypeDiscriminatorPropertyName = "kind")]
[JsonDerivedType(typeof(Pay), 1)]
[JsonDerivedType(typeof(Refund), 2)]
internal abstract record Payment;

internal sealed record Pay(string Payee, Money Price) : Payment;

internal sealed record Refund(string Payee) : Payment;

internal sealed class Payments() : StateMachine<Dictionary<string, Money>, Payment, Money>([], FormatJson.Default)
{
    protected override Money Apply(Payment command, CommandContext context) => command is Pay pay
        ? State[pay.Payee] = pay.Price with { Cents = 100 + pay.Price.Cents }
        : State[((Refund)command).Payee] = new(-State[((Refund)command).Payee].Cents, "EUR");
}

internal sealed class Base64<T>(ISerializer<T> inner) : ISerializer<T>
{
    public void Serialize(T value, IBufferWriter<byte> writer)
    {
        var json = new ArrayBufferWriter<byte>();
        inner.Serialize(value, json);
        writer.Write(Encoding.UTF8.GetBytes($"~{Convert.ToBase64String(json.WrittenSpan)}"));
    }

    public T Deserialize(ReadOnlySpan<byte> bytes) =>
        inner.Deserialize(Convert.FromBase64String(Encoding.UTF8.GetString(bytes[1..])));
}

internal sealed class Letters() : OutboxStateMachine<List<string>, Label, long>(
    [], FormatBases.Wrapped<List<string>>(), FormatBases.Wrapped<Label>(), FormatBases.Wrapped<long>())
{
    protected override long Apply(Label command, CommandContext context)
    {
        Emit("post", $"letter {command.Name}");
        State.Add(command.Name);
        return State.Count;
    }
}

internal sealed class BlobState
{
    public List<byte[]> All { get; set; } = [];

    public byte[] Last { get; set; } = [];
}

internal sealed class Blobs() : StateMachine<BlobState, Label, long>(new(), FormatJson.Default)
{
    protected override long Apply(Label command, CommandContext context)
    {
        State.All.Add(State.Last = Encoding.UTF8.GetBytes(command.Name));
        return State.All.Count;
    }
}

internal sealed class Pair
{
    public Label Left { get; set; } = new();

    public Label Right { get; set; } = new();
}

internal sealed class Shelf() : StateMachine<List<Label>, Pair, List<Label>>([], PreservingJson.Default)
{
    protected override List<Label> Apply(Pair command, CommandContext context)
    {
        State.AddRange(command.Left, command.Right);
        return [State[0], State[1], command.Right];
    }
}

internal sealed class Evens() : OutboxStateMachine<long, long, long>(0, FormatJson.Default)
{
    protected override long Apply(long command, CommandContext context)
    {
        State += command;
        return command % 2 == 0 ? State : throw new CommandRejectedException("odd");
    }
}

[JsonSourceGenerationOptions(Converters = [typeof(MoneyConverter)])]
[JsonSerializable(typeof(Dictionary<string, Money>))]
[JsonSerializable(typeof(Payment))]
[JsonSerializable(typeof(List<string>))]
[JsonSerializable(typeof(BlobState))]
[JsonSerializable(typeof(Customer))]
[JsonSerializable(typeof(Price))]
[JsonSerializable(typeof(long))]
internal sealed partial class FormatJson : JsonSerializerContext;

[JsonSourceGenerationOptions(ReferenceHandler = JsonKnownReferenceHandler.Preserve)]
[JsonSerializable(typeof(List<Label>))]
[JsonSerializable(typeof(Pair))]
internal sealed partial class PreservingJson : JsonSerializerContext;
