using System;
using System.Buffers;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.Extensions.Caching.Distributed;

namespace CoreEngine.Hosting.Caching;

/// <summary>Checks the arguments of ASP.NET Core's cache interfaces and turns the calls into commands.</summary>
internal sealed class ReplicatedCache(CacheClient client, CacheOptions settings) : IBufferDistributedCache
{
    public byte[]? Get(string key) => GetAsync(key).GetAwaiter().GetResult();

    public Task<byte[]?> GetAsync(string key, CancellationToken token = default) =>
        client.ReadAsync(Checked(key), static value => value?.AsSpan().ToArray(), token);

    public bool TryGet(string key, IBufferWriter<byte> destination) =>
        TryGetAsync(key, destination).AsTask().GetAwaiter().GetResult();

    public async ValueTask<bool> TryGetAsync(
        string key, IBufferWriter<byte> destination, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        byte[]? value = await client.ReadAsync(Checked(key), static value => value, token).ConfigureAwait(false);
        if (value is { Length: > 0 })
        {
            destination.Write(value);
        }

        return value is not null;
    }

    public void Refresh(string key) => RefreshAsync(key).GetAwaiter().GetResult();

    public Task RefreshAsync(string key, CancellationToken token = default) =>
        client.ReadAsync(Checked(key), static value => value is not null, token);

    public void Remove(string key) => RemoveAsync(key).GetAwaiter().GetResult();

    public Task RemoveAsync(string key, CancellationToken token = default) =>
        client.WriteAsync(new CacheCommand(CacheOperation.Remove, Checked(key)), default, token);

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) =>
        SetAsync(key, value, options).GetAwaiter().GetResult();

    public void Set(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options) =>
        client.WriteAsync(CommandOf(key, value.Length, options), value, default).GetAwaiter().GetResult();

    public Task SetAsync(
        string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        return client.WriteAsync(CommandOf(key, value.Length, options), new ReadOnlySequence<byte>(value), token);
    }

    public ValueTask SetAsync(
        string key,
        ReadOnlySequence<byte> value,
        DistributedCacheEntryOptions options,
        CancellationToken token = default) =>
        new(client.WriteAsync(CommandOf(key, value.Length, options), value, token));

    private static string Checked(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        return key.Length <= CacheKey.LengthMax ? key : throw new ArgumentException(
            $"The key has {key.Length} characters, and the limit is {CacheKey.LengthMax}. Use a hash.", nameof(key));
    }

    private static long Milliseconds(TimeSpan? duration) => (long)Math.Ceiling(duration?.TotalMilliseconds ?? 0);

    private CacheCommand CommandOf(string key, long value, DistributedCacheEntryOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        long limit = long.Min(CacheEntry.ValueBytesMax, settings.SizeLimit / 2);
        if (value > limit)
        {
            string origin = limit < CacheEntry.ValueBytesMax ? ", half of CacheOptions.SizeLimit" : "";
            throw new ArgumentException(
                $"The value has {value} bytes, and the limit is {limit}{origin}. Split it.", nameof(value));
        }

        if (options.AbsoluteExpiration is { } absolute && absolute <= DateTimeOffset.UtcNow)
        {
            throw new ArgumentOutOfRangeException(
                nameof(options), absolute, "The absolute expiration value must be in the future.");
        }

        return new CacheCommand(CacheOperation.Set, Checked(key))
        {
            Absolute = options.AbsoluteExpiration?.ToUnixTimeMilliseconds() ?? 0,
            Relative = Milliseconds(options.AbsoluteExpirationRelativeToNow),
            Sliding = Milliseconds(options.SlidingExpiration),
        };
    }
}
