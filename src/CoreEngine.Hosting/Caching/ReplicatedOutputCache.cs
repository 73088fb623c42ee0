using System;
using System.Buffers;
using System.Linq;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Farm;

namespace CoreEngine.Hosting.Caching;

/// <summary>A replica keeps the output cache's responses in a <see cref="HybridStore"/>.</summary>
internal sealed class ReplicatedOutputCache(HybridStore store, ApplyBarrier barrier, ServiceMonitor monitor)
    : IResponseStore
{
    public HybridMiss? Reached => store.IsUsable ? store.MissOf("") : null;

    public async ValueTask<HybridLookup> FindAsync(string key, CancellationToken token)
    {
        key = NameOf(key);
        HybridLookup lookup = await store.LookUpAsync(key, default, token).ConfigureAwait(false);
        monitor.Count(lookup.Item is not null ? "hit" : lookup.IsFresh ? "miss" : "bypass");
        return lookup.IsFresh ? lookup with { Miss = store.MissOf(key) } : lookup;
    }

    public async ValueTask<HybridMiss?> CheckAsync(string[] tags, CancellationToken token) =>
        (await store.LookUpAsync("", default, token).ConfigureAwait(false)).IsFresh
            ? store.MissOf("", [.. tags.Select(NameOf)])
            : null;

    public async ValueTask SetAsync(
        string key, byte[] value, string[] tags, TimeSpan validFor, HybridMiss? since, CancellationToken token)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(validFor, TimeSpan.Zero);
        string[] names = [.. tags.Distinct().Select(NameOf)];
        if (names.Length > HybridValue.TagsMax)
        {
            monitor.Warn($"did not store a response with {names.Length} tags. The limit is {HybridValue.TagsMax}");
            return;
        }

        // The response is complete, so no eviction that arrives during the waits below may be undone.
        key = NameOf(key);
        ValueOrigin origin = store.OriginOf(key, names, default);
        using ChangeWatch? watch = origin.Watch;
        if (!(await store.LookUpAsync(key, default, token).ConfigureAwait(false)).IsFresh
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

    /// <summary>It also waits for the replicas, because their lookups may have a level that asks no quorum.</summary>
    public async ValueTask EvictByTagAsync(string tag, CancellationToken token)
    {
        await store.ChangeAsync(new(CacheOperation.RemoveTag, NameOf(tag)), default, token).ConfigureAwait(false);
        await barrier.WaitAsync().WaitAsync(token).ConfigureAwait(false);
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
