using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Simulation.Engines;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace CoreEngine.Hosting.Tests;

[Replicated]
internal sealed partial class Terms
{
    private readonly Table<int, ulong> _terms = [];

    [Command]
    public ulong Record(CommandContext context) => _terms[_terms.Count] = context.Term;

    [Query]
    public ulong[] All() => [.. _terms.Values];
}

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

    /// <summary>An idle leader notices a partition later than one that has just been elected.</summary>
    [SimulatedTheory]
    [InlineData(100)]
    [InlineData(20_000)]
    public async Task A_job_starts_only_after_that_of_a_leader_that_is_cut_off_was_cancelled(int idleMs)
    {
        var spans = new ConcurrentQueue<Span>();
        await using var cluster = new HostCluster(3, it => it.AddLeaderService<Timed>().Services.AddSingleton(spans));
        await cluster.StartAllAsync();
        await UntilAsync(() => !spans.IsEmpty);
        for (int round = 0; round < 4; round++)
        {
            await Ambient.Delay(idleMs);
            Span old = spans.Last();
            var address = (IPEndPoint)cluster.PeerOf(old.Replica).EndPoint;
            VirtualNetwork.Machine machine = VirtualEnvironment.Current.Network.MachineAt(address);
            machine.Partition = 1;
            await UntilAsync(() => spans.Last() != old);
            Assert.True(old.End < spans.Last().Start, $"{old.End:O} is not before {spans.Last().Start:O}");
            machine.Partition = 0;
            await cluster.StartAllAsync();
        }
    }

    [SimulatedTheory]
    [InlineData(1, false)]
    [InlineData(3, false)]
    [InlineData(5, true)]
    public async Task A_job_starts_at_once_in_a_new_cluster_and_after_a_handover(int size, bool isOneDown)
    {
        var spans = new ConcurrentQueue<Span>();
        await using var cluster = new HostCluster(
            size, it => it.AddGroup<Tally>("a").AddLeaderService<Timed>("a").Services.AddSingleton(spans));
        cluster.Settings["CloseTimeout"] = null;
        await Task.WhenAll(Enumerable.Range(1, size).Select(cluster.StartAsync));
        _ = await cluster.Group<Tally>().Group.WaitForLeaderAsync();
        await Ambient.Delay(200);
        Span first = Assert.Single(spans);
        await (isOneDown ? cluster.StopAsync((first.Replica % size) + 1) : Task.CompletedTask);
        await Ambient.Delay(2000);

        await cluster.StopAsync(first.Replica);
        await (size == 1 ? cluster.StartAsync(1) : Task.CompletedTask);
        await Ambient.Delay(200);
        Assert.Equal(2, spans.Count);
        Assert.True(first.End <= spans.Last().Start);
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

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_jobs_commands_take_effect_only_in_its_term(bool leadsAgain)
    {
        var script = new Overstay();
        await using var cluster = new HostCluster(3, it => it.AddGroup<Terms>("a").AddGroup<Tally>("b")
            .AddLeaderService<Overstaying>("a").Services.AddSingleton(script));
        await cluster.StartAllAsync();
        (uint first, ulong token) = await script.Started.Task;
        IGroup<Terms> terms = cluster.Group<Terms>((int)first);
        foreach (uint leader in leadsAgain ? [(first % 3) + 1, first] : (uint[])[(first % 3) + 1])
        {
            await UntilAsync(async () =>
                (await terms.Group.TransferLeadershipAsync(leader, TimeSpan.FromSeconds(5))).IsDone);
        }

        script.Resumed.SetResult();
        Receipt[] late = await script.Ended.Task;
        Assert.All(late[..^1], static it => Assert.Contains("its term is over", it.Refusal.Statement));
        Assert.Equal(Model.Outcome.Committed, late[^1].Outcome);
        ulong now = (await terms.RecordAsync()).Reply;
        Assert.Equal([token, now], (await terms.AllAsync()).Value!);
    }

    internal sealed class Overstay
    {
        internal TaskCompletionSource<(uint, ulong)> Started { get; } = new();

        internal TaskCompletionSource Resumed { get; } = new();

        internal TaskCompletionSource<Receipt[]> Ended { get; } = new();
    }

    /// <summary>The first run sends commands after its term, in each way. The last one is for another group.</summary>
    internal sealed class Overstaying(Engine engine, IGroup<Terms> terms, IGroup<Tally> other, Overstay script)
        : ILeaderService
    {
        public async Task RunAsync(Leadership leadership, CancellationToken cancellationToken)
        {
            if (script.Started.Task.IsCompleted)
            {
                return;
            }

            CancellationToken none = CancellationToken.None;
            _ = (await terms.RecordAsync(none)).EnsureSuccess();
            await using Session session = await terms.Group.OpenSessionAsync(cancellationToken: none);
            script.Started.SetResult((engine.Replica, leadership.FencingToken));
            await script.Resumed.Task;
            script.Ended.SetResult(
            [
                (await terms.RecordAsync(none)).Receipt,
                (await terms.RecordAsync(IdempotencyKey.Of("late", TimeSpan.FromMinutes(1)), none)).Receipt,
                (await terms.RecordAsync(session, none)).Receipt,
                (await Task.Run(async () => await terms.RecordAsync(none), none)).Receipt,
                (await other.ProposeAsync(new Add("a"), none)).Receipt,
            ]);
        }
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

    internal sealed class Span(int replica)
    {
        internal int Replica => replica;

        internal DateTimeOffset Start { get; } = Ambient.UtcNow;

        internal DateTimeOffset? End { get; set; }
    }

    internal sealed class Timed(Engine engine, ConcurrentQueue<Span> spans) : ILeaderService
    {
        public async Task RunAsync(Leadership leadership, CancellationToken cancellationToken)
        {
            var span = new Span((int)engine.Replica);
            spans.Enqueue(span);
            await Task.Delay(-1, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            span.End = Ambient.UtcNow;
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
