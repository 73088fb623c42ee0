using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Releases locks. It does so only as the owner's replicated decision says, so anybody may do it.</summary>
internal sealed class LockResolver(IStoreRouter router, ClientClock clock, TimeSpan timeout)
{
    /// <summary>After this long, an undecided transaction's coordinator is presumed dead. A wrong presumption only
    /// aborts the transaction.</summary>
    internal static readonly TimeSpan LockTimeout = TimeSpan.FromSeconds(2);

    private const int BackgroundCleanupsMax = 4096;
    private const int FinishIntervalMs = 100;

    private int _cleanups;

    /// <summary>The groups' clock after the last sweep. It tells a lock's age when the clock is ahead of real time.
    /// </summary>
    private ulong _swept;

    /// <summary>The cleanups that are running.</summary>
    internal int Cleanups => Volatile.Read(ref _cleanups);

    /// <summary>Waits until a lock's owner is decided, aborting it if need be, and releases the lock.</summary>
    /// <param name="call">The blocked operation.</param>
    /// <param name="held">The lock that blocks it.</param>
    /// <param name="waiter">The blocked transaction if it may hold locks itself. It aborts a younger owner at once, so
    /// that there is no deadlock (wound-wait).</param>
    /// <param name="looksAgain">Also returns if the anchor's group does not answer, because the coordinator may
    /// release the lock without it.</param>
    /// <returns>Whether to repeat the blocked request. False if the call's deadline passed.</returns>
    internal async ValueTask<bool> ClearAsync(
        StoreCall call, KeyLock held, RequestId? waiter = null, bool looksAgain = true)
    {
        long start = router.Time.GetTimestamp();
        while (!call.IsOver)
        {
            bool aborts = waiter?.IsOlderThan(held.Owner.Id) == true
                || held.Timestamp < HybridTime.Before(clock.Wall, LockTimeout)
                || router.Time.GetElapsedTime(start) >= LockTimeout;
            StoreOperation operation = aborts ? StoreOperation.Abort : StoreOperation.FindDecision;
            uint home = router.Locate(held.Owner.Id.Anchor).Group;
            (_, StoreReply? reply) = await call.SendAsync(home, new(operation) { Owner = held.Owner })
                .ConfigureAwait(false);
            if (reply is null)
            {
                if (!await call.BackOffAsync().ConfigureAwait(false))
                {
                    return false;
                }

                if (looksAgain && router.Time.GetElapsedTime(start) >= LockTimeout)
                {
                    return true;
                }

                continue;
            }

            // A commit is not evicted while it has locks, so Expired means that these intents never commit.
            if (reply.Status is StoreStatus.Decided or StoreStatus.Expired)
            {
                Decision? decision = reply.Decisions is [var found] ? found : null;
                return await ReleaseAsync(call, held.Owner, decision, held.Range).ConfigureAwait(false);
            }

            await call.TryWaitAsync(call.PauseAsync()).ConfigureAwait(false);
        }

        return false;
    }

    /// <summary>Releases a transaction's locks.</summary>
    /// <param name="owner">The transaction.</param>
    /// <param name="decision">Its decision, or null if it has none and can never commit.</param>
    /// <param name="locked">Where it may have locks.</param>
    /// <param name="finishes">Whether these are all the locks of an unfinished commit.</param>
    internal Task StartCleanup(LockOwner owner, Decision? decision, IReadOnlyList<KeyRange> locked, bool finishes) =>
        Detach(CleanUpAsync(owner, decision, locked, finishes));

    /// <summary>Leaves a cleanup to run in the background. If too many are running, the caller waits for it.</summary>
    internal Task Detach(Task cleanup)
    {
        bool isBackground = Interlocked.Increment(ref _cleanups) <= BackgroundCleanupsMax;
        Task counted = CountAsync();
        return isBackground ? Task.CompletedTask : counted;

        async Task CountAsync()
        {
            try
            {
                await cleanup.ConfigureAwait(false);
            }
            finally
            {
                Interlocked.Decrement(ref _cleanups);
            }
        }
    }

    /// <summary>Finishes what dead coordinators left anywhere in the store. It skips groups that do not answer, and
    /// learns the clocks of the others.</summary>
    internal async Task SweepAsync(CancellationToken cancellationToken)
    {
        ulong before = ulong.Max(HybridTime.Before(clock.Wall, LockTimeout), _swept + 1);
        for (KeyRange? rest = KeyRange.All; rest is { } range && !router.IsClosed;)
        {
            var call = new StoreCall(router, clock, LockTimeout, cancellationToken);
            KeyRange part;
            bool repeats;
            do
            {
                (uint group, part) = router.FirstPart(range);
                var find = new StoreRequest(StoreOperation.FindAbandoned) { Range = part, Timestamp = before };
                (_, StoreReply? found) = await call.SendAsync(group, find).ConfigureAwait(false);
                repeats = found is null
                    ? await call.BackOffAsync().ConfigureAwait(false)
                    : await AdoptAsync(found, cancellationToken).ConfigureAwait(false);
            }
            while (repeats);
            rest = range.After(part);
        }

        _swept = clock.Groups;
    }

    private static async ValueTask<bool> ReleaseAsync(
        StoreCall call, LockOwner owner, Decision? decision, KeyRange range)
    {
        ulong timestamp = decision?.CommitTimestampOf(owner) ?? 0;
        var resolve = new StoreRequest(StoreOperation.Resolve) { Owner = owner, Timestamp = timestamp, Range = range };
        return await call.BroadcastAsync(resolve).ConfigureAwait(false) is null;
    }

    private static async ValueTask<bool> FinishAsync(StoreCall call, Decision decision) =>
        await call.AskAsync(decision.Id.Anchor, new StoreRequest(StoreOperation.Finish) { Owner = decision.Owner })
            .ConfigureAwait(false) is { Status: StoreStatus.Ok };

    private async Task CleanUpAsync(LockOwner owner, Decision? decision, IReadOnlyList<KeyRange> locked, bool finishes)
    {
        bool[] released = await Task.WhenAll(locked.Select(range =>
            ReleaseAsync(NewCall(CancellationToken.None), owner, decision, range).AsTask())).ConfigureAwait(false);
        if (finishes && Array.TrueForAll(released, static isReleased => isReleased))
        {
            // Nobody waits for these entries. Sent together, they share one disk write instead of each delaying the
            // next transaction's.
            long wait = FinishIntervalMs - (router.Time.GetUtcNow().ToUnixTimeMilliseconds() % FinishIntervalMs);
            await Task.Delay(TimeSpan.FromMilliseconds(wait), router.Time).ConfigureAwait(false);
            await FinishAsync(NewCall(CancellationToken.None), decision!).ConfigureAwait(false);
        }
    }

    /// <returns>Whether anything was finished, so that more may be found.</returns>
    private async Task<bool> AdoptAsync(StoreReply found, CancellationToken cancellationToken)
    {
        bool[] finished = await Task.WhenAll(
        [
            .. found.Locks.Select(held => ClearAsync(NewCall(cancellationToken), held, looksAgain: false).AsTask()),
            .. found.Decisions.Select(CompleteAsync),
        ]).ConfigureAwait(false);
        return Array.Exists(finished, static isFinished => isFinished);

        async Task<bool> CompleteAsync(Decision decision)
        {
            StoreCall call = NewCall(cancellationToken);
            return decision.Unfinished is { } range
                && await ReleaseAsync(call, decision.Owner, decision, range).ConfigureAwait(false)
                && await FinishAsync(call, decision).ConfigureAwait(false);
        }
    }

    private StoreCall NewCall(CancellationToken cancellationToken) => new(router, clock, timeout, cancellationToken);
}
