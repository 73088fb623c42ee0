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
    private readonly StartBound _start;
    private readonly Dictionary<StoreKey, byte[]?> _writes = [];
    private int _state;
    private long _bytes;
    private int _keysRead;
    private TransactionId _id;

    /// <summary>Once a limit is exceeded, the transaction lacks a read or write and must not commit.</summary>
    private StoreRefusal? _tooLarge;

    internal Transaction(StoreClient client, TransactionOptions options, Turn turn, StartBound start)
    {
        (_client, _options, _reads, _start, Turn) = (client, options, new ReadSet(client), start, turn);
        _id = options.Id ?? default;
    }

    /// <summary>The ID from the options; otherwise <c>default</c> until the first write, whose key becomes its anchor.
    /// </summary>
    public TransactionId Id
    {
        get
        {
            lock (_reads)
            {
                IsIdKnown |= _id.IsValid;
                return _id;
            }
        }
    }

    internal Turn Turn { get; }

    internal bool IsSerializable => _options.Isolation == Isolation.Serializable;

    /// <summary>The application has the ID, so another coordinator may commit under it.</summary>
    internal bool IsIdKnown { get; private set; }

    /// <summary>It will not write, so its reads need not fit in a log entry.</summary>
    internal bool IsReadOnly { get; set; }

    /// <summary>Its reads are from before a change to one of them.</summary>
    internal bool IsFixed => _reads.IsFixed;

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

            ReadPage page = await ReadAsync(KeyRange.Of(key), 1, cancellationToken).ConfigureAwait(false);
            Record(page.Range, page.ValidTo, page.Items.Count);
            return page.FirstValue;
        }
        finally
        {
            Volatile.Write(ref _state, Idle);
        }
    }

    /// <summary>Reads many keys as <see cref="GetAsync"/> does, with one request to each range of the map that has
    /// some of them.</summary>
    /// <returns>The value of each key, or null if it has none, in the order of the keys.</returns>
    /// <inheritdoc cref="GetAsync" path="/exception"/>
    public async ValueTask<IReadOnlyList<byte[]?>> GetManyAsync(
        IReadOnlyList<StoreKey> keys, CancellationToken cancellationToken = default)
    {
        Enter(Reading);
        try
        {
            Require(null);
            StoreKey[] all = MultiKeyReads.Copy(keys);
            StoreKey[] stored = Array.FindAll(all, key => !_writes.ContainsKey(key));
            StoreCall call = _client.NewCall(cancellationToken);
            await PrepareToReadAsync(call, stored.Select(KeyRange.Of)).ConfigureAwait(false);
            Dictionary<StoreKey, byte[]> found = await _client
                .ReadManyAsync(stored, _reads.Next, AcceptAsync, cancellationToken).ConfigureAwait(false);
            return Array.ConvertAll(all, key =>
                _writes.TryGetValue(key, out byte[]? own) ? own?.AsSpan().ToArray() : found.GetValueOrDefault(key));
        }
        finally
        {
            Volatile.Write(ref _state, Idle);
        }
    }

    /// <summary>Reads a range in key order, a page at a time. It sees the writes that this transaction made before the
    /// enumeration began, and none that it makes during it.</summary>
    /// <param name="range">The keys.</param>
    /// <param name="limit">The most keys to return. A serializable commit validates only the pages that were read,
    /// and nothing after the key that reached the limit.</param>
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
        Dictionary<StoreKey, byte[]?> own = new(_writes.Where(write => range.Contains(write.Key)));
        for (KeyRange? rest = range; limit > 0 && rest is { IsEmpty: false } next;)
        {
            (KeyRange examined, KeyValuePair<StoreKey, byte[]>[] items) =
                await ScanPageAsync(next, limit, own, cancellationToken).ConfigureAwait(false);
            foreach (KeyValuePair<StoreKey, byte[]> item in items)
            {
                yield return item;
            }

            limit -= items.Length;
            rest = next.After(examined);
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

        if (!_id.IsValid)
        {
            return new() { Outcome = Outcome.Committed, Timestamp = _reads.Timestamp, IsSerializable = IsSerializable };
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

        TransactionResult result = await new Coordinator(_client, call, _id, checks, writes, _options.Id.HasValue, this)
            .RunAsync().ConfigureAwait(false);
        return await _client.AcknowledgeAsync(result, call).ConfigureAwait(false);
    }

    /// <summary>Replaces an ID that the application has not seen, so that nobody can ever commit under it.</summary>
    /// <returns>The new ID, or null if the application has seen the old one.</returns>
    internal TransactionId? WithdrawId()
    {
        lock (_reads)
        {
            return IsIdKnown ? null : _id = _client.NewId(_id.Anchor);
        }
    }

    /// <summary>A written key counts twice, because snapshot isolation also sends it as a check.</summary>
    private static int SizeOf(StoreKey key, byte[]? value) =>
        ItemOverheadBytes + (2 * key.Length) + (value?.Length ?? 0);

    private async ValueTask<(KeyRange Examined, KeyValuePair<StoreKey, byte[]>[] Items)> ScanPageAsync(
        KeyRange range, int limit, Dictionary<StoreKey, byte[]?> own, CancellationToken cancellationToken)
    {
        Enter(Reading);
        try
        {
            ReadPage page = await ReadAsync(range, limit, cancellationToken).ConfigureAwait(false);
            KeyValuePair<StoreKey, byte[]>[] items =
            [
                .. page.ToPairs().Where(item => !own.ContainsKey(item.Key))
                    .Concat(own.Where(write => write.Value is not null && page.Range.Contains(write.Key))
                        .Select(static write => KeyValuePair.Create(write.Key, write.Value.AsSpan().ToArray())))
                    .OrderBy(static item => item.Key)
                    .Take(limit),
            ];
            KeyRange examined = items.Length < limit ? page.Range : page.Range with { End = items[^1].Key.Successor() };
            Record(examined, page.ValidTo, page.Items.Count);
            return (examined, items);
        }
        finally
        {
            Volatile.Write(ref _state, Idle);
        }
    }

    private async ValueTask<ReadPage> ReadAsync(KeyRange range, int limit, CancellationToken cancellationToken)
    {
        Require(null);
        StoreCall call = _client.NewCall(cancellationToken);
        await PrepareToReadAsync(call, [range]).ConfigureAwait(false);
        ReadPage page = await _client.ReadAsync(call, range, _reads.Next, limit).ConfigureAwait(false);
        return await ReconcileAsync(call, page, range, limit, null).ConfigureAwait(false);
    }

    private ValueTask PrepareToReadAsync(StoreCall call, IEnumerable<KeyRange> ranges)
    {
        if (!Turn.CanRetry && _reads.Count == 0)
        {
            _start.Request();
        }

        return Turn.WaitToReadAsync(call, ranges);
    }

    /// <summary>The store's own read of many keys needs no bound, because it can read them all again.</summary>
    private ValueTask<ReadPage> ReconcileAsync(
        StoreCall call, ReadPage page, KeyRange range, int limit, StoreKey[]? keys) =>
        _reads.ReconcileAsync(call, page, range, limit, keys, IsReadOnly ? null : _start);

    private async ValueTask<ReadPage> AcceptAsync(StoreCall call, StoreKey[] keys, ReadPage page)
    {
        page = await ReconcileAsync(call, page, MultiKeyReads.CoverOf(keys), 1, keys).ConfigureAwait(false);
        foreach (StoreKey key in keys.Where(page.Range.Contains))
        {
            Record(KeyRange.Of(key), page.ValidTo, 1);
        }

        return page;
    }

    /// <summary>Adds a range to the reads, and counts it against the limits unless it was among them.</summary>
    private void Record(KeyRange range, ulong validTo, int keys)
    {
        if (_reads.Add(range, validTo) && !IsReadOnly)
        {
            _keysRead += keys;
            Grow(ItemOverheadBytes + range.Start.Length + (range.End?.Length ?? 0));
        }
    }

    private void Write(StoreKey key, byte[]? value)
    {
        int replaced = _writes.TryGetValue(key, out byte[]? old) ? SizeOf(key, old) : 0;
        _writes[key] = value;
        Grow(SizeOf(key, value) - replaced);
        _id = _id.IsValid ? _id : _client.NewId(key);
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
