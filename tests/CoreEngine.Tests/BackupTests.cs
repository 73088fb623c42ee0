using System;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests;

public sealed class BackupTests
{
    private static readonly IdempotencyKey Key = new(1, 7, TimeSpan.FromHours(1));

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Restore_IntoMoreReplicas_KeepsStateSessionsAndKeys_AndServesALaterMember()
    {
        static EngineOptions Sharded(EngineOptions options) => QuickClose(options) with { Shards = 2 };
        await using Cluster old = await Cluster.OpenAsync(1, Sharded);
        await old.LeaderAsync();
        await using Session session =
            await old.Group(1).OpenSessionAsync(new SessionOptions { Timeout = TimeSpan.FromMinutes(10) });
        Receipt inSession = await session.ProposeAsync(RecordingMachine.Command(6));
        Receipt keyed = await old.Group(1).ProposeAsync(RecordingMachine.Command(7), Key);
        byte[] backup = await TakeAsync(old.Engine(1));
        await old.CommitAsync(8);

        await using Cluster cluster = Cluster.Unformatted(3, Sharded);
        await RestoreAsync(cluster, backup, 1);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        await RestoreAsync(cluster, backup, 2, 3);
        Group group = cluster.Group(2);
        byte[] reply = new byte[8];
        Receipt repeat = default;
        await UntilAsync(async () =>
            (repeat = await group.ProposeAsync(RecordingMachine.Command(7), Key, reply)).Outcome == Outcome.Committed);
        Assert.Equal((true, keyed.Coordinate.Index, 7), (repeat.IsRepeat, repeat.Coordinate.Index, (int)reply[0]));
        Assert.True(group.Status.Term > uint.MaxValue);
        await using (Session resumed = await group.ResumeSessionAsync(session.Number, 1))
        {
            Assert.True((await resumed.RepeatAsync(inSession.Sequence, RecordingMachine.Command(6))).IsRepeat);
        }

        cluster.Format(4);
        await cluster.StartAsync(4);
        await AddAsync(cluster.Group(1), cluster, 4, default);
        await AssertHeadsAsync(cluster.Group(4), 6, 7);
        foreach (uint replica in new uint[] { 3, 4 })
        {
            await cluster.StopAsync(replica);
            await cluster.StartAsync(replica);
            await AssertHeadsAsync(cluster.Group(replica), 6, 7);
        }
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Documents_BackedUpUnderLoad_RestoreToAConsistentStateThatKeepsWorking()
    {
        DocumentOptions options = Carts with { RightsLease = TimeSpan.FromSeconds(1) };
        await using Cluster old = await Cluster.OpenAsync(3, QuickClose);
        Document[] before = await OpenAsync(old, 3, default, options);
        await old.LeaderAsync();
        await before[2].CommitAsync(new DocumentChange().Add(before[2].BoundedCounter("stock"), 5), copies: 3);
        await OrderAsync(before[1], new DocumentChange().Add(before[1].Set("names"), "ordered"));
        using var stop = new CancellationTokenSource();
        Task load = Task.WhenAll(before.Select(async document =>
        {
            while (!stop.IsCancellationRequested)
            {
                await document.CommitAsync(
                    new DocumentChange().Add(document.Counter("in"), 1).Add(document.Counter("out"), -1));
            }
        }));
        await UntilAsync(async () => (await before[0].Counter("in").ReadAsync()).Value >= 50);
        byte[] backup = await TakeAsync(old.Engine(1));
        await stop.CancelAsync();
        await load;

        await using Cluster cluster = Cluster.Unformatted(2, QuickClose);
        await RestoreAsync(cluster, backup, 1, 2);
        Assert.Contains((await cluster.Engine(1).BackupAsync(Stream.Null)).Items, static it => it.Name == "carts");
        Document[] after = await OpenAsync(cluster, 2, default, options);
        long restored = (await after[0].Counter("in").ReadAsync()).Value;
        Assert.True(restored >= 50);
        Assert.Equal(-restored, (await after[1].Counter("out").ReadAsync()).Value);
        Assert.Equal(["ordered"], (await after[1].Set("names").ReadAsync()).Value!);
        await after[0].Counter("in").AddAsync(1);
        await after[1].Counter("in").AddAsync(1);
        int actor = (await after[0].StatusAsync()).Actor;
        await OrderAsync(after[0], new DocumentChange().Grant(after[0].BoundedCounter("stock"), actor, 5));
        await UntilAsync(async () => (await after[0].BoundedCounter("stock").ReadAsync()).Value.Rights == 5);
        await UntilAsync(async () => (await after[1].Counter("in").ReadAsync()).Value == restored + 2);
        await UntilAsync(async () =>
            (await after[1].StatusAsync()).Stable.Contains($"{actor}:", StringComparison.Ordinal));
    }

    [SimulatedFact]
    public async Task HotStuff_NeedsANewClusterId_ThenVotesProvesAndServesAnEmptyMember()
    {
        await using var cluster = new SignedCluster { Options = QuickClose };
        await cluster.StartAsync(1, 2, 3);
        await cluster.CommitAsync(cluster[1], 1);
        byte[] backup = await TakeAsync(cluster.Engine(2));
        ulong before = HistoryTerms.IdOf(HistoryTerms.FirstTerm(
            (Ambient.UtcNow.UtcDateTime - DateTime.UnixEpoch).Ticks * 100, 0, 0));
        await cluster.CommitAsync(cluster[1], 2);
        EngineOptions[] all = [.. new uint[] { 1, 2, 3 }.Select(id => cluster[id].Runtime.EngineOptions)];
        await cluster.StopAsync(1, 2, 3);
        var next = new ClusterId(5, 5);
        foreach (EngineOptions options in all)
        {
            Directory.Delete(options.Directory, recursive: true);
            await AssertRefusedAsync(backup, options, "new cluster ID");
            using var stream = new MemoryStream(backup);
            await Engine.RestoreAsync(stream, options with { Cluster = next }, Cluster.Id);
        }

        await cluster.StartAsync(1);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1, 2, 3);
        Assert.True((await cluster.CommitAsync(cluster[1], 1)).IsRepeat);
        Receipt receipt = await cluster.CommitAsync(cluster[3], 3);
        Assert.True(receipt.Coordinate.History >= before);
        await cluster.RetryAsync(() => cluster[3].GetProofAsync(receipt.Coordinate), proof => proof.IsGranted);
        Engine.Format(cluster.Directory(4), next, 4, all[0].SegmentBytes);
        await cluster.StartAsync(4);
        await cluster.AssertAppliedAsync([1, 3], 1, 2, 3, 4);
    }

    [SimulatedTheory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task HotStuff_StaleBackupOfASurvivor_RestoresItsWholeLog(bool hasSnapshot, bool isRestarted)
    {
        await using var old = new SignedCluster { Options = QuickClose };
        await old.StartAsync(1, 2, 3);
        await old.CommitAsync(old[1], 1);
        if (hasSnapshot)
        {
            await old.RetryAsync(() => old[1].SnapshotAsync(), static snapshot => snapshot.IsTaken);
        }

        Receipt last = await old.CommitAsync(old[1], 2);
        await old[1].WaitAsync(Frontier.Durable, last.Coordinate.Index + 1).WaitAsync(old.Timeout);
        await old.StopAsync(isRestarted ? [1, 2, 3] : [2, 3]);
        await old.StartAsync(isRestarted ? [1] : []);

        // A backup that fails must release the state for the next one.
        using var tooSmall = new MemoryStream(new byte[1]);
        await Assert.ThrowsAsync<NotSupportedException>(
            async () => await old.Engine(1).BackupAsync(tooSmall, allowStale: true));
        using var backup = new MemoryStream();
        await old.Engine(1).BackupAsync(backup, allowStale: true);

        await using var next = new SignedCluster { Options = QuickClose };
        foreach (uint replica in next.Replicas)
        {
            backup.Position = 0;
            await Engine.RestoreAsync(backup, next.OptionsOf(replica) with { Cluster = new(5, 5) }, Cluster.Id);
        }

        await next.StartAsync(1, 2, 3, 4);
        Assert.True((await next.CommitAsync(next[2], 2)).IsRepeat);
        await next.CommitAsync(next[2], 3);
        await next.AssertAppliedAsync([1, 2, 3], 1, 2, 3, 4);
    }

    [SimulatedFact]
    public async Task InvalidOrForeignBackups_AreRefusedBeforeAnythingIsWritten()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        await cluster.LeaderAsync();
        byte[] backup = await TakeAsync(cluster.Engine(1));
        EngineOptions options = cluster.OptionsOf(1) with
        {
            Directory = cluster.Directory(2),
            Listen = Cluster.FreeAddress(),
        };
        for (int i = 0; i < backup.Length; i++)
        {
            await AssertRefusedAsync(backup[..i], options, "truncated");
            await AssertRefusedAsync([.. backup[..i], (byte)(backup[i] ^ 2), .. backup[(i + 1)..]], options, "backup");
        }

        await AssertRefusedAsync([.. backup, 0], options, "follows its end");
        await AssertRefusedAsync([.. "SQLite format 3"u8], options, "not a CoreEngine backup");
        await AssertRefusedAsync([.. "CoreEngine backup\n"u8, 6], options, "version 6");
        await AssertRefusedAsync(backup, options with { Cluster = new ClusterId(9, 9) }, $"from cluster {Cluster.Id}");
        using Stream unseekable = PipeReader.Create(new System.Buffers.ReadOnlySequence<byte>(backup)).AsStream();
        await Assert.ThrowsAsync<BackupException>(
            async () => await Engine.RestoreAsync(unseekable, cluster.OptionsOf(1)));
        await cluster.CommitAsync(1);

        Assert.Equal("test", Assert.Single((await Engine.RestoreAsync(unseekable, options)).Items).Name);
        await using (Engine engine = await Engine.OpenAsync(options))
        {
            await Assert.ThrowsAsync<EngineOpenException>(
                async () => await engine.OpenGroupAsync("other", new RecordingMachine(), GroupOptions.Raft()));
        }

        // This is what an interrupted restore leaves.
        Array.ForEach(Directory.GetFiles(options.Directory, "seg*"), File.Delete);
        File.Delete(Path.Combine(options.Directory, "superblock"));
        Assert.Throws<EngineOpenException>(() => Engine.Format(options.Directory, Cluster.Id, 1, options.SegmentBytes));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Backup_WithoutAQuorumNeedsAllowStale_AndDifferentBackupsDoNotBootstrap()
    {
        await using Cluster old = await Cluster.OpenAsync(2, QuickClose);
        await old.LeaderAsync();
        byte[] first = await TakeAsync(old.Engine(1));
        await old.CommitAsync(1);
        await old.StopAsync(2);
        using var second = new MemoryStream();
        BackupException error = await Assert.ThrowsAsync<BackupException>(
            async () => await old.Engine(1).BackupAsync(second));
        Assert.NotEqual(RefusalCode.None, error.Refusal.Code);
        await Assert.ThrowsAsync<BackupException>(async () => await old.Engine(1).BackupAsync(second, ["typo"], true));
        Assert.Equal(0, second.Length);
        await old.Engine(1).BackupAsync(second, ["test"], allowStale: true);

        await using Cluster cluster = Cluster.Unformatted(2, QuickClose);
        await RestoreAsync(cluster, first, 1);
        await RestoreAsync(cluster, second.ToArray(), 2);
        Receipt receipt = await cluster.Group(1).ProposeAsync(RecordingMachine.Command(2));
        Assert.Equal(RefusalCode.NoLeader, receipt.Refusal.Code);
        Assert.Contains("same backup", cluster.Group(1).ExplainProgress().Statement, StringComparison.Ordinal);
    }

    /// <summary>Retries refusals, which an election on a loaded machine can cause.</summary>
    private static async Task<byte[]> TakeAsync(Engine engine)
    {
        for (int attempt = 1; ; attempt++)
        {
            using var stream = new MemoryStream();
            try
            {
                BackupSummary info = await engine.BackupAsync(stream);
                stream.Position = 0;
                Assert.Equivalent(info, await Engine.VerifyBackupAsync(stream));
                return stream.ToArray();
            }
            catch (BackupException error) when (error.Refusal.IsTransient && attempt < 20)
            {
                Assert.Equal(0, stream.Length);
            }
        }
    }

    private static async Task RestoreAsync(Cluster cluster, byte[] backup, params uint[] replicas)
    {
        foreach (uint replica in replicas)
        {
            using var stream = new MemoryStream(backup);
            await Engine.RestoreAsync(stream, cluster.OptionsOf(replica));
            await cluster.StartAsync(replica);
        }
    }

    private static Task OrderAsync(Document document, DocumentChange change) =>
        UntilAsync(async () => (await document.CommitInOrderAsync(change)).Outcome == Outcome.Committed);

    private static async Task AssertHeadsAsync(Group group, params ulong[] heads)
    {
        QueryResult<ulong[]> read = default;
        await UntilAsync(async () => (read = await group.QueryAsync(
            static (RecordingMachine machine, int _) => machine.Heads.Values.ToArray(), 0)).Point.IsGranted);
        Assert.Equal(heads, read.Value!.Where(static head => head != 0));
    }

    private static async Task AssertRefusedAsync(byte[] backup, EngineOptions options, string cause)
    {
        using var stream = new MemoryStream(backup);
        BackupException error =
            await Assert.ThrowsAsync<BackupException>(async () => await Engine.RestoreAsync(stream, options));
        Assert.Contains(cause, error.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(options.Directory));
    }
}
