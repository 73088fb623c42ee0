// Goal: a SQLite replica recovers from a lost file and from a faulty release, and votes after a rollback.
using System;
using System.IO;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Releases;

public class DatabaseFileTests
{
    [SimulatedFact]
    public async Task A_replica_whose_file_is_deleted_stops_and_a_restart_rebuilds_it()
    {
        await using Deployment service = await StartAsync(new());
        if (OperatingSystem.IsWindows())
        {
            _ = Assert.Throws<IOException>(() => File.Delete(service.DatabaseOf(3)));
            return;
        }

        File.Delete(service.DatabaseOf(3));
        Assert.Equal("7", (await service.SendAsync(1, new Deposit(2))).Reply);
        Assert.Contains("3.db was deleted or replaced", await service.FaultAsync(3), StringComparison.Ordinal);
        await service.DeployAsync<Change>(new(), 3);
        await service.ExpectAsync(7);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_replica_that_is_rolled_back_past_a_migration_pauses_and_votes(bool isDeleted)
    {
        await using Deployment service = await StartAsync(new(Version: 1));
        await service.StopAsync(3);
        if (isDeleted)
        {
            File.Delete(service.DatabaseOf(3));
        }

        await service.DeployAsync<Change>(new(), 3);
        await service.UntilPausedAsync(3);
        await service.StopAsync(2);
        Assert.Equal("1012", (await service.SendAsync(1, new Deposit(1))).Reply);
        await service.DeployAsync<Change>(new(Version: 1), 2, 3);
        await service.ExpectAsync(1012);
    }

    [SimulatedFact]
    public async Task A_new_file_of_an_edited_schema_does_not_block_the_right_release()
    {
        await using Deployment service = await StartAsync(new());
        await service.StopAsync(3);
        File.Delete(service.DatabaseOf(3));
        await service.DeployAsync<Change>(new() { ColumnType = "REAL" }, 3);
        Assert.Contains("Schema was edited", await service.FaultAsync(3), StringComparison.Ordinal);
        await service.DeployAsync<Change>(new(), 3);
        await service.ExpectAsync(5);
    }

    /// <summary>Replica 3 has applied a deposit of 5, and has a snapshot of it.</summary>
    private static async Task<Deployment> StartAsync(Release release)
    {
        Deployment service = await Deployment.StartAsync<Change>(StateKind.Sqlite, false, release);
        Assert.Equal(CommandStatus.Applied, (await service.SendAsync(3, new Deposit(5))).Status);
        await UntilAsync(async () => (await service[3].SnapshotAsync()).IsTaken);
        return service;
    }
}
