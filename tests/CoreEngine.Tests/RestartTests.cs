using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;
// Goal: a Raft group that reopens without a quorum does not go back. Method: partitions of an in-memory cluster.

namespace CoreEngine.Tests;

public sealed class RestartTests
{
    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task StaleBackup_AfterACleanStop_HasWhatWasApplied(bool closesGroup)
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync();
        Group group = (await cluster.OpenGroupAsync("test", static () => new RecordingMachine()))[1];
        ulong index = await CommitAsync(group);
        cluster.Partition(1);
        if (closesGroup)
        {
            await cluster[1].CloseGroupAsync(group.Number);
        }

        Engine engine = closesGroup ? cluster[1] : await cluster.RestartAsync(1);
        _ = await engine.OpenGroupAsync("test", new RecordingMachine(), GroupOptions.Raft());
        BackupSummary backup = await engine.BackupAsync(Stream.Null, allowStale: true);

        Assert.InRange(Assert.Single(backup.Items).Index, index, ulong.MaxValue);
        Assert.Empty(backup.Warnings);
    }

    [SimulatedFact]
    public async Task CleanStop_IsRecordedByALeaderWhoseHandoverFails()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(
            3, static options => options with { CloseTimeout = TimeSpan.FromMilliseconds(100) });
        var groups = await cluster.OpenGroupAsync("test", static () => new RecordingMachine());
        _ = await CommitAsync(groups[1]);
        uint replica = groups[1].Status.Leader;
        Group leader = groups[replica];
        ulong index = await CommitAsync(leader);

        await Task.WhenAll(
            groups.Keys.Where(id => id != replica).Select(id => cluster[id].CloseGroupAsync(leader.Number)));
        await cluster[replica].CloseGroupAsync(leader.Number);
        cluster.Partition(replica);
        Group alone = await cluster[replica].OpenGroupAsync("test", new RecordingMachine(), GroupOptions.Raft());

        Assert.InRange((await alone.ReadAsync(Read.Local)).Index, index, ulong.MaxValue);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task StaleBackup_AfterAFault_WarnsThatItHasOnlyTheSnapshot()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync();
        Group group = (await cluster.OpenGroupAsync("test", static () => new RecordingMachine()))[1];
        _ = await CommitAsync(group);
        Assert.True((await group.SnapshotAsync()).IsTaken);
        await group.WaitAsync(Frontier.Durable, await CommitAsync(group));
        cluster.Partition(1);
        group.Runtime.Context.RecordFault(new EngineFault("injected", null));

        Engine engine = await cluster.RestartAsync(1);
        group = await engine.OpenGroupAsync("test", new RecordingMachine(), GroupOptions.Raft());
        using var file = new MemoryStream();
        BackupSummary backup = await engine.BackupAsync(file, allowStale: true);

        // The command line prints the warnings that it finds in the file.
        file.Position = 0;
        Assert.Equal(backup.Warnings, (await Engine.VerifyBackupAsync(file)).Warnings);
        Assert.Matches("'test'.*may lack", Assert.Single(backup.Warnings));
        Assert.Equal(RefusalCode.NotReached, (await group.ReadAsync(Read.Local)).Refusal.Code);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task CleanStop_CoversMoreGroupsThanOneBatchHolds()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(2);
        GroupOptions[] all =
            [.. Enumerable.Range(1, LogFormat.RunsMax + 8).Select(id => GroupOptions.Raft() with { Group = (uint)id })];
        Group[][] open = await Task.WhenAll(OpenAsync(cluster[1]), OpenAsync(cluster[2]));
        await Task.WhenAll(open[0].Select(static async group => await group.WaitAsync(Frontier.Applied, 1)));
        cluster.Partition(1);

        foreach (Group group in await OpenAsync(await cluster.RestartAsync(1)))
        {
            Assert.NotEqual(0UL, (await group.ReadAsync(Read.Local)).Index);
        }

        Task<Group[]> OpenAsync(Engine engine) => Task.WhenAll(all.Select(
            async options => await engine.OpenGroupAsync($"g{options.Group}", new RecordingMachine(), options)));
    }

    private static async Task<ulong> CommitAsync(Group group)
    {
        Receipt receipt = await group.ProposeAsync(new byte[8]);
        Assert.Equal(Outcome.Committed, receipt.Outcome);
        return receipt.Coordinate.Index;
    }
}
