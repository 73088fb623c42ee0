using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public sealed class LeaderServiceTests
{
    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_service_runs_again_after_an_error_and_finishes_before_the_handover()
    {
        var runs = new ConcurrentQueue<Run>();
        await using var cluster = new HostCluster(3, it => it.AddLeaderService<Job>().Services.AddSingleton(runs));
        cluster.Settings["ElectionMin"] = "2s";
        cluster.Settings["ElectionMax"] = "3s";
        await cluster.StartAllAsync();
        await UntilAsync(() => runs.Count >= 2);
        Run first = runs.Last();
        await cluster.StopAsync((int)first.Replica);
        Assert.True(first.EndedAsLeader);

        await UntilAsync(() => runs.Last().Token > first.Token);
        Assert.All(runs.GroupBy(run => run.Token), same => Assert.Single(same.DistinctBy(run => run.Replica)));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_service_outlives_the_removal_of_its_replica()
    {
        var runs = new ConcurrentQueue<Run>([new(0, 0)]);
        await using var cluster = new HostCluster(
            2, it => it.AddGroup<Tally>("a").AddLeaderService<Job>("a").Services.AddSingleton(runs));
        await cluster.StartAllAsync();
        await UntilAsync(() => runs.Count >= 2);
        uint leader = runs.Last().Replica;
        Engine other = cluster[3 - (int)leader].GetRequiredService<Engine>();
        _ = await other.ChangeReplicasAsync([], [leader]);
        await UntilAsync(() => cluster.Group<Tally>((int)leader).Group.HasLeft && runs.Last().Replica != leader);

        _ = await other.ChangeReplicasAsync([cluster.PeerOf((int)leader)], [other.Replica]);
        await UntilAsync(() => runs.Last().Replica == leader);
        IHostApplicationLifetime host = cluster[(int)leader].GetRequiredService<IHostApplicationLifetime>();
        Assert.False(host.ApplicationStopping.IsCancellationRequested);
    }

    [Fact]
    public async Task An_unknown_group_stops_the_start()
    {
        await using var cluster = new HostCluster(
            1, static it => it.AddLeaderService<Job>("typo").Services.AddSingleton(new ConcurrentQueue<Run>()));
        Assert.Matches("typo.*Job", (await Assert.ThrowsAnyAsync<Exception>(cluster.StartAllAsync)).Message);
    }

    internal sealed record Run(uint Replica, ulong Token)
    {
        internal bool EndedAsLeader { get; set; }
    }

    /// <summary>The cluster's first run throws.</summary>
    internal sealed class Job(Engine engine, ConcurrentQueue<Run> runs) : ILeaderService
    {
        public async Task RunAsync(Leadership leadership, CancellationToken cancellationToken)
        {
            var run = new Run(engine.Replica, leadership.FencingToken);
            runs.Enqueue(run);
            ArgumentOutOfRangeException.ThrowIfEqual(runs.Count, 1);
            await Task.Delay(-1, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            run.EndedAsLeader = !leadership.Lost.IsCancellationRequested;
        }
    }
}
