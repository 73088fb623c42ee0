// Goal: during a deployment no call fails that an old release could run, and no running member meets a row that it
// cannot read. Method: three replicas in memory, on virtual time, restart with other classes between calls.
using System;
using System.Threading.Tasks;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class RowDeploymentTests
{
    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_release_that_fills_a_new_member_rolls_in_without_a_failed_call(bool prefersFirst)
    {
        await using RowCluster cluster = await StartAsync(options => !prefersFirst ? options : options with
        {
            Zone = $"z{options.Replica}",
            PreferredZones = ["z1"],
        });
        for (uint replica = 1; replica <= 3; replica++)
        {
            await DeployAsync(cluster, replica, new Shop.Active());
            await LeadAsync(cluster, replica);
            IGroup<Shop.Active> shop = cluster[1].As<Shop.Active>();
            _ = (await shop.PutAsync($"{replica}", 10)).EnsureSuccess();
            ulong term = cluster[1].Status.Term;
            await Ambient.Delay(TimeSpan.FromMinutes(2));

            Assert.Equal(replica == 3, (await shop.IsActiveAsync($"{replica}")).Value);
            Assert.True(replica == 3 || term == cluster[1].Status.Term);
            cluster.AssertHealthy();
        }

        Assert.Equal(730, (await cluster[3].As<Shop.Active>().TotalAsync()).Value);
        Assert.Equal(prefersFirst ? 1u : 3u, await cluster.LeaderAsync());
    }

    [SimulatedFact]
    public async Task Calls_keep_their_order_across_the_handover()
    {
        await using RowCluster cluster = await StartAsync();
        await DeployAsync(cluster, 1, new Shop.Active());
        await LeadAsync(cluster, 1);
        IGroup<Shop.First> shop = cluster[2].As<Shop.First>();
        var calls = new Task<CommandResult<ValueTuple>>[50];
        for (int at = 0; at < calls.Length; at++)
        {
            calls[at] = shop.PutAsync("ann", at).AsTask();
        }

        Assert.All(await Task.WhenAll(calls), static it => it.EnsureSuccess());
        Assert.Equal(49, (await shop.TotalAsync()).Value);
    }

    [SimulatedFact]
    public async Task A_member_that_returns_with_the_old_release_pauses_and_holds_nothing_back()
    {
        await using RowCluster cluster = await StartAsync();
        await DeployAsync(cluster, 1, new Shop.Active());
        await DeployAsync(cluster, 2, new Shop.Active());
        await cluster.Engines[3].DisposeAsync();
        await LeadAsync(cluster, 1);
        IGroup<Shop.Active> shop = cluster[1].As<Shop.Active>();
        _ = (await shop.PutAsync("bob", 70)).EnsureSuccess();

        await DeployAsync(cluster, 3, new Shop.First());
        Assert.Contains("$.LastActivity has data", Assert.Single(cluster[3].Problems));
        await LeadAsync(cluster, 2);
        _ = (await shop.PutAsync("eve", 7)).EnsureSuccess();
        Assert.Equal(2u, await cluster.LeaderAsync());

        await DeployAsync(cluster, 3, new Shop.Active());
        Assert.Equal(777, (await cluster[3].As<Shop.Active>().TotalAsync()).Value);
        cluster.AssertHealthy();
    }

    [SimulatedFact]
    public async Task A_release_that_refuses_its_snapshot_holds_nothing_back()
    {
        await using RowCluster cluster = await StartAsync();
        await DeployAsync(cluster, 1, new Shop.Active());
        await DeployAsync(cluster, 2, new Shop.Active());
        Assert.True((await cluster[3].SnapshotAsync()).IsTaken);
        await DeployAsync(cluster, 3, new Shop.MemberRenamed());

        Assert.NotNull(cluster[3].Fault);
        _ = (await cluster[1].As<Shop.Active>().PutAsync("bob", 70)).EnsureSuccess();
    }

    [SimulatedFact]
    public async Task A_write_is_refused_if_it_does_not_fit_a_member_that_was_rolled_back()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Shop.First());
        await DeployAsync(cluster, static () => new Shop.Renamed());
        await DeployAsync(cluster, 3, new Shop.First());
        await LeadAsync(cluster, 1);
        IGroup<Shop.Renamed> shop = cluster[1].As<Shop.Renamed>();

        _ = (await shop.PutAsync("ann", 700)).EnsureSuccess();
        Assert.Equal(new(RefusalCode.NotDeployed, 3), (await shop.PutAsync("noted", 1)).Receipt.Refusal);
        Assert.Equal(700, (await cluster[3].As<Shop.First>().TotalAsync()).Value);
        await DeployAsync(cluster, 3, new Shop.Renamed());
        _ = (await shop.PutAsync("noted", 1)).EnsureSuccess();
        cluster.AssertHealthy();
    }

    [SimulatedFact]
    public async Task A_write_that_was_rolled_back_leaves_no_absent_member_behind()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Shop.First());
        await DeployAsync(cluster, static () => new Shop.Renamed());
        await DeployAsync(cluster, 2, new Shop.First());
        await DeployAsync(cluster, 3, new Shop.First());
        await LeadAsync(cluster, 1);
        IGroup<Shop.Renamed> shop = cluster[1].As<Shop.Renamed>();
        await cluster.Engines[2].DisposeAsync();
        await Ambient.Delay(TimeSpan.FromSeconds(10));
        Assert.Equal(new(RefusalCode.NotDeployed, 3), (await shop.PutAsync("noted", 1)).Receipt.Refusal);

        // The calls keep the leader's executor, and with it what it knows of replica 2.
        Task restart = cluster.RestartAsync(2, new Shop.First());
        for (int call = 0; call < 50; call++)
        {
            _ = (await shop.PutAsync("ann", call)).EnsureSuccess();
            await Ambient.Delay(100);
        }

        await restart;
        Assert.Equal(new(RefusalCode.NotDeployed, 2), (await shop.PutAsync("noted", 1)).Receipt.Refusal);
    }

    [SimulatedFact]
    public async Task A_new_table_gets_its_initial_rows_once_every_member_has_it()
    {
        await using RowCluster cluster = await StartAsync();
        for (uint replica = 1; replica <= 3; replica++)
        {
            await DeployAsync(cluster, replica, new Shop.Seeded());
            await LeadAsync(cluster, 1);
            _ = (await cluster[1].As<Shop.Seeded>().PutAsync("bob", 70)).EnsureSuccess();

            Assert.Equal(replica == 3, await cluster.LeaderAsync() == 1);
            Assert.Equal(19, (await cluster[1].As<Shop.Seeded>().RateAsync()).Value);
            cluster.AssertHealthy();
        }
    }

    [SimulatedFact]
    public async Task A_version_whose_migration_throws_can_be_rolled_back_or_fixed()
    {
        await using RowCluster cluster = await StartAsync();
        await DeployAsync(cluster, static () => new Shop.Rekeying(fails: true));
        Assert.Contains("no number", Assert.Single(cluster[await cluster.LeaderAsync()].Problems));
        _ = (await cluster[1].As<Shop.Rekeying>().PutAsync("bob", 70)).EnsureSuccess();
        Assert.Equal((0, 2, 0), (await cluster[2].As<Shop.Rekeying>().CountsAsync()).Value);

        await DeployAsync(cluster, static () => new Shop.First());
        _ = (await cluster[1].As<Shop.First>().PutAsync("eve", 7)).EnsureSuccess();
        cluster.AssertHealthy();

        await DeployAsync(cluster, static () => new Shop.Rekeying());
        Assert.Equal((1, 0, 3), (await cluster[2].As<Shop.Rekeying>().CountsAsync()).Value);
        cluster.AssertHealthy();
    }

    private static async Task<RowCluster> StartAsync(Func<EngineOptions, EngineOptions>? configure = null)
    {
        RowCluster cluster = await RowCluster.StartAsync(static () => new Shop.First(), configure: configure);
        _ = (await cluster[1].As<Shop.First>().PutAsync("ann", 700)).EnsureSuccess();
        return cluster;
    }

    private static async Task DeployAsync(RowCluster cluster, Func<IStateMachine> create)
    {
        for (uint replica = 1; replica <= 3; replica++)
        {
            await DeployAsync(cluster, replica, create());
        }
    }

    private static async Task DeployAsync(RowCluster cluster, uint replica, IStateMachine machine)
    {
        _ = await cluster.RestartAsync(replica, machine);
        await Ambient.Delay(TimeSpan.FromSeconds(10));
    }

    private static async Task LeadAsync(RowCluster cluster, uint replica)
    {
        _ = await cluster[replica].WaitForLeaderAsync();
        TransferResult result = await cluster[replica].TransferLeadershipAsync(replica, TimeSpan.FromSeconds(5));
        Assert.Equal(default, result.Refusal);
    }
}
