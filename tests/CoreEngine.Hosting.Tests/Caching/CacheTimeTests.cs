using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Caching;
using Xunit;

namespace CoreEngine.Hosting.Tests.Caching;

/// <summary>Expiry when log time and the local clock differ, or seem to.</summary>
public class CacheTimeTests
{
    private static readonly CacheOptions Patient = new() { Timeout = TimeSpan.FromMinutes(1) };

    private static long Now => Ambient.UtcNow.ToUnixTimeMilliseconds();

    [SimulatedTheory]
    [InlineData(0, 1_200_000)]
    [InlineData(600_000, 600_000)]
    [InlineData(2_400_000, 1_200_000)]
    public async Task An_absolute_expiration_keeps_its_duration_while_the_log_is_ahead(long relative, long life)
    {
        await using var engines = await InMemoryCluster.StartAsync(1);
        var machine = new CacheMachine();
        var tick = new CacheCommand(CacheOperation.Tick, "");
        byte[] bytes = new byte[tick.ValueOffset];
        tick.Write(default, bytes);
        long ahead = Now + 3_600_000;
        Assert.True(machine.TryApply(bytes, ahead));
        using var client = new CacheClient((await engines.OpenGroupAsync("cache", () => machine))[1], machine, Patient);

        await client.WriteAsync(
            new(CacheOperation.Set, "x") { Absolute = Now + 1_200_000, Relative = relative }, default, default);

        Assert.InRange(machine.Find(new("x"))?.Deadline - ahead ?? 0, life - 60_000, life);
    }

    [Fact]
    public void A_write_that_is_delayed_on_its_way_keeps_its_absolute_expiration()
    {
        var set = new CacheCommand(CacheOperation.Set, "x") { Absolute = 4000, SizeLimit = Patient.SizeLimit };
        byte[] bytes = new byte[set.ValueOffset];
        set.RelativeTo(wallTime: 1000, logTime: 51_000).Write(default, bytes);
        var machine = new CacheMachine();
        Assert.True(machine.TryApply(bytes, 53_500));
        Assert.Equal(54_000, machine.Find(new("x"))?.Deadline);
    }

    [Fact]
    public async Task A_slow_write_is_not_taken_for_clock_skew()
    {
        await using var engines = await InMemoryCluster.StartAsync(1);
        var machine = new CacheMachine();
        Group group = (await engines.OpenGroupAsync("cache", () => machine))[1];
        using var client = new CacheClient(group, machine, Patient);
        await client.WriteAsync(new(CacheOperation.Tick, ""), default, default);

        // The query holds the shard's thread while the write waits in the queue.
        Task? write = null;
        await group.QueryAsync(
            (CacheMachine _, int delay) =>
            {
                write = client.WriteAsync(new(CacheOperation.Tick, ""), default, default);
                long end = Now + delay;
                return SpinWait.SpinUntil(() => Now > end, Patient.Timeout);
            },
            400);
        await write!;

        Assert.InRange(client.LogTime, 0, Now + 100);
    }
}
