using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>The result of one read at one group.</summary>
/// <param name="Range">The keys that were examined.</param>
/// <param name="Items">Those of them that have a value.</param>
/// <param name="ValidFrom">The lowest timestamp at which the read is known to have this result.</param>
/// <param name="ValidTo">The highest such timestamp.</param>
internal readonly record struct ReadPage(KeyRange Range, IReadOnlyList<KeyWrite> Items, ulong ValidFrom, ulong ValidTo)
{
    internal byte[]? FirstValue => Items.Count == 0 ? null : Items[0].Value;

    internal IEnumerable<KeyValuePair<StoreKey, byte[]>> Pairs =>
        Items.Select(static item => KeyValuePair.Create(item.Key, item.Value!));
}

/// <summary>Reads at a timestamp, past other transactions' intents and groups whose clock is behind.</summary>
internal static class StoreReads
{
    private const int IntentWaitsMax = 2;

    /// <summary>Reads the first page of a range that is not empty.</summary>
    /// <exception cref="StoreException">The read was refused.</exception>
    internal static async ValueTask<ReadPage> ReadAsync(
        this StoreClient client, StoreCall call, KeyRange range, ulong timestamp, int limit)
    {
        Refusals.ThrowIf(IfTooLarge(range));
        for (int intents = 0; ;)
        {
            (uint group, KeyRange part) = call.Router.FirstPart(range);
            var read = new StoreRequest(StoreOperation.Read) { Range = part, Timestamp = timestamp, Limit = limit };
            (_, StoreReply? reply) = await call.SendAsync(group, read).ConfigureAwait(false);
            if (reply is { Status: StoreStatus.Ok })
            {
                client.Clock.Observe(reply.ValidFrom);
                return new(part with { End = reply.Next ?? part.End }, reply.Items, reply.ValidFrom, reply.Timestamp);
            }

            // A key has one intent at a time, so a later one is from a transaction that overlaps this read. Reading
            // just before it is still linearizable, and a hot key cannot starve the reader.
            if (reply?.Locks is [var held] && range.IsSingleKey && timestamp == HybridTime.Latest
                && ++intents > IntentWaitsMax)
            {
                timestamp = held.Timestamp - 1;
                continue;
            }

            await OvercomeAsync(client, call, group, timestamp, reply).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the highest timestamp, up to a target, at which earlier reads still have their results.
    /// </summary>
    /// <exception cref="StoreException">A group refused.</exception>
    internal static async ValueTask<ulong> ValidateAsync(
        this StoreClient client, StoreCall call, IEnumerable<RangeCheck> reads, ulong target)
    {
        List<Participant> parts = Participant.Divide(call.Router, reads, []);
        while (parts.Count > 0)
        {
            Participant part = parts[^1];
            parts.RemoveAt(parts.Count - 1);
            var validate = new StoreRequest(StoreOperation.Validate) { Checks = part.Checks, Timestamp = target };
            (_, StoreReply? reply) = await call.SendAsync(part.Group, validate).ConfigureAwait(false);
            if (reply is { Status: StoreStatus.Ok })
            {
                target = ulong.Min(target, reply.Timestamp);
                continue;
            }

            await OvercomeAsync(client, call, part.Group, target, reply).ConfigureAwait(false);
            parts.AddRange(Participant.Divide(call.Router, part.Checks, []));
        }

        return target;
    }

    private static StoreRefusal? IfTooLarge(KeyRange range) => range.IsSingleKey
        ? Refusals.IfTooLarge(range.Start)
        : Refusals.IfOver(
            int.Max(range.Start.Length, range.End?.Length ?? 0),
            StoreLimits.KeyBytesMax + 1,
            "bytes in a bound of the range",
            "Use a shorter bound.");

    /// <summary>Removes what stopped a query, or throws if that is impossible.</summary>
    private static async ValueTask OvercomeAsync(
        StoreClient client, StoreCall call, uint group, ulong timestamp, StoreReply? reply)
    {
        if (reply is { Status: StoreStatus.Behind })
        {
            // Only a log entry can promise that the group will commit nothing more at this timestamp.
            var advance = new StoreRequest(StoreOperation.Advance) { Timestamp = timestamp };
            (_, reply) = await call.SendAsync(group, advance).ConfigureAwait(false);
        }

        bool repeats = reply switch
        {
            null => await call.BackOffAsync().ConfigureAwait(false),
            { Status: StoreStatus.Locked, Locks: [var held] } =>
                await client.Resolver.ClearAsync(call, held).ConfigureAwait(false),
            _ => reply.Status == StoreStatus.Ok,
        };
        if (!repeats)
        {
            throw new StoreException(call.RefusalOf(reply));
        }
    }
}
