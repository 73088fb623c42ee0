using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Simulation;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace CoreEngine.Hosting.Tests.Replicated;

/// <summary>Goal: alarms and live queries follow the state, whichever replica leads.</summary>
public sealed class AlarmTests
{
    [Fact]
    [Trait("Time", "Virtual")]
    public async Task Under_faults_no_alarm_runs_early_or_twice_and_none_is_missed()
    {
        SimulationReport report = await new HostSimulation
        {
            Configure = static it => it.Services.AddCoreEngine(it.Configuration).AddGroup<Theatre>("theatre"),
            Seeds = 3,
            Test = static async hosts =>
            {
                (HashSet<int> held, int next) = ([], 0);
                await hosts.RunWithFaultsAsync(async (services, token) =>
                {
                    int seat = next++;
                    var result = await services.GetRequiredService<IGroup<Theatre>>()
                        .HoldAsync(seat, hosts.Random.NextDouble() * 8, token);
                    return result.Status == CommandStatus.Applied && held.Add(seat);
                });
                await Task.Delay(TimeSpan.FromSeconds(10), hosts.Time);

                var (_, expired) = await hosts.Running[0].GetRequiredService<IGroup<Theatre>>().ExpiredAsync();
                Assert.Superset(held, expired!.Select(static it => it.Seat).ToHashSet());
                Assert.Distinct(expired!.Select(static it => it.Seat));
                Assert.DoesNotContain(expired!, static it => it.Ran < it.Due);
            },
        }.RunAsync();

        Assert.True(report is { IsSound: true, Faults: > 9, Acknowledged: > 300 }, $"{report}");
    }

    [SimulatedFact]
    public async Task A_restored_backup_runs_an_overdue_alarm_at_once_and_a_later_one_in_time()
    {
        await using HostCluster first = await StartAsync(3);
        _ = await first.Group<Theatre>().HoldAsync(1, seconds: 2);
        _ = await first.Group<Theatre>().HoldAsync(2, seconds: 30);
        string path = Path.Combine(first.Root, "theatre.backup");
        using var backup = new MemoryStream();
        _ = await first[1].GetRequiredService<Engine>().BackupAsync(backup);
        Save(path, backup.ToArray());
        await Ambient.Delay(5000);

        await using var second = new HostCluster(3, static it => it.AddGroup<Theatre>("theatre"));
        (second.Settings["Cluster"], second.Settings["RestoreFrom"]) = (first.Settings["Cluster"], path);
        await second.StartAllAsync();
        await UntilAsync(async () => (await second.Group<Theatre>(2).HeldAsync()).ValueOrDefault() is []);
        var (_, expired) = await second.Group<Theatre>(3).ExpiredAsync();
        Assert.InRange((expired![0].Ran - expired[0].Due).TotalSeconds, 2, 10);
        Assert.InRange((expired[1].Ran - expired[1].Due).TotalMilliseconds, 0, 20);

        static void Save(string path, byte[] bytes) => File.WriteAllBytes(path, bytes);
    }

    [SimulatedFact]
    public async Task An_alarm_that_is_not_due_neither_looks_nor_runs_when_it_is_proposed()
    {
        await using HostCluster cluster = await StartAsync(1);
        IGroup<Theatre> theatre = cluster.Group<Theatre>();
        _ = await theatre.HoldAsync(1, seconds: 1e9);
        var early = await theatre.InvokeCommandAsync(Theatre.Methods.Expire, default, null, null, default);
        Assert.Equal(CommandStatus.Rejected, early.Status);

        // The comparison of the state follows the last command.
        await Ambient.Delay(TimeSpan.FromMinutes(3));
        int looks = theatre.Machine.Looks;
        await Ambient.Delay(TimeSpan.FromMinutes(10));
        Assert.Equal(looks, theatre.Machine.Looks);
        Assert.Equal([1], (await theatre.HeldAsync()).Value!.ToList());
    }

    [SimulatedFact]
    public async Task An_alarm_that_stays_due_backs_off_and_health_names_it()
    {
        await using HostCluster cluster = await StartAsync(1);
        IGroup<Theatre> theatre = cluster.Group<Theatre>();
        _ = await theatre.JamAsync(true);
        ulong index = (await theatre.HoldAsync(1, seconds: 0)).Receipt.Coordinate.Index;
        await Ambient.Delay(60_000);

        Assert.InRange(theatre.Group.Frontiers.Applied - index, 8UL, 50UL);
        Assert.Matches("alarm 'Expire' is still due", (await cluster.CheckAsync(1, "ready")).Description);
        _ = await theatre.JamAsync(false);
        await cluster.UntilAsync(1, "ready", HealthStatus.Healthy);
    }

    [SimulatedFact]
    public async Task A_live_query_skips_ahead_outlasts_its_leader_and_ends_when_the_host_begins_to_stop()
    {
        await using HostCluster cluster = await StartAsync(3);
        int leader = (int)cluster.Group<Theatre>().Group.Status.Leader;
        IGroup<Theatre> theatre = cluster.Group<Theatre>((leader % 3) + 1);
        _ = await cluster.Group<Theatre>(leader).HoldAsync(0, seconds: 20);
        await using IAsyncEnumerator<int[]> view = theatre.WatchHeldAsync().GetAsyncEnumerator();
        Assert.Equal(1, await NextAsync());

        _ = await Task.WhenAll(Enumerable.Range(1, 50).Select(seat => theatre.HoldAsync(seat, 1e6).AsTask()));
        Assert.Equal(51, await NextAsync());

        // Neither this command nor the election changes the result, but the new leader's alarm does.
        _ = await theatre.JamAsync(false);
        await cluster.StopAsync(leader);
        Assert.Equal(50, await NextAsync());

        Task<int?> last = NextAsync();
        cluster[(leader % 3) + 1].GetRequiredService<IHostApplicationLifetime>().StopApplication();
        Assert.Null(await last.Within(TimeSpan.FromMilliseconds(100)));

        async Task<int?> NextAsync() => await view.MoveNextAsync() ? view.Current.Length : null;
    }

    [SimulatedFact]
    public async Task Thousands_of_live_queries_see_a_change_and_end_with_the_engine()
    {
        await using HostCluster cluster = await StartAsync(1);
        IGroup<Theatre> theatre = cluster.Group<Theatre>();
        int seen = 0;
        Task all = Task.WhenAll(Enumerable.Range(0, 5000).Select(async _ =>
        {
            await foreach (int[] held in theatre.WatchHeldAsync())
            {
                seen++;
            }
        }));
        await UntilAsync(() => seen == 5000);
        _ = await theatre.HoldAsync(1, 1e6);
        await UntilAsync(() => seen == 10_000);

        await cluster[1].GetRequiredService<Engine>().DisposeAsync();
        await all.Within(TimeSpan.FromSeconds(2));
    }

    [SimulatedFact]
    public async Task An_alarm_that_is_always_due_again_is_paced()
    {
        await using var cluster = new HostCluster(1, static it => it.AddGroup<Ticker>("ticker"));
        await cluster.StartAllAsync();
        await Ambient.Delay(10_000);

        Assert.InRange((await cluster.Group<Ticker>().TicksAsync()).Value, 100, 500);
    }

    internal static async Task<HostCluster> StartAsync(int replicas)
    {
        var cluster = new HostCluster(replicas, static it => it.AddGroup<Theatre>("theatre"));
        await cluster.StartAllAsync();
        return cluster;
    }
}
