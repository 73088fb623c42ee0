using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Load.Features;

/// <summary>A typed JSON workload. A command has about 256 bytes and adds to one of 1,000 totals.</summary>
internal sealed partial class JsonOrders : StateMachine<Dictionary<string, long>, JsonOrders.Order, long>
{
    private const int Items = 1000;

    private static readonly string Note = new('n', 200);

    /// <summary>With the default serializer and all its checks.</summary>
    internal JsonOrders()
        : base([], OrderJson.Default)
    {
    }

    private JsonOrders(OrderJson json)
        : base([], Plain(json.DictionaryStringInt64), Plain(json.Order), Plain(json.Int64))
    {
    }

    /// <summary>With bare System.Text.Json. Below feature level 5 the engine then checks nothing either.</summary>
    internal static JsonOrders Unchecked() => new(OrderJson.Default);

    internal static async Task<long> CallAsync(Group group, CancellationToken stop)
    {
        IGroup<JsonOrders> orders = group.As<JsonOrders>();
        long count = 0;
        for (; !stop.IsCancellationRequested; count++)
        {
            var order = new Order($"item-{count % Items}", 1, Note);
            CommandResult<long> result = await orders.ProposeAsync(order, CancellationToken.None);
            _ = result is { Status: CommandStatus.Applied, Reply: > 0 } ? 0 : throw new IOException($"{result}");
        }

        return count;
    }

    protected override long Apply(Order command, CommandContext context) =>
        State[command.Item] = State.GetValueOrDefault(command.Item) + command.Amount;

    private static PlainJson<T> Plain<T>(JsonTypeInfo<T> type) => new(type);

    internal sealed record Order(string Item, int Amount, string Note);

    private sealed class PlainJson<T>(JsonTypeInfo<T> type) : ISerializer<T>
    {
        public void Serialize(T value, IBufferWriter<byte> writer)
        {
            using var json = new Utf8JsonWriter(writer);
            JsonSerializer.Serialize(json, value, type);
        }

        public T Deserialize(ReadOnlySpan<byte> bytes) => JsonSerializer.Deserialize(bytes, type)!;
    }

    [JsonSerializable(typeof(Order))]
    [JsonSerializable(typeof(Dictionary<string, long>))]
    private sealed partial class OrderJson : JsonSerializerContext;
}
