// Goal: whatever a SQLite replica does on a full volume, it waits, says why, and goes on without a restart.
using System;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Histories;
using Xunit;

namespace CoreEngine.Hosting.Tests.Releases;

public class DatabaseSpaceTests
{
    /// <summary>Enough for the schema, but not for <see cref="Large"/>.</summary>
    private const int FewPages = 50;
    private const int IoError = 10, CannotOpen = 14;

    /// <summary>Its snapshot is larger than the pipe of a restore.</summary>
    private static readonly Release Large = new(Version: 1)
    {
        Migration = """
            CREATE TABLE more AS WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 20)
            SELECT randomblob(100000) AS bytes FROM n
            """,
    };

    [SimulatedTheory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task A_migration_waits_and_neither_fails_nor_differs(bool isByzantine, bool isSole)
    {
        await using Deployment service = await StartAsync(new(), isByzantine, isSole);
        var volume = new SmallVolume(FewPages);
        await service.DeployAsync<Change>(Large with { Volume = volume }, 1);
        await service.DeployAsync<Change>(Large, service.Replicas[1..]);
        await ExpectWaitAsync(service);
        if (!isSole)
        {
            Assert.Equal("1007", (await service.SendAsync(2, new Deposit(1))).Reply);
        }

        await ExpectRecoveryAsync(service, volume, isSole ? 1005 : 1007);
    }

    [SimulatedTheory]
    [InlineData(1, 0, false)]
    [InlineData(1, 0, true)]
    [InlineData(FewPages, IoError, false)]
    [InlineData(FewPages, IoError, true)]
    [InlineData(FewPages, CannotOpen, false)]
    public async Task An_open_waits(int pages, int error, bool hasSnapshot)
    {
        await using Deployment service = await StartAsync(new());
        await UntilAsync(async () => !hasSnapshot || (await service[1].SnapshotAsync()).IsTaken);
        var volume = new SmallVolume(pages) { OpenError = error };
        await RestartAsync(service, new() { Volume = volume }, losesFile: error == 0);
        await ExpectWaitAsync(service);
        Assert.Equal("6", (await service.SendAsync(2, new Deposit(1))).Reply);
        await ExpectRecoveryAsync(service, volume, 6);
    }

    [SimulatedFact]
    public async Task A_restore_waits()
    {
        await using Deployment service = await StartWithSnapshotAsync();
        var volume = new SmallVolume(FewPages);
        await RestartAsync(service, Large with { Volume = volume }, losesFile: true);
        await ExpectWaitAsync(service);
        Assert.Equal("1012", (await service.SendAsync(2, new Deposit(1))).Reply);
        await ExpectRecoveryAsync(service, volume, 1012);
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(FewPages)]
    public async Task A_replica_that_waits_can_be_restarted(int pages)
    {
        await using Deployment service = await StartWithSnapshotAsync();
        await RestartAsync(service, Large with { Volume = new(pages) }, losesFile: true);
        await ExpectWaitAsync(service);
        await service.DeployAsync<Change>(Large, 1);
        await service.ExpectAsync(1010);
    }

    [SimulatedTheory]
    [InlineData(1, 0, "cannot be opened")]
    [InlineData(FewPages, IoError, "cannot be opened")]
    [InlineData(FewPages, 0, "cannot be restored")]
    public async Task The_same_error_with_ample_space_stops_the_replica(int pages, int error, string fault)
    {
        await using Deployment service = await StartWithSnapshotAsync();
        var volume = new SmallVolume(pages) { OpenError = error, FreeBytes = 1L << 32 };
        await RestartAsync(service, Large with { Volume = volume }, losesFile: true);
        Assert.Contains(fault, await service.FaultAsync(1), StringComparison.Ordinal);
    }

    private static async Task<Deployment> StartAsync(Release release, bool isByzantine = false, bool isSole = false)
    {
        Deployment service = await Deployment.StartAsync<Change>(StateKind.Sqlite, isByzantine, release, isSole);
        await UntilAsync(() => service.MachineOf(1).ActiveApplicationVersion == release.Version);
        Assert.Equal(CommandStatus.Applied, (await service.SendAsync(1, new Deposit(5))).Status);
        return service;
    }

    private static async Task<Deployment> StartWithSnapshotAsync()
    {
        Deployment service = await StartAsync(Large);
        await UntilAsync(async () => (await service[1].SnapshotAsync()).IsTaken);
        return service;
    }

    private static async Task RestartAsync(Deployment service, Release release, bool losesFile)
    {
        await service.StopAsync(1);
        if (losesFile)
        {
            File.Delete(service.DatabaseOf(1));
        }

        await service.DeployAsync<Change>(release, 1);
    }

    private static async Task ExpectWaitAsync(Deployment service)
    {
        await UntilAsync(() => service.HasLogged(1, "Free space") || service[1].Fault is not null);
        await Ambient.Delay(TimeSpan.FromSeconds(5));
        Assert.Null(service[1].Fault?.Reason);
        using var timeout = new CancellationTokenSource();
        Ambient.CancelAfter(timeout, TimeSpan.FromSeconds(2));
        Finding finding = await new GroupHistory(service[1]) { Declaration = "account" }.ProbeAsync(timeout.Token);
        Assert.False(finding.Serves);
        Assert.Matches("the volume of .* is full. Free space", finding.Cause);
    }

    private static async Task ExpectRecoveryAsync(Deployment service, SmallVolume volume, long balance)
    {
        volume.Enlarge();
        await service.ExpectAsync(balance);

        // These commands make the replicas compare their states.
        for (int i = 0; i < 8; i++)
        {
            Assert.Equal($"{balance}", (await service.SendAsync(1, new Deposit(0))).Reply);
        }

        await service.ExpectAsync(balance);
        Assert.Equal(ProgressCondition.None, service[1].ExplainProgress().Failing);
        Assert.DoesNotContain(
            service.Replicas, it => service.HasLogged(it, "has paused") || service.HasLogged(it, "Migration 1 failed"));
    }
}
