using System;
using System.Buffers;
using System.Linq;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Farm;
using Microsoft.AspNetCore.OutputCaching;

namespace CoreEngine.Hosting.Caching;

/// <summary>The output cache's store, on a <see cref="HybridStore"/>. Only an eviction fails without a quorum.
/// </summary>
internal sealed class ReplicatedOutputCache(HybridStore store, ApplyBarrier barrier, ServiceMonitor monitor)
    : IOutputCacheStore
{
    public async ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken) =>
        (await FindAsync(key, cancellationToken).ConfigureAwait(false)).Item?.Bytes.ToArray();

    public ValueTask SetAsync(
        string key, byte[] value, string[]? tags, TimeSpan validFor, CancellationToken cancellationToken) =>
        SetAsync(key, value, tags, (validFor, null), cancellationToken);

    internal async ValueTask<HybridLookup> FindAsync(string key, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        key = NameOf(key);
        HybridLookup lookup = await store.LookUpAsync(key, default, cancellationToken).ConfigureAwait(false);
        monitor.Count(lookup.Item is not null ? "hit" : lookup.IsFresh ? "miss" : "bypass");
        return lookup is { IsFresh: true, Item: null } ? lookup with { Miss = store.MissOf(key) } : lookup;
    }

    /// <param name="life">For a client's response, also the miss after which it was made.</param>
    internal async ValueTask SetAsync(
        string key, byte[] value, string[]? tags, (TimeSpan, HybridMiss?) life, CancellationToken cancellationToken)
    {
        (TimeSpan validFor, HybridMiss? since) = life;
        ArgumentNullException.ThrowIfNull(key);
        ArgumentNullException.ThrowIfNull(value);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(validFor, TimeSpan.Zero);
        string[] names = [.. (tags ?? []).Distinct()
            .Select(tag => NameOf(tag ?? throw new ArgumentException("A tag is null.", nameof(tags))))];
        if (names.Length > HybridValue.TagsMax)
        {
            monitor.Warn($"did not store a response with {names.Length} tags. The limit is {HybridValue.TagsMax}");
            return;
        }

        // The response is complete, so no eviction that arrives during the waits below may be undone.
        key = NameOf(key);
        ValueOrigin origin = store.OriginOf(key, names, default);
        using ChangeWatch? watch = origin.Watch;
        if (!(await store.LookUpAsync(key, default, cancellationToken).ConfigureAwait(false)).IsFresh
            || (since is not null
                && (since.History != store.Group.History || store.Index.MayHaveChanged(key, names, since.Position))))
        {
            return;
        }

        var bytes = new ArrayBufferWriter<byte>();
        new HybridValue(HybridValue.Unconditional, names, IsNull: false).Write(bytes);
        bytes.Write(value);
        var item = new HybridItem(bytes.WrittenMemory[^value.Length..], isNull: false);
        await store.FillAsync(new(key, bytes.WrittenMemory, item, origin, default, validFor)).ConfigureAwait(false);
    }

    /// <summary>The middleware lets a request share a lookup that began before it, and so maybe before the eviction.
    /// That lookup must find the eviction in its replica.</summary>
    public async ValueTask EvictByTagAsync(string tag, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(tag);
        await store.ChangeAsync(new(CacheOperation.RemoveTag, NameOf(tag)), default, cancellationToken)
            .ConfigureAwait(false);
        await barrier.WaitAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Any text is a key or tag here, even '*' or a very long address. The format is stored.</summary>
    private static string NameOf(string text)
    {
        if (text.Length < CacheKey.LengthMax)
        {
            return $"={text}";
        }

        byte[] units = new byte[text.Length * sizeof(char)];
        CacheKey.WriteText(text, units);
        return $"#{Convert.ToHexString(SHA256.HashData(units))}";
    }
}
