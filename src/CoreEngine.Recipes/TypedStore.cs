using System;
using System.Buffers;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;

namespace CoreEngine.Recipes;

/// <summary>Reads and writes a store's values through a serializer, such as <see cref="Serializers.For{T}"/>.
/// </summary>
/// <remarks>Each call has the guarantees and errors of the call on bytes, and throws what the serializer throws.
/// </remarks>
[SuppressMessage("ApiDesign", "RS0026", Justification = "the overloads extend different types")]
public static class TypedStore
{
    /// <summary>Reads a value. A missing key gives the type's default, so use a nullable type to tell it from 0.
    /// </summary>
    public static ValueTask<T?> GetAsync<T>(
        this ShardedStore store,
        StoreKey key,
        ISerializer<T> serializer,
        CancellationToken cancellationToken = default) => ReadAsync(store.GetAsync(key, cancellationToken), serializer);

    /// <inheritdoc cref="GetAsync{T}(ShardedStore, StoreKey, ISerializer{T}, CancellationToken)"/>
    public static ValueTask<T?> GetAsync<T>(
        this Transaction transaction,
        StoreKey key,
        ISerializer<T> serializer,
        CancellationToken cancellationToken = default) =>
        ReadAsync(transaction.GetAsync(key, cancellationToken), serializer);

    /// <inheritdoc cref="GetAsync{T}(ShardedStore, StoreKey, ISerializer{T}, CancellationToken)"/>
    public static ValueTask<T?> GetAsync<T>(
        this StoreSnapshot snapshot,
        StoreKey key,
        ISerializer<T> serializer,
        CancellationToken cancellationToken = default) =>
        ReadAsync(snapshot.GetAsync(key, cancellationToken), serializer);

    /// <summary>Writes a value.</summary>
    public static ValueTask<TransactionResult> PutAsync<T>(
        this ShardedStore store,
        StoreKey key,
        T value,
        ISerializer<T> serializer,
        CancellationToken cancellationToken = default) =>
        store.PutAsync(key, Write(value, serializer), cancellationToken);

    /// <summary>Buffers a write until the transaction commits.</summary>
    public static void Put<T>(this Transaction transaction, StoreKey key, T value, ISerializer<T> serializer) =>
        transaction.Put(key, Write(value, serializer));

    /// <summary>Reads the first keys of a range, as a <see cref="ScanPage"/> does.</summary>
    /// <returns>The items, and the range to scan next or null at the end.</returns>
    public static async ValueTask<(IReadOnlyList<KeyValuePair<StoreKey, T>> Items, KeyRange? Next)> ScanAsync<T>(
        this ShardedStore store,
        KeyRange range,
        ISerializer<T> serializer,
        int limit,
        CancellationToken cancellationToken = default)
    {
        ScanPage page = await store.ScanAsync(range, limit, cancellationToken).ConfigureAwait(false);
        return ([.. page.Items.Select(ReaderOf(serializer))], page.Rest);
    }

    /// <summary>Reads a range in the order of its keys.</summary>
    public static IAsyncEnumerable<KeyValuePair<StoreKey, T>> ScanAsync<T>(
        this Transaction transaction,
        KeyRange range,
        ISerializer<T> serializer,
        int limit = int.MaxValue,
        CancellationToken cancellationToken = default) =>
        transaction.ScanAsync(range, limit, cancellationToken).Select(ReaderOf(serializer));

    /// <summary>Reads a range in the order of its keys.</summary>
    public static IAsyncEnumerable<KeyValuePair<StoreKey, T>> ScanAsync<T>(
        this StoreSnapshot snapshot,
        KeyRange range,
        ISerializer<T> serializer,
        int limit = int.MaxValue,
        CancellationToken cancellationToken = default) =>
        snapshot.ScanAsync(range, limit, cancellationToken).Select(ReaderOf(serializer));

    private static async ValueTask<T?> ReadAsync<T>(ValueTask<byte[]?> read, ISerializer<T> serializer) =>
        await read.ConfigureAwait(false) is { } bytes ? serializer.Deserialize(bytes) : default;

    private static Func<KeyValuePair<StoreKey, byte[]>, KeyValuePair<StoreKey, T>> ReaderOf<T>(ISerializer<T> values) =>
        item => new(item.Key, values.Deserialize(item.Value));

    private static ReadOnlySpan<byte> Write<T>(T value, ISerializer<T> serializer)
    {
        var bytes = new ArrayBufferWriter<byte>();
        Typed.Codecs.LocalTimeConverter.SerializeAsCaller(serializer, value, bytes);
        return bytes.WrittenSpan;
    }
}
