using System;
using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Tests.Clients;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>ASP.NET Core's synchronous interfaces while the thread pool runs nothing.</summary>
[CollectionDefinition(nameof(StarvedPoolTests), DisableParallelization = true)]
[Collection(nameof(StarvedPoolTests))]
public sealed class StarvedPoolTests
{
    [Fact]
    public async Task The_cache_and_the_key_ring_answer_and_time_out()
    {
        await using var cluster = new HostCluster(2, static engine => engine.AddDataProtectionKeys()
            .AddDistributedCache(options: new() { Timeout = TimeSpan.FromMinutes(1) })
            .AddDistributedCache("hasty", new() { Timeout = TimeSpan.FromSeconds(0.2) }));
        await cluster.StartAllAsync();
        _ = cluster[1].GetDataProtector("login").Protect("ada");
        _ = cluster[2].GetDataProtector("login").Protect("ada");
        await Threads.WithoutPoolAsync(() =>
        {
            Use(cluster[1], cluster[2]);
            Use(cluster[2], cluster[1]);
        });

        await cluster.StopAsync(2);
        IDistributedCache hasty = cluster[1].GetRequiredKeyedService<IDistributedCache>("hasty");
        await Threads.WithoutPoolAsync(() =>
        {
            Assert.DoesNotMatch("take effect", Assert.Throws<TimeoutException>(() => hasty.Get("a")).Message);
            Assert.Matches("take effect", Assert.Throws<TimeoutException>(() => hasty.Remove("a")).Message);
        });
    }

    [Fact]
    public async Task A_client_replaces_each_thread_that_blocks_in_a_call_and_gives_them_back()
    {
        const int Callers = 100;
        var patient = new CacheOptions { Timeout = TimeSpan.FromMinutes(1) };
        await using var site = new ClientSite(1, it => it.AddDistributedCache(options: patient));
        await site.Hosts.StartAllAsync();
        await site.StartClientAsync(ClientSite.A);
        IDistributedCache cache = site.Get<IDistributedCache>(ClientSite.A);
        await cache.SetAsync("k", [7]);
        await site.Hosts.StopAsync(1);
        int usual = MinThreads();

        Task<byte[]?[]> reads = Task.WhenAll(Enumerable.Range(0, Callers).Select(_ => Task.Run(() => cache.Get("k"))));
        await UntilAsync(() => MinThreads() == usual + Callers);
        await site.Hosts.StartAllAsync();

        Assert.All(await reads, static value => Assert.Equal([7], value));
        Assert.Equal(usual, MinThreads());

        static int MinThreads()
        {
            ThreadPool.GetMinThreads(out int workers, out _);
            return workers;
        }
    }

    /// <summary>As in the other test projects, tests that block pool threads must not delay the rest.</summary>
    [ModuleInitializer]
    [SuppressMessage("Usage", "CA2255", Justification = "this library is the application of its test host")]
    internal static void KeepThreads() => ThreadPool.SetMinThreads(16, 1);

    private static void Use(IServiceProvider first, IServiceProvider second)
    {
        IBufferDistributedCache writer = first.GetRequiredKeyedService<IBufferDistributedCache>("cache");
        IBufferDistributedCache reader = second.GetRequiredKeyedService<IBufferDistributedCache>("cache");
        byte[] value = RandomNumberGenerator.GetBytes(500_000);
        writer.Set("large", value);
        reader.Refresh("large");
        Assert.Equal(value, reader.Get("large"));
        writer.Remove("large");
        Assert.False(reader.TryGet("large", new ArrayBufferWriter<byte>()));

        // The leader's ticks need the pool, so only the reader's renewal can expire this entry.
        writer.Set("brief", [1], new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromSeconds(0.05) });
        Assert.True(SpinWait.SpinUntil(() => reader.Get("brief") is null, TimeSpan.FromMinutes(1)));

        first.GetRequiredService<IKeyManager>().RevokeAllKeys(DateTimeOffset.UtcNow);
        Assert.Equal("ada", second.GetDataProtector("login").Unprotect(first.GetDataProtector("login").Protect("ada")));
    }
}
