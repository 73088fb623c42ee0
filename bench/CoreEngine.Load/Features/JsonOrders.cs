using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Load.Features;

/// <summary>One JSON workload twice: on the typed layer with all its checks, and on the span API with none.</summary>
/// <remarks>A command has about 256 bytes and adds to one of 1,000 totals.</remarks>
internal static partial class JsonOrders
{
    private const int Items = 1000;

    private static readonly string Note = new('n', 200);

    internal static async Task<long> CallAsync(IGroup<Checked> group, CancellationToken stop)
    {
        long count = 0;
        for (; !stop.IsCancellationRequested; count++)
        {
            CommandResult<long> result = await group.ProposeAsync(Next(), CancellationToken.None);
            _ = result is { Status: CommandStatus.Applied, Reply: > 0 } ? 0 : throw new IOException($"{result}");
        }

        return count;
    }

    internal static async Task<long> CallAsync(Group group, CancellationToken stop)
    {
        var command = new ArrayBufferWriter<byte>();
        await using var writer = new Utf8JsonWriter(command);
        byte[] reply = new byte[20];
        long count = 0;
        for (; !stop.IsCancellationRequested; count++)
        {
            command.ResetWrittenCount();
            writer.Reset();
            JsonSerializer.Serialize(writer, Next(), OrderJson.Default.Order);
            Receipt receipt = await group.ProposeAsync(command.WrittenSpan, reply, CancellationToken.None);
            long total = JsonSerializer.Deserialize(reply.AsSpan(0, receipt.ReplyLength), OrderJson.Default.Int64);
            _ = total > 0 ? 0 : throw new IOException($"{receipt}");
        }

        return count;
    }

    private static Order Next() => new($"item-{Random.Shared.Next(Items)}", 1, Note);

    private static long Add(Dictionary<string, long> totals, Order order) =>
        totals[order.Item] = totals.GetValueOrDefault(order.Item) + order.Amount;

    internal sealed record Order(string Item, int Amount, string Note);

    internal sealed class Checked() : StateMachine<Dictionary<string, long>, Order, long>([], OrderJson.Default)
    {
        protected override long Apply(Order command, CommandContext context) => Add(State, command);
    }

    internal sealed class Unchecked : IStateMachine
    {
        private readonly ArrayBufferWriter<byte> _reply = new();
        private Dictionary<string, long> _totals = [];

        public bool InlineSafe => false;

        public ulong StateDigest => 0;

        public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
        {
            using var writer = new Utf8JsonWriter(_reply);
            foreach (CommittedEntry entry in batch)
            {
                // The cluster's first command, which finds the leader, is zeros.
                long total = entry.Command[0] == 0
                    ? 0
                    : Add(_totals, JsonSerializer.Deserialize(entry.Command, OrderJson.Default.Order)!);
                if (replies.IsWanted)
                {
                    _reply.ResetWrittenCount();
                    writer.Reset();
                    JsonSerializer.Serialize(writer, total, OrderJson.Default.Int64);
                    replies.Reply(entry, _reply.WrittenSpan);
                }
            }
        }

        public ISnapshot Capture() =>
            new Snapshot(JsonSerializer.SerializeToUtf8Bytes(_totals, OrderJson.Default.DictionaryStringInt64));

        public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken) =>
            _totals = (await JsonSerializer.DeserializeAsync(
                reader, OrderJson.Default.DictionaryStringInt64, cancellationToken))!;
    }

    private sealed class Snapshot(byte[] bytes) : ISnapshot
    {
        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) =>
            await writer.WriteAsync(bytes, cancellationToken);
    }

    [JsonSerializable(typeof(Order))]
    [JsonSerializable(typeof(Dictionary<string, long>))]
    private sealed partial class OrderJson : JsonSerializerContext;
}
