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

    [SimulatedFact]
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

    [SimulatedFact]
    public async Task An_unknown_group_stops_the_start()
    {
        await using var cluster = new HostCluster(
            1, static it => it.AddLeaderService<Job>("typo").Services.AddSingleton(new ConcurrentQueue<Run>()));
        Assert.Matches("typo.*Job", (await Assert.ThrowsAnyAsync<Exception>(cluster.StartAllAsync)).Message);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_service_that_fails_on_two_replicas_moves_on_to_the_third()
    {
        var runs = new ConcurrentQueue<Run>();
        await using var cluster = new HostCluster(3, it => it.AddLeaderService<Picky>().Services.AddSingleton(runs));
        await Task.WhenAll(Enumerable.Range(1, 3).Select(cluster.StartAsync));

        await UntilAsync(() => runs.DistinctBy(static run => run.Replica).Count() == 3);
        await cluster.StartAllAsync();
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_replica_whose_service_ignores_its_cancellation_says_so_and_does_not_keep_the_lead()
    {
        var runs = new ConcurrentQueue<Run>();
        var release = new TaskCompletionSource();
        await using var cluster = new HostCluster(2, it => it.AddGroup<Tally>("a").AddLeaderService<Deaf>("a")
            .Services.AddSingleton(runs).AddSingleton(release));
        await cluster.StartAllAsync();
        await UntilAsync(() => !runs.IsEmpty);
        uint hung = runs.First().Replica;
        Group group = cluster.Group<Tally>((int)hung).Group;
        TransferResult moved = default;
        foreach (uint leader in (uint[])[3 - hung, hung])
        {
            await UntilAsync(async () =>
                (moved = await group.TransferLeadershipAsync(leader, TimeSpan.FromSeconds(5))).IsDone);
        }

        await UntilAsync(() => runs.Last().Token > moved.Term);
        Assert.Matches("Deaf ignores its cancellation", (await cluster.CheckAsync((int)hung, "ready")).Description);
        Assert.Single(runs, run => run.Replica == hung);
        release.SetResult();
        await cluster.StartAllAsync();
    }

    /// <summary>Fails until it has been tried on three replicas.</summary>
    internal sealed class Picky(Engine engine, ConcurrentQueue<Run> runs) : ILeaderService
    {
        public Task RunAsync(Leadership leadership, CancellationToken cancellationToken)
        {
            runs.Enqueue(new(engine.Replica, leadership.FencingToken));
            ArgumentOutOfRangeException.ThrowIfLessThan(runs.DistinctBy(static run => run.Replica).Count(), 3);
            return Task.CompletedTask;
        }
    }

    /// <summary>The cluster's first run hangs.</summary>
    internal sealed class Deaf(Engine engine, ConcurrentQueue<Run> runs, TaskCompletionSource release) : ILeaderService
    {
        public Task RunAsync(Leadership leadership, CancellationToken cancellationToken)
        {
            runs.Enqueue(new(engine.Replica, leadership.FencingToken));
            return runs.Count == 1 ? release.Task : Task.CompletedTask;
        }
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
