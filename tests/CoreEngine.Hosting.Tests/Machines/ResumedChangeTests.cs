using System;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Members.Changes;
using CoreEngine.Model;
using Xunit;
using StuckOwner = CoreEngine.Hosting.Tests.Machines.ReplicaChangeTests.StuckOwner;

namespace CoreEngine.Hosting.Tests.Machines;

/// <summary>A coordinator returns with a stored change after the cluster has moved on.</summary>
public sealed class ResumedChangeTests
{
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_resumed_removal_spares_a_new_machine_with_the_same_ID()
    {
        await using var cluster = new HostCluster(4, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        await LoseCoordinatorAsync(cluster, [], [4]);
        _ = await cluster.ChangeAsync(2, [], [4]);
        await cluster.StopAsync([4], losesDisks: true);
        await cluster.StartAsync([4], [1, 2, 3, 4], joins: true);
        _ = await cluster.ChangeAsync(2, [4], []);

        await ResumeInVainAsync(cluster);

        Assert.Equal([1, 2, 3, 4], Fleet.VotersOf(cluster.Tally(2, "a").Group));
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(4u, true)]
    [InlineData(1u, false)]
    public async Task A_coordinator_that_is_outside_abandons_its_change_to_be_taken_back(uint leaving, bool isReplaced)
    {
        await using var cluster = new HostCluster(4, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        await LoseCoordinatorAsync(cluster, [], [leaving]);
        if (isReplaced)
        {
            await ReplaceDirectoryForAWhileAsync(cluster);
        }
        else
        {
            _ = await cluster.ChangeAsync(2, [], [1]);
        }

        await cluster.StartAsync([1], [1, 2, 3, 4]);
        Assert.NotNull(cluster.Engine(1).PendingReplicaChange);
        _ = await cluster.ChangeAsync(2, [1], isReplaced ? [1] : []);

        Assert.Null(cluster.Engine(1).PendingReplicaChange);
        Assert.False(File.Exists(Path.Combine(cluster.DirectoryOf(1), "replica-change.json")));
        Assert.Equal([1, 2, 3, 4], Fleet.VotersOf(cluster.Tally(2, "a").Group));
        Assert.Equal(1, await cluster.CountAsync(1, "a"));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("runs")]
    [InlineData("restarts")]
    [InlineData("is new")]
    public async Task A_resumed_addition_ends_if_its_machine_was_retired(string machine)
    {
        await using var cluster = new HostCluster(4, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAsync([1, 2, 3], [1, 2, 3]);
        _ = await cluster.CountAsync(1, "a");
        await cluster.StartAsync([4], [1, 2, 3, 4], joins: true);
        await LoseCoordinatorAsync(cluster, [4], []);
        _ = await cluster.ChangeAsync(2, [], [4]);
        if (machine != "runs")
        {
            await cluster.StopAsync([4], losesDisks: machine == "is new");
            await cluster.StartAsync([4], [1, 2, 3, 4], joins: true);
        }

        await ResumeInVainAsync(cluster);

        Assert.Equal([1, 2, 3], cluster.Engine(2).Members.Select(static it => it.Replica));
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_addition_ends_if_neither_it_nor_its_machine_has_heard_of_the_retirement(bool restarts)
    {
        await using var cluster = new HostCluster(4, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAsync([1, 2, 3], [1, 2, 3]);
        _ = await cluster.CountAsync(1, "a");

        // A replica learns of its removal when it campaigns.
        cluster.Settings["ElectionMin"] = "3s";
        cluster.Settings["ElectionMax"] = "4s";
        await cluster.StartAsync([4], [1, 2, 3, 4], joins: true);
        Engine coordinator = cluster.Engine(1);
        var owner = new StuckOwner();
        using IDisposable stuck = coordinator.Register(owner);
        ChangePlan plan = ReplicaChanges.PlanOf(coordinator.Host, new([cluster.PeerOf(4)], []));
        var port = new LatePort(new ChangePort(coordinator.Host, default));
        var run = new ChangeRun(coordinator.Host, port, plan, default);
        string stored = "";
        await Polling.UntilAsync(async () => await run.PassAsync(Store) == "stuck");
        if (restarts)
        {
            plan = JsonSerializer.Deserialize(stored, ChangeJson.Default.ChangePlan)!;
            run = new(coordinator.Host, port, plan with { IsResumed = true }, default);
        }

        owner.Obstacle = null;
        port.Meanwhile = new(() => cluster.ChangeAsync(2, [], [4]));
        string? left = null;
        await Polling.UntilAsync(async () => run.OutcomeAfter(left = await run.PassAsync(Store)) is not null);

        Assert.Equal([1, 2, 3], Fleet.VotersOf(cluster.Tally(2, "a").Group));
        Assert.Equal(ChangeRun.Superseded, left);

        void Store(ChangePlan? latest) => stored = JsonSerializer.Serialize(latest!, ChangeJson.Default.ChangePlan);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_plan_that_is_stored_while_its_newcomer_is_down_resumes()
    {
        await using var cluster = new HostCluster(4, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAsync([1, 2, 3], [1, 2, 3]);
        _ = await cluster.CountAsync(1, "a");
        await cluster.StartAsync([4], [1, 2, 3, 4], joins: true);
        Engine coordinator = cluster.Engine(1);
        var owner = new StuckOwner();
        using IDisposable stuck = coordinator.Register(owner);
        ChangePlan plan = ReplicaChanges.PlanOf(coordinator.Host, new([cluster.PeerOf(4)], []));
        var port = new ChangePort(coordinator.Host, default);
        var run = new ChangeRun(coordinator.Host, port, plan, default);
        await Polling.UntilAsync(async () => await PassAsync() == "stuck");
        await cluster.StopAsync(4);
        await Polling.UntilAsync(async () => (await PassAsync())!.Contains("not connected", StringComparison.Ordinal));

        // Any pass may store the plan, such as one that sees a second newcomer join.
        run = new(coordinator.Host, port, plan with { IsResumed = true }, default);
        owner.Obstacle = null;
        await cluster.StartAsync([4], [1, 2, 3, 4], joins: true);
        string? left = null;
        await Polling.UntilAsync(async () => run.OutcomeAfter(left = await PassAsync()) is not null);

        Assert.Null(left);

        Task<string?> PassAsync() => run.PassAsync(static _ => { });
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_resumed_addition_neither_ends_nor_blocks_a_later_change_of_its_newcomer(bool isRetired)
    {
        await using var cluster = new HostCluster(4, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAsync([1, 2, 3], [1, 2, 3]);
        _ = await cluster.CountAsync(1, "a");
        await cluster.StartAsync([4], [1, 2, 3, 4], joins: true);
        await LoseCoordinatorAsync(cluster, [4], []);
        _ = await cluster.ChangeAsync(2, [4], isRetired ? [1] : []);
        var holder = new StuckOwner();
        using IDisposable held = cluster.Engine(4).Register(holder);
        Task<ReplicaChangeResult> later = cluster.TryChangeAsync(4, [], [3]);
        await Polling.UntilAsync(() => cluster.Engine(4).PendingReplicaChange?.Status == "stuck");

        await cluster.StartAsync([1], [1, 2, 3, 4]);
        await Polling.UntilAsync(() => later.IsCompleted
            || WaitsBecause(cluster, isRetired ? "was retired" : "replica 4 coordinates another change"));
        holder.Obstacle = null;

        Assert.Equal($"Done. The members are [{(isRetired ? "" : "1, ")}2, 4].", (await later).Message);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_replaced_coordinator_reports_that_instead_of_a_lost_quorum()
    {
        await using var cluster = new HostCluster(4, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        await LoseCoordinatorAsync(cluster, [], [4]);
        await ReplaceDirectoryForAWhileAsync(cluster);

        await cluster.StartAsync([1], [1, 2, 3, 4]);

        await Polling.UntilAsync(() => WaitsBecause(cluster, "another one has replaced it"));
        Assert.Equal([1, 2, 3, 4], Fleet.VotersOf(cluster.Tally(2, "a").Group));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Two_resumed_changes_finish_one_after_the_other()
    {
        await using var cluster = new HostCluster(5, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        await LoseCoordinatorAsync(cluster, [], [4]);
        await LoseCoordinatorAsync(cluster, [], [5], at: 2);

        await cluster.StartAsync([1, 2], [1, 2, 3, 4, 5]);
        await Polling.UntilAsync(() => WaitsBecause(cluster, "replica 1 coordinates another change", at: 2));
        using IDisposable first = cluster.Engine(1).Register(new StuckOwner { Obstacle = null });
        using IDisposable second = cluster.Engine(2).Register(new StuckOwner { Obstacle = null });

        await Polling.UntilAsync(() => cluster.Engine(2).PendingReplicaChange is null);
        Assert.Null(cluster.Engine(1).PendingReplicaChange);
        Assert.Equal([1, 2, 3], Fleet.VotersOf(cluster.Tally(2, "a").Group));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_resumed_change_takes_no_step_while_it_misses_a_voter()
    {
        await using var cluster = new HostCluster(5, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAsync([1, 2, 3, 4], [1, 2, 3, 4]);
        _ = await cluster.CountAsync(1, "a");
        await LoseCoordinatorAsync(cluster, [], [1, 4]);
        _ = await cluster.ChangeAsync(2, [], [1]);
        await cluster.StartAsync([5], [2, 3, 4, 5], joins: true);
        _ = await cluster.ChangeAsync(2, [5], []);

        await cluster.StartAsync([1], [1, 2, 3, 4]);

        await Polling.UntilAsync(() => WaitsBecause(cluster, "has yet to learn that replica 5 was added"));
        Assert.Equal([2, 3, 4, 5], Fleet.VotersOf(cluster.Tally(2, "a").Group));
    }

    private static bool WaitsBecause(HostCluster cluster, string cause, int at = 1) =>
        cluster.Engine(at).PendingReplicaChange?.Status.Contains(cause, StringComparison.Ordinal) == true;

    /// <summary>Stops a replica while it coordinates a change that has added its newcomers.</summary>
    private static async Task LoseCoordinatorAsync(HostCluster cluster, int[] add, uint[] remove, int at = 1)
    {
        using IDisposable stuck = cluster.Engine(at).Register(new StuckOwner());
        Task<ReplicaChangeResult> change = cluster.TryChangeAsync(at, add, remove);
        await Polling.UntilAsync(() => cluster.Engine(at).PendingReplicaChange?.Status == "stuck");
        await cluster.StopAsync(at);
        Assert.Equal(Outcome.Unknown, (await change).Outcome);
    }

    /// <summary>An empty directory replaces that of the stopped replica 1, which is then put back.</summary>
    private static async Task ReplaceDirectoryForAWhileAsync(HostCluster cluster)
    {
        string directory = cluster.DirectoryOf(1);
        Directory.Move(directory, $"{directory}.volume");
        await cluster.StartAsync([1], [1, 2, 3, 4], joins: true);
        _ = await cluster.ChangeAsync(2, [1], [1]);
        await cluster.StopAsync([1], losesDisks: true);
        Directory.Move($"{directory}.volume", directory);
    }

    private static async Task ResumeInVainAsync(HostCluster cluster)
    {
        await cluster.StartAsync([1], [1, 2, 3, 4]);
        using IDisposable owner = cluster.Engine(1).Register(new StuckOwner { Obstacle = null });
        await Polling.UntilAsync(() => cluster.Engine(1).PendingReplicaChange is null);
        Assert.False(File.Exists(Path.Combine(cluster.DirectoryOf(1), "replica-change.json")));
    }

    /// <summary>Outdates the members that a coordinator has read, before its next call.</summary>
    private sealed class LatePort(IChangePort port) : IChangePort
    {
        internal Lazy<Task> Meanwhile { get; set; } = new(Task.CompletedTask);

        public async Task<CallResult> CallAsync(uint replica, byte[] request, TimeSpan timeout)
        {
            await Meanwhile.Value;
            return await port.CallAsync(replica, request, timeout);
        }

        public Task<ulong> InspectAsync(Func<ulong> inspect) => port.InspectAsync(inspect);

        public Task<bool> IsListeningAsync(Peer peer, TimeSpan timeout) => port.IsListeningAsync(peer, timeout);
    }
}
