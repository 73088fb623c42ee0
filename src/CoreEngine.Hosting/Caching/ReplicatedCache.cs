using System;
using System.Buffers;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Microsoft.Extensions.Caching.Distributed;

namespace CoreEngine.Hosting.Caching;

/// <summary>Checks the arguments of ASP.NET Core's cache interfaces and turns the calls into commands.</summary>
internal sealed class ReplicatedCache(ICacheAccess client, CacheOptions settings) : IBufferDistributedCache
{
    public byte[]? Get(string key) => Find(key)?.AsSpan().ToArray();

    public Task<byte[]?> GetAsync(string key, CancellationToken token = default) =>
        client.ReadAsync(Checked(key), static value => value?.AsSpan().ToArray(), CacheCall.Async(token));

    public bool TryGet(string key, IBufferWriter<byte> destination) =>
        Ambient.Block(CopyAsync(key, destination, CacheCall.Blocking).AsTask());

    public ValueTask<bool> TryGetAsync(
        string key, IBufferWriter<byte> destination, CancellationToken token = default) =>
        CopyAsync(key, destination, CacheCall.Async(token));

    public void Refresh(string key) => Ambient.Block(RenewAsync(key, CacheCall.Blocking));

    public Task RefreshAsync(string key, CancellationToken token = default) => RenewAsync(key, CacheCall.Async(token));

    public void Remove(string key) => Write(new CacheCommand(CacheOperation.Remove, Checked(key)), default);

    public Task RemoveAsync(string key, CancellationToken token = default) =>
        client.WriteAsync(new CacheCommand(CacheOperation.Remove, Checked(key)), default, CacheCall.Async(token));

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) =>
        Set(key, new ReadOnlySequence<byte>(value ?? throw new ArgumentNullException(nameof(value))), options);

    public void Set(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options) =>
        Write(CommandOf(key, value.Length, options), value);

    public Task SetAsync(
        string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        return client.WriteAsync(CommandOf(key, value.Length, options), new(value), CacheCall.Async(token));
    }

    public ValueTask SetAsync(
        string key,
        ReadOnlySequence<byte> value,
        DistributedCacheEntryOptions options,
        CancellationToken token = default) =>
        new(client.WriteAsync(CommandOf(key, value.Length, options), value, CacheCall.Async(token)));

    internal static void CheckSize(long value, CacheOptions settings)
    {
        long limit = long.Min(CacheEntry.ValueBytesMax, settings.SizeLimit / 2);
        if (value > limit)
        {
            string origin = limit < CacheEntry.ValueBytesMax ? ", half of CacheOptions.SizeLimit" : "";
            throw new ArgumentException(
                $"The value has {value} bytes, and the limit is {limit}{origin}. Split it.", nameof(value));
        }
    }

    internal static string Checked(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        return key.Length <= CacheKey.LengthMax ? key : throw new ArgumentException(
            $"The key has {key.Length} characters, and the limit is {CacheKey.LengthMax}. Use a hash.", nameof(key));
    }

    private static long Milliseconds(TimeSpan? duration) => (long)Math.Ceiling(duration?.TotalMilliseconds ?? 0);

    private byte[]? Find(string key) =>
        Ambient.Block(client.ReadAsync(Checked(key), static value => value, CacheCall.Blocking));

    private Task<bool> RenewAsync(string key, CacheCall call) =>
        client.ReadAsync(Checked(key), static value => value is not null, call with { SkipsValue = true });

    private void Write(CacheCommand command, ReadOnlySequence<byte> value) =>
        Ambient.Block(client.WriteAsync(command, value, CacheCall.Blocking));

    private async ValueTask<bool> CopyAsync(string key, IBufferWriter<byte> destination, CacheCall call)
    {
        ArgumentNullException.ThrowIfNull(destination);
        byte[]? value = await client.ReadAsync(Checked(key), static value => value, call).ConfigureAwait(false);
        if (value is { Length: > 0 })
        {
            destination.Write(value);
        }

        return value is not null;
    }

    private CacheCommand CommandOf(string key, long value, DistributedCacheEntryOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        CheckSize(value, settings);
        if (options.AbsoluteExpiration is { } absolute && absolute <= Ambient.UtcNow)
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
