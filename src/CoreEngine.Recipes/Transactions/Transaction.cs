using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Reads from one snapshot, and buffers writes that commit together or not at all.</summary>
/// <remarks>It holds nothing in the store before <see cref="CommitAsync"/>, so it can simply be dropped. Await each
/// call before making the next.</remarks>
public sealed class Transaction
{
    private const int ItemOverheadBytes = 16;
    private const int Idle = 0;
    private const int Reading = 1;
    private const int Ended = 2;

    private readonly StoreClient _client;
    private readonly TransactionOptions _options;
    private readonly ReadSet _reads;
    private readonly Dictionary<StoreKey, byte[]?> _writes = [];
    private int _state;
    private long _bytes;
    private int _keysRead;

    /// <summary>Once a limit is exceeded, the transaction lacks a read or write and must not commit.</summary>
    private StoreRefusal? _tooLarge;

    internal Transaction(StoreClient client, TransactionOptions options)
    {
        (_client, _options, _reads) = (client, options, new ReadSet(client));
        Id = options.Id ?? default;
    }

    /// <summary>The ID from the options; otherwise <c>default</c> until the first write, whose key becomes its anchor.
    /// </summary>
    public TransactionId Id { get; private set; }

    /// <summary>Reads a key, taking this transaction's writes into account.</summary>
    /// <returns>The value, which belongs to the caller, or null if there is none.</returns>
    /// <exception cref="StoreException">The read was refused.</exception>
    /// <exception cref="InvalidOperationException">Another call is running, or the transaction has ended.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<byte[]?> GetAsync(StoreKey key, CancellationToken cancellationToken = default)
    {
        Enter(Reading);
        try
        {
            if (_writes.TryGetValue(key, out byte[]? own))
            {
                return own?.AsSpan().ToArray();
            }

            int known = _reads.Count;
            ReadPage page = await ReadAsync(KeyRange.Of(key), 1, cancellationToken).ConfigureAwait(false);
            Account(page, known);
            return page.FirstValue;
        }
        finally
        {
            Volatile.Write(ref _state, Idle);
        }
    }

    /// <summary>Reads a range in key order, a page at a time, taking this transaction's writes into account.</summary>
    /// <param name="range">The keys.</param>
    /// <param name="limit">The most keys to return. A serializable commit validates only the pages that were read.
    /// </param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <exception cref="StoreException">A read was refused.</exception>
    /// <exception cref="InvalidOperationException">Another call is running, or the transaction has ended.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async IAsyncEnumerable<KeyValuePair<StoreKey, byte[]>> ScanAsync(
        KeyRange range,
        int limit = int.MaxValue,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(limit);
        for (KeyRange? rest = range; limit > 0 && rest is { IsEmpty: false } next;)
        {
            ReadPage page = await ScanPageAsync(next, limit, cancellationToken).ConfigureAwait(false);
            KeyValuePair<StoreKey, byte[]>[] items =
            [
                .. page.Pairs.Where(item => !_writes.ContainsKey(item.Key))
                    .Concat(_writes.Where(own => own.Value is not null && page.Range.Contains(own.Key))
                        .Select(static own => KeyValuePair.Create(own.Key, own.Value.AsSpan().ToArray())))
                    .OrderBy(static item => item.Key)
                    .Take(limit),
            ];
            foreach (KeyValuePair<StoreKey, byte[]> item in items)
            {
                yield return item;
            }

            limit -= items.Length;
            rest = next.After(page.Range);
        }
    }

    /// <summary>Sets a key when the transaction commits. The value is copied.</summary>
    /// <exception cref="StoreException">A limit is exceeded. The transaction can no longer commit.</exception>
    /// <exception cref="InvalidOperationException">Another call is running, or the transaction has ended.</exception>
    public void Put(StoreKey key, ReadOnlySpan<byte> value)
    {
        Enter(Idle);
        Require(Refusals.IfTooLarge(key, value.Length));
        Write(key, value.ToArray());
    }

    /// <summary>Removes a key when the transaction commits.</summary>
    /// <inheritdoc cref="Put" path="/exception"/>
    public void Delete(StoreKey key)
    {
        Enter(Idle);
        Require(Refusals.IfTooLarge(key));
        Write(key, null);
    }

    /// <summary>Ends the transaction. Without writes or an ID, it commits at once and sends nothing.</summary>
    /// <param name="cancellationToken">Stops the wait. The outcome is then unknown: resolve <see cref="Id"/>.</param>
    /// <returns>The result; always check its outcome.</returns>
    /// <exception cref="InvalidOperationException">Another call is running, or the transaction has ended.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<TransactionResult> CommitAsync(CancellationToken cancellationToken = default)
    {
        Enter(Ended);
        if (_tooLarge is { } refusal)
        {
            return TransactionResult.Refused(Id, refusal);
        }

        if (!Id.IsValid)
        {
            return new TransactionResult { Outcome = Outcome.Committed, Timestamp = _reads.Timestamp };
        }

        StoreCall call = _client.NewCall(cancellationToken);
        var writes = new KeyWrite[_writes.Count];
        int next = 0;
        foreach ((StoreKey key, byte[]? value) in _writes)
        {
            writes[next++] = new KeyWrite(key, value);
        }

        RangeCheck[] checks;
        try
        {
            checks = _options.Isolation == Isolation.Serializable
                ? _reads.ReadChecks()
                : await _reads.WriteChecksAsync(call, writes).ConfigureAwait(false);
        }
        catch (StoreException error)
        {
            return _options.Id is null
                ? TransactionResult.Refused(Id, error.Refusal)
                : TransactionResult.Unknown(Id, error.Refusal);
        }

        return await new Coordinator(_client, call, Id, checks, writes, _options.Id.HasValue).RunAsync()
            .ConfigureAwait(false);
    }

    /// <summary>A written key counts twice, because snapshot isolation also sends it as a check.</summary>
    private static int SizeOf(StoreKey key, byte[]? value) =>
        ItemOverheadBytes + (2 * key.Length) + (value?.Length ?? 0);

    private async ValueTask<ReadPage> ScanPageAsync(KeyRange range, int limit, CancellationToken cancellationToken)
    {
        Enter(Reading);
        try
        {
            int known = _reads.Count;
            ReadPage page = await ReadAsync(range, limit, cancellationToken).ConfigureAwait(false);
            Account(page, known);
            return page;
        }
        finally
        {
            Volatile.Write(ref _state, Idle);
        }
    }

    private ValueTask<ReadPage> ReadAsync(KeyRange range, int limit, CancellationToken cancellationToken)
    {
        Require(null);
        return _reads.ReadAsync(_client.NewCall(cancellationToken), range, limit);
    }

    /// <summary>Counts a page against the limits, unless its range was among the known reads.</summary>
    private void Account(in ReadPage page, int known)
    {
        if (_reads.Count > known)
        {
            _keysRead += page.Items.Count;
            Grow(ItemOverheadBytes + page.Range.Start.Length + (page.Range.End?.Length ?? 0));
        }
    }

    private void Write(StoreKey key, byte[]? value)
    {
        int replaced = _writes.TryGetValue(key, out byte[]? old) ? SizeOf(key, old) : 0;
        _writes[key] = value;
        Grow(SizeOf(key, value) - replaced);
        Id = Id.IsValid ? Id : _client.NewId(key);
    }

    private void Grow(int bytes)
    {
        const string Divide = "Divide the transaction.";
        const string UseSnapshot = "Divide the transaction, or read through a snapshot.";
        _bytes += bytes;
        Require(
            Refusals.IfOver(_bytes, StoreLimits.TransactionBytesMax, "bytes in the transaction", Divide)
            ?? Refusals.IfOver(_writes.Count, StoreLimits.TransactionWritesMax, "written keys", Divide)
            ?? Refusals.IfOver(_reads.Count, StoreLimits.TransactionReadsMax, "reads", UseSnapshot)
            ?? Refusals.IfOver(_keysRead, StoreLimits.TransactionScannedKeysMax, "scanned keys", UseSnapshot));
    }

    private void Require(StoreRefusal? tooLarge) => Refusals.ThrowIf(_tooLarge ??= tooLarge);

    private void Enter(int state)
    {
        int found = Interlocked.CompareExchange(ref _state, state, Idle);
        if (found != Idle)
        {
            throw new InvalidOperationException(found == Ended
                ? "The transaction has ended. Begin a new one."
                : "Another call to this transaction is running. Await each call before making the next.");
        }
    }
}
