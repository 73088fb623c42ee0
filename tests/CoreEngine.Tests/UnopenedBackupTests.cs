// Goal: a full backup holds the groups and numbered documents that are not open on its replica, or fails.
// Method: real engines on virtual time. Each backup is restored into a new cluster, whose state is then read.
using System;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Backup;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests;

public sealed class UnopenedBackupTests
{
    private static readonly IdempotencyKey Key = new(1, 7, TimeSpan.FromHours(1));

    [SimulatedTheory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public async Task AClosedGroup_IsRestoredWithItsLog_IntoOtherMembers(bool hasSnapshot, bool restarts)
    {
        await using Cluster old = await Cluster.OpenAsync(1, QuickClose);
        _ = await old.CommitAsync(1);
        Assert.True(!hasSnapshot || (await old.Group(1).SnapshotAsync()).IsTaken);

        // A change of members, and more entries than a page or a segment holds.
        old.Format(2);
        await old.StartAsync(2);
        await AddAsync(old.Group(1), old, 2, default);
        await old.StopAsync(2);
        Receipt keyed = await old.Group(1).ProposeAsync(RecordingMachine.Command(2), Key);
        for (ulong head = 3; head <= 8; head++)
        {
            _ = await old.CommitAsync(head, 400_000);
        }

        await (restarts ? RestartEmptyAsync(old, 1) : old.Engine(1).CloseGroupAsync(old.Group(1).Number));
        await using Cluster between = Cluster.Unformatted(1, QuickClose);
        _ = await between.RestoreAsync(await TakeAsync(old.Engine(1)));

        // A restored group that is never opened stays in the backups.
        await using Cluster cluster = Cluster.Unformatted(3, static it => QuickClose(it) with { Shards = 2 });
        BackupSummary summary = await cluster.RestoreAsync(await TakeAsync(await between.OpenEngineAsync(1)));
        Assert.True(Assert.Single(summary.Items).Index > keyed.Coordinate.Index);
        await cluster.StartAsync(1);
        await cluster.StopAsync(1);
        await Task.WhenAll(cluster.Replicas.Select(id => cluster.StartAsync(id)));
        _ = await cluster.CommitAsync(9, replica: 2);
        Assert.True((await cluster.Group(2).ProposeAsync(RecordingMachine.Command(2), Key)).IsRepeat);
        Assert.NotEqual(keyed.Coordinate.History, cluster.Group(2).History);
        await cluster.StopAsync(3);
        await cluster.StartAsync(3);
        await AssertHeadsAsync(cluster.Group(3), 9);
        Assert.Equal([1u, 2u, 3u], cluster.Group(3).Members.Members.Select(static it => it.Replica));
    }

    [SimulatedFact]
    public async Task AClosedGroup_IsTakenFromTheReplicaWithItsLatestLog_OnceAQuorumHasClosedIt()
    {
        await using Cluster old = await Cluster.OpenAsync(3, QuickClose);
        _ = await old.CommitAsync(1);
        await AssertHeadsAsync(old.Group(2), 1);
        await old.Engine(1).CloseGroupAsync(old.Group(1).Number);
        _ = await old.LeaderAsync(through: 2);
        _ = await old.CommitAsync(2, 400_000, replica: 2);
        Assert.True((await old.Group(2).SnapshotAsync()).IsTaken);
        _ = await old.CommitAsync(3, replica: 2);
        await AssertFailsAsync(old.Engine(1), "'test' is stored on replica 2 but is not open on this one");

        await old.StopAsync(2, 3);
        await AssertFailsAsync(old.Engine(1), "'test'.*last writes may be only on replica 2 and 3");

        _ = await old.OpenEngineAsync(2);
        await UntilAsync(() => old.Engine(1).Host.Loop.PeerMonitor!.ReachOf(2).IsUp);
        await using Cluster cluster = Cluster.Unformatted(1, QuickClose);
        _ = await cluster.RestoreAsync(await TakeAsync(old.Engine(1)));
        await cluster.StartAsync(1);
        await AssertHeadsAsync(cluster.Group(1), 3);
    }

    [SimulatedFact]
    public async Task ARestoredLog_FormsNoGroupWithEmptyReplicas_AndKeepsItsName()
    {
        await using Cluster cluster = Cluster.Unformatted(3, QuickClose);
        using var backup = new MemoryStream(await TakeClosedAsync());
        _ = await Engine.RestoreAsync(backup, cluster.OptionsOf(1));
        _ = await cluster.OpenEngineAsync(1);
        EngineOpenException renamed = await Assert.ThrowsAsync<EngineOpenException>(
            () => cluster.StartGroupAsync(1, new RecordingMachine(), cluster.GroupOptions, "other"));
        Assert.Contains("restored from a backup", renamed.Message, StringComparison.Ordinal);
        _ = await cluster.StartGroupAsync(1, new RecordingMachine(), cluster.GroupOptions);
        await cluster.StopAsync(1);

        cluster.Format(2);
        cluster.Format(3);
        await Task.WhenAll(cluster.Replicas.Select(id => cluster.StartAsync(id)));
        await Ambient.Delay(10_000);
        Assert.Equal(Outcome.Refused, (await cluster.Group(2).ProposeAsync(RecordingMachine.Command(2))).Outcome);
    }

    [SimulatedFact]
    public async Task ARestoreThatEndedBeforeItsLogs_DoesNotOpen()
    {
        await using Cluster cluster = Cluster.Unformatted(1, QuickClose);
        using var backup = new WatchedStream(await TakeClosedAsync(), cluster.Directory(1));
        _ = await Engine.RestoreAsync(backup, cluster.OptionsOf(1));

        string marker = Assert.Single(backup.SeenBesideTheLog);
        Assert.False(File.Exists(marker));
        await File.WriteAllTextAsync(marker, string.Empty);
        EngineOpenException error = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.OpenEngineAsync(1));
        Assert.Contains("restore was interrupted", error.Message, StringComparison.Ordinal);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task AClosedGroupWithKeys_FailsTheBackup_UntilItIsDeleted(bool restarts)
    {
        await using Cluster old =
            await Cluster.OpenAsync(1, QuickClose, GroupOptions.Raft(Ed25519Keys.Generate(1)[0]));
        Receipt receipt = await old.CommitAsync(1);
        _ = await old.RetryAsync(() => old.Group(1).GetProofAsync(receipt.Coordinate), it => it.Proof is not null);
        uint id = old.Group(1).Number;
        await (restarts ? RestartEmptyAsync(old, 1) : old.Engine(1).CloseGroupAsync(id));
        await AssertFailsAsync(old.Engine(1), $"signing keys.*Open the group.*DeleteGroupAsync\\({id}\\)");

        await old.Engine(1).DeleteGroupAsync(id);
        Assert.Empty((await old.Engine(1).BackupAsync(Stream.Null)).Items);
    }

    [Theory]
    [InlineData(2, 1, true)]
    [InlineData(3, 1, false)]
    [InlineData(1, 1, false)]
    [InlineData(2, 2, false)]
    public async Task ALoggedItem_IsValidOnlyWithExactlyItsEntries(ulong lastIndex, uint group, bool isValid)
    {
        using var stream = new MemoryStream();
        var info = new BackupSummary { Shards = 1, CreatedAt = DateTimeOffset.UnixEpoch };
        using var writer = new BackupWriter(stream, info, default);
        await writer.BeginAsync(BackupFormat.LoggedVersion);
        await writer.AddItemAsync(new(ItemKind.Logged, 1, 0, "test", 7) { Index = 0, Term = 0, LastIndex = lastIndex });
        for (ulong index = 1; index <= 2; index++)
        {
            byte[] record = new byte[EntryCodec.RecordSize(EntryFlags.None, 3)];
            EntryCodec.WriteCommand(record, group, index, 1, 0, [1, 2, 3]);
            await writer.AddLogAsync(record.AsMemory(0, 5));
            await writer.AddLogAsync(record.AsMemory(5));
        }

        await writer.EndAsync();
        stream.Position = 0;
        Exception? error = await Record.ExceptionAsync(async () => await Engine.VerifyBackupAsync(stream));
        Assert.Equal(isValid ? null : typeof(BackupException), error?.GetType());
    }

    [SimulatedTheory]
    [InlineData("open")]
    [InlineData("closed")]
    [InlineData("restarted")]
    public async Task DocumentsOfAnotherReplica_AreFetched_AndClosedAgain(string state)
    {
        const int Documents = 10;
        await using Cluster old = await OpenWithControlAsync();
        for (uint i = 0; i < Documents; i++)
        {
            Document report = await OpenReportAsync(old, 1, i);
            Assert.Equal(Outcome.Acknowledged, (await report.Counter("total").AddAsync(500 + i, copies: 1)).Outcome);
            await (state == "open" ? Task.CompletedTask : report.CloseAsync());
        }

        await (state == "restarted" ? RestartEmptyAsync(old, 1, 2, 3) : Task.CompletedTask);
        byte[] backup = await TakeAsync(old.Engine(3));
        await UntilAsync(() =>
            state == "open" || old.Replicas.All(id => !old.Engine(id).Host.Documents.All.Any(it => it.IsBorrowed)));

        await using Cluster cluster = Cluster.Unformatted(1, QuickClose);
        Assert.Empty((await cluster.RestoreAsync(backup)).Warnings);
        _ = await cluster.OpenEngineAsync(1);
        for (uint i = 0; i < Documents; i++)
        {
            Assert.Equal(500 + i, (await (await OpenReportAsync(cluster, 1, i)).Counter("total").ReadAsync()).Value);
        }
    }

    [SimulatedFact]
    public async Task ADocumentThatOnlyAStoppedReplicaHas_FailsTheBackup_UntilItReturns()
    {
        await using Cluster old = await OpenWithControlAsync();
        Document report = await OpenReportAsync(old, 1, 0);
        Assert.Equal(Outcome.Acknowledged, (await report.Counter("total").AddAsync(500, copies: 1)).Outcome);
        await old.StopAsync(1);
        Assert.False(old.Engine(2).Host.Documents.IsStored(report.Number));
        await Ambient.Delay(5_000);
        await AssertFailsAsync(old.Engine(3), "'report0'.*only on replica 1.*Start");

        _ = await old.OpenEngineAsync(1);
        await Ambient.Delay(5_000);
        await using Cluster cluster = Cluster.Unformatted(1, QuickClose);
        _ = await cluster.RestoreAsync(await TakeAsync(old.Engine(3)));
        _ = await cluster.OpenEngineAsync(1);
        Assert.Equal(500, (await (await OpenReportAsync(cluster, 1, 0)).Counter("total").ReadAsync()).Value);
    }

    private static async Task<Cluster> OpenWithControlAsync()
    {
        Cluster cluster = Cluster.Unformatted(3, QuickClose);
        _ = await Task.WhenAll(cluster.Replicas.Select(cluster.StartEngineAsync));
        _ = await Task.WhenAll(cluster.Replicas.Select(id => cluster.Engine(id).Documents.OpenAsync("a").AsTask()));
        return cluster;
    }

    private static ValueTask<Document> OpenReportAsync(Cluster cluster, uint replica, uint index) =>
        cluster.Engine(replica).OpenDocumentAsync($"report{index}", new() { Number = 20 + index });

    /// <summary>Restarts engines, and opens nothing on them.</summary>
    private static async Task RestartEmptyAsync(Cluster cluster, params uint[] replicas)
    {
        await cluster.StopAsync(replicas);
        _ = await Task.WhenAll(replicas.Select(cluster.OpenEngineAsync));
    }

    private static async Task<byte[]> TakeClosedAsync()
    {
        await using Cluster old = await Cluster.OpenAsync(1, QuickClose);
        _ = await old.CommitAsync(1);
        await old.Engine(1).CloseGroupAsync(old.Group(1).Number);
        return await TakeAsync(old.Engine(1));
    }

    private static async Task<byte[]> TakeAsync(Engine engine)
    {
        using var stream = new MemoryStream();
        Assert.Empty((await engine.BackupAsync(stream)).Warnings);
        return stream.ToArray();
    }

    private static async Task AssertFailsAsync(Engine engine, string pattern)
    {
        using var stream = new MemoryStream();
        BackupException error = await Assert.ThrowsAsync<BackupException>(async () => await engine.BackupAsync(stream));
        Assert.Matches(pattern, error.Message);
        Assert.Equal(0, stream.Length);
    }

    private static async Task AssertHeadsAsync(Group group, int count)
    {
        QueryResult<ulong[]> read = default;
        await UntilAsync(async () => (read = await group.QueryAsync(
            static (RecordingMachine machine, int _) => machine.Heads.Values.ToArray(), 0)).Point.IsGranted);
        Assert.Equal(Enumerable.Range(1, count), read.Value!.Select(static it => (int)it).Where(static it => it != 0));
    }

    /// <summary>Lists the marker files that a directory has when the stream is read after its formatting.</summary>
    private sealed class WatchedStream(byte[] bytes, string directory) : MemoryStream(bytes)
    {
        internal string[] SeenBesideTheLog { get; private set; } = [];

        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            if (File.Exists(Path.Combine(directory, "superblock")))
            {
                SeenBesideTheLog = Directory.GetFiles(directory, "*.txt");
            }

            return base.ReadAsync(buffer, cancellationToken);
        }
    }
}
