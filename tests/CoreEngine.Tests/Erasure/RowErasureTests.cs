// Goal: a deleted row's key and value leave the files of a class whose commands run at the leader.
// Method: whole engines in virtual time, and a search of their directories' bytes.
using System;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Rows;
using CoreEngine.Typed.Rows;
using Xunit;
using static CoreEngine.Tests.Erasure.NotesCluster;

namespace CoreEngine.Tests.Erasure;

public sealed class RowErasureTests
{
    [SimulatedFact]
    public async Task Deleted_rows_leave_every_file_and_a_retry_does_not_run_again()
    {
        await using var cluster = new DiskCluster(3);
        foreach (uint id in cluster.Replicas)
        {
            _ = await cluster.StartEngineAsync(id);
            _ = await cluster.StartGroupAsync(id, new Customers(), GroupOptions.Raft());
        }

        IGroup<Customers> customers = cluster.Group(2).As<Customers>();
        var key = new IdempotencyKey(1, 1, TimeSpan.FromHours(1));
        _ = await cluster.RetryAsync(() => customers.AddAsync(Kept), static it => it.Status == CommandStatus.Applied);
        _ = (await customers.AddAsync(Secret)).EnsureSuccess();
        Assert.True((await cluster.Group(2).SnapshotAsync()).IsTaken);
        Assert.Equal(Secret, (await customers.ForgetAsync(Secret, key)).Reply);
        Assert.NotEmpty(FileSearch.Find(cluster.Root.Path, Secret));

        _ = (await customers.Group.EraseHistoryAsync()).EnsureSuccess();

        Assert.Empty(FileSearch.Find(cluster.Root.Path, Secret));
        Assert.Equal(CommandStatus.ReplyLost, (await customers.ForgetAsync(Secret, key)).Status);
        Assert.Equal(Kept, (await customers.ForgetAsync(Kept)).Reply);
    }

    [SimulatedFact]
    public async Task What_a_migration_removes_leaves_every_file_once_no_release_needs_it()
    {
        const int Rows = (2 * MigrationSweep.RowsMax) + 7;
        await using var cluster = new DiskCluster(3);
        foreach (uint id in cluster.Replicas)
        {
            _ = await cluster.StartEngineAsync(id);
            _ = await cluster.StartGroupAsync(id, new Wallets.WithCards(), GroupOptions.Raft());
        }

        _ = await cluster.RetryAsync(
            () => cluster.Group(3).As<Wallets.WithCards>().FillAsync(Rows, Secret),
            static it => it.Status == CommandStatus.Applied);
        await DeployAsync(1);
        await DeployAsync(2);
        foreach (uint id in cluster.Replicas)
        {
            ReplicaChangeResult early = await cluster.Group(id).EraseHistoryAsync();
            Assert.Equal(Outcome.Refused, early.Outcome);
            Assert.Contains("Finish the deployment", early.Message);
        }

        Assert.Equal(Secret, (await cluster.Group(3).As<Wallets.WithCards>().CardOfAsync(Rows - 1)).Value);
        await DeployAsync(3);
        uint follower = 1 + (await cluster.Group(1).WaitForLeaderAsync() % 3);
        _ = (await cluster.Group(follower).EraseHistoryAsync()).EnsureSuccess();

        Assert.Empty(FileSearch.Find(cluster.Root.Path, Secret));
        await DeployAsync(1);
        Assert.Equal(2 * Rows, (await cluster.Group(1).As<Wallets.WithoutCards>().CountMigratedOnceAsync()).Value);

        async Task DeployAsync(uint id)
        {
            await cluster.StopAsync(id);
            _ = await cluster.StartEngineAsync(id);
            _ = await cluster.StartGroupAsync(id, new Wallets.WithoutCards(), GroupOptions.Raft());
            await Ambient.Delay(TimeSpan.FromSeconds(3));
        }
    }

    [SimulatedFact]
    public async Task A_migration_that_throws_refuses_the_erasure_and_a_repeat_skips_no_row()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Wallets.WithCards(), replicas: 1);
        _ = (await cluster[1].As<Wallets.WithCards>().FillAsync(9, Secret)).EnsureSuccess();
        int left = int.MaxValue;
        Group group = await cluster.RestartAsync(1, new Wallets.WithoutCards(() => left-- <= 0));
        Assert.Equal(18, (await group.As<Wallets.WithoutCards>().CountMigratedOnceAsync()).Value);

        left = 5;
        Assert.Contains("could not be migrated", (await group.EraseHistoryAsync()).Message);
        left = int.MaxValue;
        _ = (await group.EraseHistoryAsync()).EnsureSuccess();
        Assert.Equal(0, Wallets.CountStored(group, Secret));
    }
}

[Replicated]
internal sealed partial class Customers
{
    private const int Rows = 500;

    private readonly Table<string, string> _addresses = [];

    /// <summary>Fills several pages, so that some keys separate them.</summary>
    [Command]
    public void Add(string name)
    {
        for (int row = 0; row < Rows; row++)
        {
            _addresses[$"{name}{row}"] = name;
        }
    }

    [Command]
    public string Forget(string name)
    {
        string address = _addresses[$"{name}0"];
        for (int row = 0; row < Rows; row++)
        {
            _ = _addresses.Remove($"{name}{row}");
        }

        return address;
    }
}
