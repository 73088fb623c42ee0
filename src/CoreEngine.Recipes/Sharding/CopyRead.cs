using System;
using System.Buffers;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model.Guarantees;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Both ends of <see cref="CallKind.ReadCopy"/>.</summary>
internal static class CopyRead
{
    /// <summary>The longest bound that <see cref="Read.Stale(TimeSpan)"/> accepts.</summary>
    private const ulong BoundTicksMax = 366 * TimeSpan.TicksPerDay;

    /// <param name="maxAge">Null accepts any age.</param>
    /// <param name="position">The timestamp that the copy must include.</param>
    internal static GroupCall Request(uint group, StoreKey key, TimeSpan? maxAge, ulong position)
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.WriteKey(key);
        writer.WriteVarint((ulong)(maxAge?.Ticks ?? 0));
        writer.WriteVarint(position);
        return new GroupCall(CallKind.ReadCopy, group, writer.WrittenMemory);
    }

    /// <summary>A copy that is behind is read linearizably, which saves the caller a second request.</summary>
    internal static async ValueTask<GroupReply> ServeAsync(IReplicaPort port, GroupCall call, CancellationToken token)
    {
        var reader = new WireReader(call.Request.Span);
        StoreKey key = reader.ReadKey();
        var maxAge = new TimeSpan((long)reader.ReadVarint(BoundTicksMax));
        ulong position = reader.ReadVarint();
        if (!reader.IsComplete)
        {
            return new GroupReply(GroupOutcome.Refused);
        }

        Read level = maxAge == TimeSpan.Zero ? Read.Local : Read.Stale(maxAge);
        QueryResult<KeyState?> read = await port.ReadHostedAsync(call.Group, key, level, token).ConfigureAwait(false);
        if (!read.IsGranted || read.Value?.Includes(position) != true)
        {
            read = await port.ReadHostedAsync(call.Group, key, Read.Linearizable, token).ConfigureAwait(false);
        }

        return read.IsGranted && read.Value is { } state
            ? new GroupReply(GroupOutcome.Applied, Encode(state, read.Point))
            : new GroupReply(read.Point.IsGranted ? GroupOutcome.WrongOwner : GroupOutcome.Refused);
    }

    /// <summary>The value is null unless the reply holds a valid state.</summary>
    internal static QueryResult<KeyState?> Decode(in GroupReply reply, TimeSpan? maxAge)
    {
        var reader = new WireReader(reply.Payload.Span);
        var state = new KeyState(
            Value: reader.ReadValue(),
            ValidFrom: reader.ReadTimestamp(),
            Clock: reader.ReadTimestamp(),
            IntentAt: ReadOptional(ref reader, HybridTime.Max));
        bool isFresh = reader.ReadBool();
        ulong? ticks = ReadOptional(ref reader, long.MaxValue / 100);
        reader.Require(maxAge is null || ticks is not null);
        var point = new ReadResult
        {
            Age = ticks is null ? null : new TimeSpan((long)ticks),
            Guarantee = isFresh ? Guarantee.KeyRead
                : maxAge is { } bound && ticks is { } age
                    ? Guarantee.StaleRead(Recency.AnyVersions, 100 * ulong.Min(age, (ulong)bound.Ticks))
                : Guarantee.LocalRead,
        };
        return reply.Outcome == GroupOutcome.Applied && reader.IsComplete ? new(point, state) : default;
    }

    private static ReadOnlyMemory<byte> Encode(KeyState state, in ReadResult point)
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.WriteValue(state.Value);
        writer.WriteVarint(state.ValidFrom);
        writer.WriteVarint(state.Clock);
        WriteOptional(writer, state.IntentAt);
        writer.WriteBool(point.Guarantee.Recency.Kind == RecencyKind.Fresh);
        WriteOptional(writer, (ulong?)point.Age?.Ticks);
        return writer.WrittenMemory;
    }

    private static void WriteOptional(ArrayBufferWriter<byte> writer, ulong? value) =>
        writer.WriteVarint((value + 1) ?? 0);

    private static ulong? ReadOptional(ref WireReader reader, ulong max) =>
        reader.ReadVarint(max + 1) is > 0 and var value ? value - 1 : null;
}
