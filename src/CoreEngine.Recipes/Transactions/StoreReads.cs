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
    /// <summary>The group's clock when it answered.</summary>
    internal ulong Clock { get; init; }

    internal byte[]? FirstValue => Items.Count == 0 ? null : Items[0].Value;

    internal KeyValuePair<StoreKey, byte[]>[] ToPairs()
    {
        var pairs = new KeyValuePair<StoreKey, byte[]>[Items.Count];
        for (int i = 0; i < pairs.Length; i++)
        {
            (StoreKey key, byte[]? value) = Items[i];
            pairs[i] = new(key, value!);
        }

        return pairs;
    }
}

/// <summary>Reads at a timestamp, past other transactions' intents and groups whose clock is behind.</summary>
internal static class StoreReads
{
    private const int IntentWaitsMax = 2;

    /// <summary>Reads the first page of a range that is not empty, or only some sorted keys of it, the first of
    /// which is its start.</summary>
    /// <param name="first">The first attempt of a plain get, which may also read a frozen key.</param>
    /// <exception cref="StoreException">The read was refused.</exception>
    internal static async ValueTask<ReadPage> ReadAsync(
        this StoreClient client,
        StoreCall call,
        KeyRange range,
        ulong timestamp,
        int limit,
        StoreKey[]? keys = null,
        GroupReply? first = null)
    {
        Refusals.ThrowIf(IfTooLarge(range));
        bool isPlainGet = first.HasValue;
        LockOwner? awaited = null;
        for (int intents = 0; ; first = null)
        {
            (uint group, KeyRange part) = call.Router.FirstPart(range);
            (GroupOutcome outcome, StoreReply? reply) = first is { } attempt
                ? (attempt.Outcome, call.Receive(attempt))
                : await call.SendAsync(group, RequestOf(part, timestamp, limit, keys)).ConfigureAwait(false);
            if (isPlainGet && outcome == GroupOutcome.WrongOwner)
            {
                reply = await ReadFrozenAsync(client, call, group, range.Start).ConfigureAwait(false);
            }

            if (reply is { Status: StoreStatus.Ok })
            {
                client.Clock.Observe(reply.ValidFrom);
                await client.RevealAsync(reply.ValidFrom, call.Cancellation).ConfigureAwait(false);
                return PageOf(reply, part, keys);
            }

            if (reply?.Locks is [var held] && timestamp == HybridTime.Latest)
            {
                if (!range.IsSingleKey && await ReadPastIntentsAsync(client, call, part, reply.Clock, limit, keys)
                    .ConfigureAwait(false) is { } page)
                {
                    return page;
                }

                // A key has one intent at a time, so a later one is from a transaction that overlaps this read.
                // Reading just before it is still linearizable, and a hot key cannot starve the reader.
                // A wait can end with the same intent still there, which must not count again.
                intents += held.Owner == awaited ? 0 : 1;
                awaited = held.Owner;
                if (range.IsSingleKey && intents > IntentWaitsMax)
                {
                    timestamp = held.Timestamp - 1;
                    continue;
                }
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
            if (reply is { Status: StoreStatus.Ok, Locks: [] })
            {
                target = ulong.Min(target, reply.Timestamp);
                continue;
            }

            if (reply?.Status == StoreStatus.TooLarge && part.Checks.Count > 1)
            {
                parts.AddRange(part.Checks.Chunk((part.Checks.Count + 1) / 2)
                    .SelectMany(half => Participant.Divide(call.Router, half, [])));
                continue;
            }

            // An intent may never commit, so its decision must say whether it ends the interval.
            reply = reply?.Locks is [var intent] ? StoreReply.Of(intent) : reply;
            await OvercomeAsync(client, call, part.Group, target, reply).ConfigureAwait(false);
            parts.AddRange(Participant.Divide(call.Router, part.Checks, []));
        }

        return target;
    }

    private static async ValueTask<StoreReply?> ReadFrozenAsync(
        StoreClient client, StoreCall call, uint group, StoreKey key)
    {
        StoreReply? reply = await FrozenReads.TryAsync(call, group, key).ConfigureAwait(false);
        client.Clock.ObserveGroup(reply?.Clock ?? 0);
        return reply;
    }

    private static StoreRequest RequestOf(KeyRange part, ulong timestamp, int limit, StoreKey[]? keys) =>
        new(StoreOperation.Read)
        {
            Range = keys is null ? part : KeyRange.Of(part.Start),
            Timestamp = timestamp,
            Limit = limit,
            Checks = keys?.Where(part.Contains).Select(static key => new RangeCheck(KeyRange.Of(key), 0)).ToArray()
                ?? [],
        };

    private static ReadPage PageOf(StoreReply reply, KeyRange part, StoreKey[]? keys)
    {
        StoreKey? end = keys is null ? reply.Next ?? part.End : (reply.Next ?? part.Start).Successor();
        return new(part with { End = end }, reply.Items, reply.ValidFrom, reply.Timestamp) { Clock = reply.Clock };
    }

    /// <summary>Reads linearizably at fixed timestamps, so that new intents cannot starve the reader.</summary>
    /// <remarks>An acknowledged commit can have an intent below the group's clock and a timestamp above it. The first
    /// read resolves all such intents, which moves the clock past their commits. The second reads at that clock.
    /// </remarks>
    /// <returns>Null if the versions were collected meanwhile.</returns>
    private static async ValueTask<ReadPage?> ReadPastIntentsAsync(
        StoreClient client, StoreCall call, KeyRange range, ulong clock, int limit, StoreKey[]? keys)
    {
        try
        {
            ReadPage first = await client.ReadAsync(call, range, clock, limit, keys).ConfigureAwait(false);
            return await client.ReadAsync(call, first.Range, first.Clock, limit, keys).ConfigureAwait(false);
        }
        catch (StoreException error) when (error.Refusal.Code == StoreRefusalCode.SnapshotTooOld)
        {
            return null;
        }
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
