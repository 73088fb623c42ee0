using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>The data operations of a sharded store: plain reads and writes, snapshots and transactions. It is
/// thread-safe.</summary>
internal sealed class StoreClient
{
    internal static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(5);

    private readonly IStoreRouter _router;
    private readonly TimeSpan _timeout;

    /// <param name="router">Reaches the groups.</param>
    /// <param name="timeout">How long one read or commit retries.</param>
    /// <param name="maxClockError">The bound that commits wait out, or null if they do not wait.</param>
    internal StoreClient(IStoreRouter router, TimeSpan timeout, TimeSpan? maxClockError = null)
    {
        CommitWait = maxClockError is { } error ? new CommitWait(router.Time, error) : null;
        (_router, _timeout, CallLimit) = (router, timeout, StoreCall.LimitOf(timeout));
        Clock = new ClientClock(router.Time);
        Contended = new ContendedKeys(router.Time);
        Resolver = new LockResolver(router, Clock, timeout);
        Probes = new ClockProbes(this);
    }

    internal IStoreRouter Router => _router;

    internal TimeSpan CallLimit { get; }

    internal ClientClock Clock { get; }

    internal LockResolver Resolver { get; }

    internal ClockProbes Probes { get; }

    internal ContendedKeys Contended { get; }

    internal CommitWait? CommitWait { get; }

    internal StoreCall NewCall(CancellationToken cancellationToken) => new(_router, Clock, _timeout, cancellationToken);

    /// <param name="start">The timestamp from which the deadline counts.</param>
    internal StoreCall NewCall(long start, CancellationToken cancellationToken) =>
        new(_router, Clock, _timeout, cancellationToken) { Start = start };

    internal TransactionId NewId(StoreKey anchor)
    {
        Refusals.ThrowIf(Refusals.IfTooLarge(anchor));
        ulong timestamp = ulong.Max(Clock.Wall, Clock.Groups + 1);
        return new(new RequestId(anchor, timestamp, (ulong)(_router.NewId() & ulong.MaxValue)), _router.History);
    }

    /// <summary>Reads a key linearizably.</summary>
    /// <exception cref="StoreException">The read was refused.</exception>
    internal ValueTask<byte[]?> GetAsync(StoreKey key, CancellationToken cancellationToken = default) =>
        SingleKeyCall.GetAsync(this, key, cancellationToken);

    /// <exception cref="StoreException">The read was refused.</exception>
    internal async ValueTask<IReadOnlyList<byte[]?>> GetManyAsync(
        IReadOnlyList<StoreKey> keys, CancellationToken cancellationToken = default)
    {
        StoreKey[] all = MultiKeyReads.Copy(keys);
        IReadOnlyList<byte[]?> values = [];
        TransactionResult result = await RunAsync(
            async transaction =>
            {
                transaction.IsReadOnly = true;
                values = await transaction.GetManyAsync(all, cancellationToken).ConfigureAwait(false);
                if (transaction.IsFixed)
                {
                    // It has gone back in time, perhaps past a commit in a group whose clock is ahead. Each key was
                    // first read at its group's clock, so the highest of those clocks includes all earlier commits.
                    StoreSnapshot latest = OpenSnapshot(Clock.Groups);
                    values = await latest.GetManyAsync(all, cancellationToken).ConfigureAwait(false);
                }
            },
            null,
            cancellationToken).ConfigureAwait(false);
        return result.IsCommitted ? values : throw new StoreException(result.Refusal);
    }

    /// <summary>Reads a page from one group linearizably. It is empty only at the end of the range.</summary>
    /// <exception cref="StoreException">The read was refused.</exception>
    internal async ValueTask<ScanPage> ScanAsync(
        KeyRange range, int limit, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limit);
        for (KeyRange? rest = range; rest is { IsEmpty: false } next;)
        {
            ReadPage page = await this.ReadAsync(NewCall(cancellationToken), next, HybridTime.Latest, limit)
                .ConfigureAwait(false);
            rest = next.After(page.Range);
            if (page.Items.Count > 0)
            {
                return new ScanPage(page.ToPairs(), rest);
            }
        }

        return new ScanPage([], null);
    }

    /// <summary>Sets a key once, however often the request is sent. The value is copied.</summary>
    internal ValueTask<TransactionResult> PutAsync(
        StoreKey key, ReadOnlySpan<byte> value, CancellationToken cancellationToken = default) =>
        Refusals.IfTooLarge(key, value.Length) is { } refusal
            ? new(TransactionResult.Refused(default, refusal))
            : SingleKeyCall.WriteAsync(this, key, hasValue: true, value, cancellationToken);

    internal ValueTask<TransactionResult> DeleteAsync(StoreKey key, CancellationToken cancellationToken = default) =>
        Refusals.IfTooLarge(key) is { } refusal
            ? new(TransactionResult.Refused(default, refusal))
            : SingleKeyCall.WriteAsync(this, key, hasValue: false, [], cancellationToken);

    internal Transaction Begin(TransactionOptions? options = null, Turn? turn = null, StartBound? start = null)
    {
        options ??= TransactionOptions.Default;
        string? error = options switch
        {
            { Isolation: not (Isolation.Serializable or Isolation.Snapshot) } => "Isolation is not a defined level.",
            { Id.IsValid: false } => "Id is default. Make one with NewTransactionId, or leave it null.",
            { MaxAttempts: < 1 } => "MaxAttempts must be at least 1.",
            _ => null,
        };
        return error is null
            ? new Transaction(this, options, turn ?? new Turn(this, Clock.Now), start ?? new(this))
            : throw new ArgumentException(error, nameof(options));
    }

    /// <summary>Runs and commits a transaction, again after each conflict, but never after an unknown outcome.
    /// </summary>
    internal async ValueTask<TransactionResult> RunAsync(
        Func<Transaction, ValueTask> body,
        TransactionOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(body);
        options ??= TransactionOptions.Default;
        if (options.Id.HasValue)
        {
            throw new ArgumentException(
                "Each attempt needs a new ID. Leave Id null and read Transaction.Id after the first write.",
                nameof(options));
        }

        StoreCall? pauses = null;
        (var turn, var start) = (new Turn(this, Clock.Now), new StartBound(this));
        try
        {
            for (int attempt = 1; ; attempt++)
            {
                turn.CanRetry = attempt < options.MaxAttempts;
                cancellationToken.ThrowIfCancellationRequested();
                TransactionResult result =
                    await AttemptAsync(body, Begin(options, turn, start), cancellationToken).ConfigureAwait(false);
                if (result.Outcome != Outcome.Refused || !Refusals.IsTransient(result.Refusal) || !turn.CanRetry)
                {
                    return result;
                }

                if (!await turn.WaitToRetryAsync(NewCall(cancellationToken), attempt).ConfigureAwait(false))
                {
                    await (pauses ??= NewCall(cancellationToken)).PauseAsync().ConfigureAwait(false);
                }
            }
        }
        finally
        {
            await turn.LeaveAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Returns a transaction's outcome, and aborts it if it has none yet.</summary>
    internal async ValueTask<TransactionResult> ResolveAsync(
        TransactionId id, CancellationToken cancellationToken = default)
    {
        if (!id.IsValid)
        {
            throw new ArgumentException("The ID is default. A transaction has an ID once it has a write.", nameof(id));
        }

        StoreCall call = NewCall(cancellationToken);
        var abort = new StoreRequest(StoreOperation.Abort) { Owner = new LockOwner(id.Value, 0) };
        StoreReply? reply = await call.AskAsync(id.Anchor, abort).ConfigureAwait(false);
        Decision? decision = reply?.Decisions is [var found] ? found : null;
        Clock.Observe(decision?.CommitTimestampOf(decision.Owner) ?? 0);
        TransactionResult result = decision is null
            ? TransactionResult.Unknown(id, call.RefusalOf(reply))
            : TransactionResult.Of(id, decision, isSerializable: false);
        result = await AcknowledgeAsync(result, call).ConfigureAwait(false);
        return await call.HasLeftAsync(id).ConfigureAwait(false) ? result.InOtherHistory() : result;
    }

    /// <summary>Waits a commit out, if the store is externally consistent.</summary>
    internal async ValueTask<TransactionResult> AcknowledgeAsync(TransactionResult result, StoreCall call) =>
        CommitWait is { } wait && result.IsCommitted
        && await wait.TryWaitOutAsync(result.Timestamp, call).ConfigureAwait(false)
            ? result with { IsWaitedOut = true }
            : result;

    /// <summary>Waits out a commit that a read is about to return, or a later snapshot could miss it.</summary>
    /// <remarks>A timestamp beyond the bound costs snapshots their label instead.</remarks>
    internal async ValueTask RevealAsync(ulong timestamp, CancellationToken cancellationToken)
    {
        if (CommitWait is { } wait && !wait.IsBeyondBound(timestamp))
        {
            _ = await wait.TryWaitOutAsync(timestamp, NewCall(cancellationToken)).ConfigureAwait(false);
        }
    }

    internal StoreSnapshot OpenSnapshot(ulong? timestamp = null)
    {
        CommitWait? wait = timestamp is null ? TrustedWait() : null;
        return new(this, KnownTime(timestamp, wait) is { } it ? Task.FromResult(it) : Probes.StartAsync(), null, wait);
    }

    /// <exception cref="StoreException">A group refused the pin.</exception>
    internal async ValueTask<StoreSnapshot> PinSnapshotAsync(
        TimeSpan duration, ulong? timestamp = null, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(duration, TimeSpan.FromMilliseconds(1));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(duration, StoreLimits.PinDurationMax);
        StoreCall call = NewCall(cancellationToken);
        CommitWait? wait = timestamp is null ? TrustedWait() : null;
        SnapshotTime time =
            KnownTime(timestamp, wait) ?? await Probes.ProbeAsync(cancellationToken).ConfigureAwait(false);
        Refusals.ThrowIf(time.Refusal);
        var unpin = new StoreRequest(StoreOperation.Pin)
        {
            Owner = new LockOwner(NewId(default).Value, 0),
            Timestamp = time.Timestamp,
        };
        try
        {
            if (await call.BroadcastAsync(unpin with { Limit = (int)duration.TotalMilliseconds }).ConfigureAwait(false)
                is { } refusal)
            {
                await call.TryWaitAsync(UnpinAsync(unpin)).ConfigureAwait(false);
                throw new StoreException(refusal.Code == StoreRefusalCode.Busy ? Refusals.TooManyPins : refusal);
            }
        }
        catch (OperationCanceledException)
        {
            await Resolver.Detach(UnpinAsync(unpin)).ConfigureAwait(false);
            throw;
        }

        return new StoreSnapshot(this, Task.FromResult(time), unpin, wait);
    }

    /// <summary>Asks all groups at once, so that one that is down does not leave the pin in the others.</summary>
    internal Task UnpinAsync(StoreRequest unpin)
    {
        List<Task> calls = [];
        for (KeyRange? rest = unpin.Range; rest is { } range;)
        {
            (_, KeyRange part) = _router.FirstPart(range);
            calls.Add(NewCall(CancellationToken.None).BroadcastAsync(unpin with { Range = part }).AsTask());
            rest = range.After(part);
        }

        return Task.WhenAll(calls);
    }

    /// <summary>Sweeps the store periodically until the token is cancelled.</summary>
    internal async Task SweepPeriodicallyAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                await Resolver.SweepAsync(cancellationToken).ConfigureAwait(false);
                await Task.Delay(SweepInterval, _router.Time, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The store is being disposed. The other replicas continue to sweep.
        }
    }

    private static async ValueTask<TransactionResult> AttemptAsync(
        Func<Transaction, ValueTask> body, Transaction transaction, CancellationToken cancellationToken)
    {
        try
        {
            await body(transaction).ConfigureAwait(false);
            return await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (StoreException error)
        {
            return TransactionResult.Refused(transaction.Id, error.Refusal);
        }
    }

    /// <summary>The commit wait, unless a clock is known to be beyond its bound.</summary>
    internal CommitWait? TrustedWait() =>
        CommitWait is { } wait && !wait.IsBeyondBound(Clock.Groups) && !wait.IsDisproved() ? wait : null;

    /// <summary>If commits are waited out, this replica's clock has passed all that were acknowledged.</summary>
    private SnapshotTime? KnownTime(ulong? timestamp, CommitWait? wait)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(timestamp ?? 0, HybridTime.CommandMax, nameof(timestamp));
        return timestamp is null && wait is null ? null : new SnapshotTime(timestamp ?? Clock.Now);
    }

    /// <summary>Commits a plain write as a transaction, after its first attempt if there was one.</summary>
    internal async ValueTask<TransactionResult> WriteAsync(
        StoreCall call, TransactionId id, KeyWrite write, GroupReply? first)
    {
        for (; ; (id, first) = (NewId(write.Key), null))
        {
            // The refusal of an expired ID brings the group's clock, so the next ID is new enough.
            TransactionResult result = await new Coordinator(this, call, id, [], [write], isIdSupplied: false)
                .RunAsync(first).ConfigureAwait(false);
            if (result is not { Outcome: Outcome.Refused, Refusal.Code: StoreRefusalCode.Expired } || call.IsOver)
            {
                return await AcknowledgeAsync(result, call).ConfigureAwait(false);
            }
        }
    }
}
