// Goal: once an erasure reports success, no member's file holds what the state had lost, and nothing else is lost.
// Method: whole engines, mostly in virtual time, and a search of their directories' bytes.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Security.Cryptography;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Erasure.NotesCluster;

namespace CoreEngine.Tests.Erasure;

public sealed class HistoryErasureTests
{
    [SimulatedTheory]
    [InlineData(1, 1)]
    [InlineData(3, 1)]
    [InlineData(3, 2)]
    public async Task Deleted_data_leaves_every_file_and_a_restart_does_not_erase_again(int replicas, int shards)
    {
        await using var cluster = new NotesCluster(replicas) { Options = it => it with { Shards = shards } };
        await cluster.StartAsync(cluster.Replicas);
        await cluster.WriteSecretAsync();
        await cluster.DeleteSecretAsync();

        await cluster.EraseAsync((uint)replicas);

        await cluster.StopAsync([.. cluster.Replicas]);
        await cluster.StartAsync(cluster.Replicas);
        await cluster.VerifyKeptAsync();
        await Ambient.Delay(2000);
        Assert.All(cluster.Replicas, id => Assert.Equal(0UL, LogOf(cluster, id).SegmentsDropped));
        Assert.All(cluster.Replicas, id => Assert.NotEqual(0UL, cluster.Group(id).Runtime.Context.Erasure!.Finished));
        Assert.Empty(cluster.Replicas.SelectMany(cluster.Find));
    }

    [SimulatedFact]
    public async Task A_retry_loses_its_reply_and_does_not_run_again()
    {
        await using var cluster = new NotesCluster(3);
        await cluster.StartAsync(cluster.Replicas);
        await cluster.WriteSecretAsync();
        _ = await cluster.SetAsync("large", null);
        var key = new IdempotencyKey(1, 1, TimeSpan.FromHours(1));
        IGroup<Notes> Notes(uint id) => cluster.Group(id).As<Notes>();
        Assert.Equal(Secret, (await Notes(1).ProposeAsync(new Note("private", null), key)).Reply);
        _ = await cluster.SetAsync("private", Secret);
        await using Session session = await cluster.Group(1).OpenSessionAsync();
        Assert.Equal(Secret, (await Notes(1).ProposeAsync(new Note("private", null), session)).Reply);

        await cluster.EraseAsync();

        _ = await cluster.SetAsync("private", "new");
        Assert.True((await session.ResolveAsync(1)).IsReplyEvicted);
        await cluster.StopAsync(3);
        await cluster.StartAsync(3);
        await cluster.VerifyKeptAsync();
        foreach (uint id in cluster.Replicas)
        {
            CommandResult<string> retry = await Notes(id).ProposeAsync(new Note("private", null), key);
            Assert.Equal(CommandStatus.ReplyLost, retry.Status);
        }

        var later = new IdempotencyKey(1, 2, TimeSpan.FromHours(1));
        Assert.Equal("new", (await Notes(2).ProposeAsync(new Note("private", null), later)).Reply);
        Assert.Equal("new", (await Notes(3).ProposeAsync(new Note("private", null), later)).Reply);
    }

    [SimulatedFact]
    public async Task A_member_that_is_down_is_named_and_erases_when_it_returns_through_a_snapshot()
    {
        await using var cluster = new NotesCluster(3);
        await cluster.StartAsync(cluster.Replicas);
        await cluster.WriteSecretAsync();
        await cluster.StopAsync(3);
        await cluster.DeleteSecretAsync();

        ReplicaChangeResult result = await cluster.Group(2).EraseHistoryAsync();

        Assert.Equal(Outcome.Unknown, result.Outcome);
        Assert.Contains("finished: replica 3 is down or unreachable.", result.Message, StringComparison.Ordinal);
        Assert.Empty(cluster.Running.SelectMany(cluster.Find));
        await cluster.StartAsync(3);
        await UntilAsync(() => cluster.Group(3).Runtime.Context.Erasure is { Finished: > 0 });
        Assert.Equal(1, cluster.Group(3).Runtime.Snapshots.Installed);
        Assert.Empty(cluster.Find(3));
        await cluster.VerifyKeptAsync();
    }

    [SimulatedTheory]
    [InlineData("has begun")]
    [InlineData("is taking a snapshot")]
    [InlineData("is rewriting its log")]
    public async Task An_erasure_resumes_after_a_restart(string step)
    {
        await using var cluster = new NotesCluster(1);
        await cluster.StartAsync(1);
        await cluster.WriteSecretAsync();
        await cluster.DeleteSecretAsync();
        Task<ReplicaChangeResult> erasing = cluster.Group(1).EraseHistoryAsync();
        while (cluster.Group(1).Runtime.Context.Erasure?.Step.Text.StartsWith(step, StringComparison.Ordinal) != true)
        {
            Assert.False(erasing.IsCompleted);
            await Ambient.Delay(1);
        }

        await cluster.StopAsync(1);
        Assert.Equal(Outcome.Unknown, (await erasing).Outcome);
        await cluster.StartAsync(1);

        await UntilAsync(() => cluster.Group(1).Runtime.Context.Erasure is { Finished: > 0 });
        Assert.Empty(cluster.Find(1));
        await cluster.VerifyKeptAsync();
    }

    [SimulatedFact]
    public async Task Groups_and_documents_that_share_the_log_keep_their_entries()
    {
        await using var cluster = new NotesCluster(1);
        await cluster.StartAsync(1);
        await OpenOtherAsync("open", 7, writes: true);
        await OpenOtherAsync("closed", 8, writes: true);
        Document document = await cluster.Engine(1).Documents.OpenAsync("document");
        Assert.Equal(Outcome.Acknowledged, (await document.Register("note").SetAsync("text")).Outcome);
        await cluster.WriteSecretAsync();
        await cluster.DeleteSecretAsync();
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        await OpenOtherAsync("open", 7, writes: false);

        await cluster.EraseAsync();

        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        await OpenOtherAsync("open", 7, writes: false);
        await OpenOtherAsync("closed", 8, writes: false);
        document = await cluster.Engine(1).Documents.OpenAsync("document");
        Assert.Equal("text", (await document.Register("note").ReadAsync()).Value);

        async Task OpenOtherAsync(string name, uint id, bool writes)
        {
            var machine = new RecordingMachine { FailsCapture = true };
            Group other = await cluster.Engine(1).OpenGroupAsync(name, machine, new GroupOptions { Group = id });
            _ = await cluster.RetryAsync(
                () => other.ProposeAsync(RecordingMachine.Command(writes ? 42UL : 0)),
                static receipt => receipt.Outcome == Outcome.Committed);
            Assert.Contains(42UL, machine.Heads.Values);
        }
    }

    [SimulatedFact]
    public async Task Retention_and_a_waiting_feed_do_not_hold_the_log_back()
    {
        await using var cluster = new NotesCluster(1);
        cluster.GroupOptions = new() { Snapshots = new() { RetainFor = TimeSpan.FromDays(7) } };
        await cluster.StartAsync(1);
        await cluster.WriteSecretAsync();
        await using IAsyncEnumerator<FeedItem> feed = cluster.Group(1).ReadFeedAsync().GetAsyncEnumerator();
        Assert.True(await feed.MoveNextAsync());
        FeedPosition position = feed.Current.Position;
        await cluster.DeleteSecretAsync();

        await cluster.EraseAsync();

        await using IAsyncEnumerator<FeedItem> resumed = cluster.Group(1).ReadFeedAsync(position).GetAsyncEnumerator();
        Assert.True(await resumed.MoveNextAsync());
        Assert.NotNull(resumed.Current.Snapshot);
    }

    [Fact]
    public async Task Concurrent_requests_clear_recycled_files_while_writes_continue()
    {
        await using var cluster = new NotesCluster(3);
        cluster.GroupOptions = new() { Snapshots = new() { LogBytes = 1024 * 1024, KeptLogBytes = 0 } };
        await cluster.StartAsync(cluster.Replicas);
        await cluster.WriteSecretAsync();
        while (cluster.Replicas.Any(id => LogOf(cluster, id).SegmentsRecycled < 4))
        {
            _ = await cluster.SetAsync("large", Secret + RandomNumberGenerator.GetHexString(60_000));
        }

        await cluster.DeleteSecretAsync();
        Task erasing = Task.WhenAll(cluster.Replicas.Concat(cluster.Replicas).Select(cluster.EraseAsync));
        int writes = 0;
        for (; !erasing.IsCompleted; writes++)
        {
            _ = await cluster.SetAsync("busy", RandomNumberGenerator.GetHexString(2000), (uint)(writes % 3) + 1);
        }

        await erasing;
        Assert.True(writes > 1);
        await cluster.VerifyKeptAsync();
    }

    [SimulatedFact]
    public async Task A_witness_and_a_learner_erase_too()
    {
        await using var cluster = new NotesCluster(4);
        MemberKind[] kinds = [MemberKind.Voter, MemberKind.Voter, MemberKind.Witness, MemberKind.Learner];
        await cluster.StartAsync(cluster.Replicas);
        await cluster.WriteSecretAsync();
        var change = new MembershipChange
        {
            Set = [.. cluster.Replicas.Select(id => new Member { Replica = id, Kind = kinds[id - 1] })],
        };
        _ = await cluster.RetryAsync(
            async () => await cluster.Group(1).ChangeMembersAsync(change),
            static it => it.Outcome == Outcome.Committed);
        await cluster.DeleteSecretAsync();

        await cluster.EraseAsync(4);
    }

    [SimulatedFact]
    public async Task A_raw_group_enters_the_feature_level_once_every_member_is_upgraded()
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            3, static it => it.Replica == 3 ? it with { FeatureLevel = FeatureLevels.PackedNames } : it);
        _ = await cluster.CommitAsync(1);
        _ = (await cluster.Group(1).ProposeAsync(Encoding.UTF8.GetBytes($"12345678{Secret}"))).EnsureSuccess();
        AssertRefused("replica 3 supports only feature level 7", await cluster.Group(1).EraseHistoryAsync());
        Assert.NotEmpty(FileSearch.Find(cluster.Root.Path, Secret));

        await cluster.StopAsync(3);
        cluster.Options = static it => it;
        await cluster.StartAsync(3);
        _ = await cluster.LeaderAsync();

        _ = (await cluster.Group(1).EraseHistoryAsync()).EnsureSuccess();
        Assert.Empty(FileSearch.Find(cluster.Root.Path, Secret));
    }

    [SimulatedFact]
    public async Task A_member_whose_snapshots_fail_is_named_and_finishes_later()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        _ = await cluster.CommitAsync(1);
        cluster.Machine(2).FailsCapture = true;

        ReplicaChangeResult result = await cluster.Group(1).EraseHistoryAsync();

        Assert.Equal(Outcome.Unknown, result.Outcome);
        Assert.Contains("finished: replica 2 has no snapshot", result.Message, StringComparison.Ordinal);
        Assert.Contains(cluster.Group(2).Problems, static it => it.Contains("erasure", StringComparison.Ordinal));
        cluster.Machine(2).FailsCapture = false;
        await UntilAsync(() => cluster.Runtime(2).Context.Erasure is { Finished: > 0 });
        Assert.Empty(cluster.Group(2).Problems);
    }

    [SimulatedFact]
    public async Task A_group_without_snapshots_refuses()
    {
        await using var cluster = new DiskCluster(1);
        _ = await cluster.StartEngineAsync(1);
        Group group = await cluster.StartGroupAsync(1, new StatelessMachine(), GroupOptions.Raft());

        AssertRefused("only a snapshot can replace the log", await group.EraseHistoryAsync());
        Assert.Null(group.Runtime.Context.Erasure);
    }

    [SimulatedFact]
    public async Task HotStuff_refuses()
    {
        await using var cluster = new SignedCluster();
        await cluster.StartAsync(1);

        AssertRefused("HotStuff", await cluster[1].EraseHistoryAsync());
    }

    [NeedsFact(Need.Mount)]
    public async Task Io_a_full_disk_is_named_and_the_erasure_finishes_once_there_is_space()
    {
        using var scratch = new ScratchDirectory();
        using var volume = new MountedVolume(scratch.Sub("small"), "tmpfs", "size=16m");
        HostProcess.Format(volume.Path);
        await using Engine engine = await Engine.OpenAsync(
            HostProcess.Options(volume.Path) with { ProposalTimeout = TimeSpan.FromSeconds(3) });
        Group group = await engine.OpenGroupAsync("test", new Notes(), GroupOptions.Raft());
        await UntilAsync(() => group.FeatureLevel == FeatureLevels.Secrets
            && group.Runtime.Context.Shard.Log.SpareSegmentCount == 2);
        _ = (await group.As<Notes>().ProposeAsync(new Note("private", Secret))).EnsureSuccess();
        _ = (await group.As<Notes>().ProposeAsync(new Note("private", null))).EnsureSuccess();
        volume.Fill();

        ReplicaChangeResult result = await group.EraseHistoryAsync();

        Assert.Equal(Outcome.Unknown, result.Outcome);
        Assert.Contains("space", result.Message, StringComparison.Ordinal);
        volume.Remount("size=64m");
        await UntilAsync(() => group.Runtime.Context.Erasure is { Finished: > 0 });
        Assert.Empty(FileSearch.Find(volume.Path, Secret));
    }

    private static SegmentedLog LogOf(NotesCluster cluster, uint id) => cluster.Group(id).Runtime.Context.Shard.Log;

    private static void AssertRefused(string cause, ReplicaChangeResult result)
    {
        Assert.Equal(Outcome.Refused, result.Outcome);
        Assert.Contains(cause, result.Message, StringComparison.Ordinal);
    }
}
