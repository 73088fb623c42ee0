using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Reads one key at a level or from a context: from the nearest copy of the key's group if that is enough,
/// and otherwise linearizably.</summary>
internal sealed class LevelReads(IReplicaPort port, StoreRouter router, StoreClient client, TimeSpan timeout)
{
    /// <summary>How long a Local read waits for a route, which a replica that starts while cut off never gets.
    /// </summary>
    private static readonly TimeSpan RouteWait = TimeSpan.FromSeconds(1);

    internal async ValueTask<QueryResult<byte[]>> GetAsync(
        StoreKey key, Read level, CancellationToken cancellationToken = default)
    {
        Refusals.ThrowIf(Refusals.IfTooLarge(key));
        (QueryResult<byte[]> result, ulong validFrom) =
            await ReadAsync(key, level, default, TimeoutOf(key, level), cancellationToken).ConfigureAwait(false);
        await client.RevealAsync(validFrom, cancellationToken).ConfigureAwait(false);
        return result;
    }

    /// <remarks>The position is only compared. It never reaches a clock or a log.</remarks>
    internal async ValueTask<QueryResult<byte[]>> GetAsync(
        StoreKey key, ConsistencyContext context, Read? level = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(context);
        Refusals.ThrowIf(Refusals.IfTooLarge(key));
        long start = router.Time.GetTimestamp();
        TimeSpan maxWait = level is { } asked ? TimeoutOf(key, asked) : timeout;
        bool hasPosition = context.TryGetStorePosition(router.MapGroup, router.History, out SessionToken position);
        bool hasHistory = position.LeaderEpoch != 0;
        if (hasHistory && router.MapTerm == 0)
        {
            Task map = router.ReadMapAsync(cancellationToken).AsTask();
            await map.WaitAsync(maxWait, router.Time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }

        QueryResult<byte[]> result;
        ulong validFrom = 0;
        if (hasHistory && position.History < router.History)
        {
            result = Refused(new Refusal(RefusalCode.NoHistory));
        }
        else
        {
            // No copy is known to include a dropped position, or one from a history that this replica has not seen.
            bool isUnknown = context.HasDroppedStore || (hasHistory && position.History != router.History);
            TimeSpan left = maxWait - router.Time.GetElapsedTime(start);
            var caller = new Caller(HasContext: true, isUnknown ? ulong.MaxValue : hasPosition ? position.Index : null);
            Read wanted = level ?? (hasPosition ? Read.Local : Read.Linearizable);
            (result, validFrom) = await ReadAsync(key, wanted, caller, left, cancellationToken).ConfigureAwait(false);
        }

        await client.RevealAsync(validFrom, cancellationToken).ConfigureAwait(false);
        Observe(context, validFrom, result.Point.Guarantee);
        return result;
    }

    internal void Observe(ConsistencyContext context, ulong timestamp, in Guarantee given)
    {
        ArgumentNullException.ThrowIfNull(context);

        // A replica that has not read the map knows no history, and a context keeps only the position of the latest.
        ulong term = router.MapTerm;
        if (context.TryGetStorePosition(router.MapGroup, router.History, out SessionToken known)
            && (term == 0 || known.LeaderEpoch == 0))
        {
            (term, timestamp) = (ulong.Max(term, known.LeaderEpoch), ulong.Max(timestamp, known.Index));
        }

        context.ObserveStore(new SessionToken(router.MapGroup, 0, term, timestamp), given);
    }

    /// <summary>Data groups have no leases. A bound in entries could hide the entry that gave the key away, and with it
    /// any number of writes elsewhere; it needs a quorum round anyway. Both are therefore read linearizably.</summary>
    private static Read ForGroup(Read level)
    {
        Read linearizable = level.Timeout is { } within ? Read.Linearizable.Within(within) : Read.Linearizable;
        return level.Level switch
        {
            ReadLevel.AtLeast or ReadLevel.AsOf => throw new ArgumentException(
                $"{level.Level} names an index in one group's log, but a store's keys move between groups. Read with a "
                + $"{nameof(ConsistencyContext)}, or from a snapshot at a timestamp.",
                nameof(level)),
            ReadLevel.Local or ReadLevel.Stale => level,
            _ when level.FallbackAge is { } age =>
                age == TimeSpan.MaxValue ? linearizable.OrLocal() : linearizable.OrStale(age),
            _ => linearizable,
        };
    }

    /// <summary>An intent's transaction may have been acknowledged at any time, so the value beneath it has no known
    /// age. A linearizable read includes every position, and a fallback need not include any.</summary>
    private static bool Satisfies(KeyState state, in ReadResult point, Read level, ulong? position) =>
        (state.IntentAt is null || (level.Level == ReadLevel.Local && !IsFresh(point)))
        && (point.IsDegraded || IsFresh(point) || state.Includes(position ?? 0));

    private static bool IsFresh(in ReadResult point) => point.Guarantee.Recency.Kind == RecencyKind.Fresh;

    private static bool AcceptsRemoteCopy(Read level, Caller caller) =>
        level.Level == ReadLevel.Stale || (level.Level == ReadLevel.Local && caller.HasContext);

    private static QueryResult<byte[]> Refused(Refusal refusal) => new(new ReadResult { Refusal = refusal }, null);

    private static (ReadResult Point, KeyState? Found) Split(in QueryResult<KeyState?> read) =>
        (read.Point, read.IsGranted ? read.Value : null);

    private TimeSpan TimeoutOf(StoreKey key, Read level) => level.Timeout
        ?? (level.Level == ReadLevel.Local && router.Locate(key).Group == 0 && RouteWait < timeout
            ? RouteWait
            : timeout);

    /// <summary>Reads at a level. Unless it falls back, the result also includes the client's position, if it has one.
    /// </summary>
    private async ValueTask<(QueryResult<byte[]> Result, ulong ValidFrom)> ReadAsync(
        StoreKey key, Read level, Caller caller, TimeSpan maxWait, CancellationToken cancellationToken)
    {
        long start = router.Time.GetTimestamp();
        (ReadResult point, KeyState? found) =
            Split(await ReadHostedAsync(key, ForGroup(level), cancellationToken).ConfigureAwait(false));
        if (found is null && point is { IsGranted: true, IsDegraded: false } && AcceptsRemoteCopy(level, caller))
        {
            TimeSpan wait = maxWait - router.Time.GetElapsedTime(start);
            (point, found) =
                Split(await ReadNearestAsync(key, level, caller, wait, cancellationToken).ConfigureAwait(false));
        }

        if (found is { } state && Satisfies(state, point, level, caller.Position))
        {
            bool isSession = caller.Position is not null && level.Level == ReadLevel.Local && !IsFresh(point);
            return Serve(state, isSession ? point with { Guarantee = Guarantee.SessionRead } : point);
        }

        TimeSpan left = maxWait - router.Time.GetElapsedTime(start);
        return await ReadWithoutCopyAsync(key, level, point, left, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>A replica that hosts the group asks no other, because a linearizable read updates its own copy.
    /// </summary>
    private async ValueTask<QueryResult<KeyState?>> ReadNearestAsync(
        StoreKey key, Read level, Caller caller, TimeSpan left, CancellationToken cancellationToken)
    {
        uint group = router.Locate(key).Group;
        if (router.Routes.HostsOf(group)?.Replicas is not { } hosts || hosts.Contains(port.Replica)
            || router.IsClosed || left <= TimeSpan.Zero)
        {
            return default;
        }

        GroupCall call = CopyRead.Request(group, key, level.MaxAge, caller.Position ?? 0);
        Task<GroupReply> sent = router.Nearest.SendAsync(hosts, call);
        await ((Task)sent).WaitAsync(left, router.Time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        return sent.IsCompleted ? CopyRead.Decode(await sent.ConfigureAwait(false), level.MaxAge) : default;
    }

    /// <summary>Reads linearizably or falls back, after the read of a copy was not enough.</summary>
    private async ValueTask<(QueryResult<byte[]> Result, ulong ValidFrom)> ReadWithoutCopyAsync(
        StoreKey key, Read level, ReadResult point, TimeSpan left, CancellationToken cancellationToken)
    {
        Refusal cause = point.IsDegraded ? point.DegradedBy : point.Refusal;
        if (!point.IsDegraded && left > TimeSpan.Zero)
        {
            var latest = await ReadLatestAsync(key, left, cancellationToken).ConfigureAwait(false);
            if (latest.Result.Point.IsGranted)
            {
                return latest;
            }

            cause = cause == default ? latest.Result.Point.Refusal : cause;
        }

        cause = cause == default ? new Refusal(RefusalCode.KeyUnavailable) : cause;
        return await FallBackAsync(key, level, cause, cancellationToken).ConfigureAwait(false);
    }

    private async ValueTask<(QueryResult<byte[]> Result, ulong ValidFrom)> FallBackAsync(
        StoreKey key, Read level, Refusal cause, CancellationToken cancellationToken) =>
        level.FallbackAge is { } maxAge
        && Split(await ReadHostedAsync(key, Read.Local, cancellationToken).ConfigureAwait(false))
            is (var local, { } old)
        && (maxAge == TimeSpan.MaxValue || (old.IntentAt is null && local.Age <= maxAge))
            ? Serve(old, local with { DegradedBy = cause })
            : (Refused(cause), 0);

    private ValueTask<QueryResult<KeyState?>> ReadHostedAsync(
        StoreKey key, Read level, CancellationToken cancellationToken) =>
        port.ReadHostedAsync(router.Locate(key).Group, key, level, cancellationToken);

    /// <summary>The result has no log position, which would mean nothing once the key has moved.</summary>
    private (QueryResult<byte[]> Result, ulong ValidFrom) Serve(KeyState state, in ReadResult point)
    {
        client.Clock.ObserveGroup(state.Clock);
        client.Clock.Observe(state.ValidFrom);
        var served = new ReadResult
        {
            Age = state.IntentAt is null ? point.Age : null,
            Guarantee = StoreGuarantees.OfKey(point.Guarantee),
            DegradedBy = point.DegradedBy,
        };
        return (new(served, state.Value), state.ValidFrom);
    }

    /// <summary>Reads linearizably, and does not wait for the attempt that is in flight at the deadline.</summary>
    private async ValueTask<(QueryResult<byte[]> Result, ulong ValidFrom)> ReadLatestAsync(
        StoreKey key, TimeSpan left, CancellationToken cancellationToken)
    {
        var call = new StoreCall(router, client.Clock, left, cancellationToken);
        Task<ReadPage?> read = TryReadAsync(call, key);
        Task bounded = read.WaitAsync(left, router.Time, CancellationToken.None);
        await bounded.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (read.IsCompleted && await read.ConfigureAwait(false) is { } page)
        {
            var point = new ReadResult { Age = TimeSpan.Zero, Guarantee = Guarantee.KeyRead };
            return (new(point, page.FirstValue), page.ValidFrom);
        }

        Refusal unexplained = new(router.IsClosed ? RefusalCode.Closing : RefusalCode.KeyUnavailable);
        return (Refused(call.Cause == default ? unexplained : call.Cause), 0);
    }

    private async Task<ReadPage?> TryReadAsync(StoreCall call, StoreKey key)
    {
        var read = new StoreRequest(StoreOperation.Read) { Range = KeyRange.Of(key), Timestamp = HybridTime.Latest };
        GroupReply first =
            await router.QueryAsync(router.Locate(key).Group, read.Encode(), call.Cancellation).ConfigureAwait(false);
        try
        {
            return await client.ReadAsync(call, read.Range, read.Timestamp, 1, first: first).ConfigureAwait(false);
        }
        catch (StoreException)
        {
            return null;
        }
    }

    private readonly record struct Caller(bool HasContext, ulong? Position);
}
