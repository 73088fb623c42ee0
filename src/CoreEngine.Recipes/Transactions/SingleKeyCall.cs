using System;
using System.Buffers;
using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Makes the first attempt of a put, delete or get in pooled buffers. Unless that succeeds, the general path
/// continues, with the same ID and deadline.</summary>
/// <remarks>Callers get a task and not the pooled awaitable, so they may block on it or await it twice.</remarks>
internal sealed class SingleKeyCall
{
    private const int PooledMax = 2048;
    private const int PooledBytesMax = 8 * 1024;

    /// <summary>A pooled call keeps its timer, which belongs to one clock.</summary>
    private static readonly PerProcess<ConcurrentQueue<SingleKeyCall>> Pool = new(static () => new());

    /// <summary>A resumed caller usually makes its next call at once, on the same thread.</summary>
    [ThreadStatic]
    private static SingleKeyCall? _kept;

    private readonly ArrayBufferWriter<byte> _request = new();
    private readonly ArrayBufferWriter<byte> _reply = new();
    private readonly AttemptDeadline _deadline = new();

    private PlainWrite Write => new(_request.WrittenSpan[2..]);

    internal static ValueTask<TransactionResult> WriteAsync(
        StoreClient client, StoreKey key, bool hasValue, ReadOnlySpan<byte> value, CancellationToken cancellationToken)
    {
        TransactionId id = client.NewId(key);
        if (client.CommitWait is not null || client.Contended.Contains(key) || !client.Probes.Held.IsCompleted)
        {
            var write = new KeyWrite(key, hasValue ? value.ToArray() : null);
            return client.WriteAsync(client.NewCall(cancellationToken), id, write, first: null);
        }

        SingleKeyCall call = Rent();
        PlainWrite.Encode(call._request, client.Clock.Groups, id.Value, hasValue, value);
        return new(call.CommitAsync(client, id, cancellationToken).AsTask());
    }

    internal static ValueTask<byte[]?> GetAsync(
        StoreClient client, StoreKey key, CancellationToken cancellationToken) =>
        new(Rent().ReadAsync(client, key, cancellationToken).AsTask());

    private static SingleKeyCall Rent()
    {
        SingleKeyCall call = _kept ?? (Pool.Value.TryDequeue(out SingleKeyCall? pooled) ? pooled : new());
        _kept = null;
        call._request.ResetWrittenCount();
        call._reply.ResetWrittenCount();
        call._request.Write<byte>([ShardingWire.Version, (byte)DataOperation.Storage]);
        return call;
    }

    /// <summary>Only after a reply: a query that was cancelled or refused may still be using the buffers.</summary>
    private void Return()
    {
        if (_kept is null)
        {
            _kept = this;
        }
        else if (_request.Capacity + _reply.Capacity <= PooledBytesMax && Pool.Value.Count < PooledMax)
        {
            Pool.Value.Enqueue(this);
        }
        else
        {
            _deadline.StopTimer();
        }
    }

    private ValueTask<GroupReply> SendAsync(
        StoreClient client, CallKind kind, StoreKey key, long start, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            _deadline.StopTimer();
            throw new OperationCanceledException(cancellationToken);
        }

        IStoreRouter router = client.Router;
        var call = new GroupCall(kind, router.Locate(key).Group, _request.WrittenMemory, PlainWrite.ReplyBytesMax);
        ValueTask<GroupReply> attempt = router.SendAsync(call with { Reply = _reply }, cancellationToken);
        return _deadline.WaitAsync(attempt, router.Time, start, client.CallLimit);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<TransactionResult> CommitAsync(
        StoreClient client, TransactionId id, CancellationToken cancellationToken)
    {
        long start = client.Router.Time.GetTimestamp();
        GroupReply reply =
            await SendAsync(client, CallKind.Propose, id.Anchor, start, cancellationToken).ConfigureAwait(false);
        if (Write.ReadReply(reply.Payload.Span) is var (clock, timestamp, entry))
        {
            Return();
            client.Clock.ObserveGroup(clock);
            client.Clock.Observe(timestamp);
            return TransactionResult.Committed(id, timestamp, [entry], isSerializable: true);
        }

        _deadline.StopTimer();
        var write = new KeyWrite(id.Anchor, Write.CopyValue());
        return await client.WriteAsync(client.NewCall(start, cancellationToken), id, write, reply)
            .ConfigureAwait(false);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<byte[]?> ReadAsync(StoreClient client, StoreKey key, CancellationToken cancellationToken)
    {
        Refusals.ThrowIf(Refusals.IfTooLarge(key));
        PlainRead.Encode(_request, key);
        long start = client.Router.Time.GetTimestamp();
        GroupReply reply =
            await SendAsync(client, CallKind.Query, key, start, cancellationToken).ConfigureAwait(false);
        if (StoreReply.Decode(reply.Payload.Span) is { Status: StoreStatus.Ok } read)
        {
            Return();
            client.Clock.ObserveGroup(read.Clock);
            client.Clock.Observe(read.ValidFrom);
            await client.RevealAsync(read.ValidFrom, cancellationToken).ConfigureAwait(false);
            return read.Items is [var item] ? item.Value : null;
        }

        _deadline.StopTimer();
        StoreCall call = client.NewCall(start, cancellationToken);
        return (await client.ReadAsync(call, KeyRange.Of(key), HybridTime.Latest, 1, first: reply)
            .ConfigureAwait(false)).FirstValue;
    }
}
