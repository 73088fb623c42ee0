// Goal: random values depend on a secret that every replica has, and that nobody else sees.
// Method: a state machine that records what it draws, beside what the entry's public fields alone would give.
using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Protocol.Releases;
using CoreEngine.Tests.HotStuff;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed class GroupSecretTests
{
    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_new_group_has_its_secret_before_its_first_version_and_keeps_it(bool isByzantine)
    {
        await using SignedCluster cluster = Create(isByzantine, version: 1);
        await cluster.StartAsync(1, 2, 3, 4);
        Receipt first = await DrawAsync(cluster, 1);
        byte[] secret = SecretOf(cluster, 1)!;
        ProofResult proven =
            await cluster.RetryAsync(() => cluster[1].GetLogExcerptAsync(first.Coordinate), it => it.IsGranted);
        Assert.Equal(-1, proven.Proof.ToBytes().AsSpan().IndexOf(secret));
        await foreach (FeedItem item in cluster[1].ReadFeedAsync(follow: false))
        {
            Assert.Equal("0"u8.ToArray(), item.Command.ToArray());
        }

        await cluster.RetryAsync(() => cluster[2].SnapshotAsync(), result => result.IsTaken);
        await cluster.StopAsync(1, 2, 3, 4);
        await cluster.StartAsync(1, 2, 3, 4);
        _ = await DrawAsync(cluster, 2);

        Draw[] draws = await ReadAsync(cluster, 2);
        Assert.InRange(draws.Length, 3, int.MaxValue);
        Assert.DoesNotContain(draws, static draw => draw.IsPredictable);
        Assert.Equal(draws, await ReadAsync(cluster, 3));
        Assert.Equal(secret, SecretOf(cluster, 2));
    }

    /// <summary>Member 4 is held at an older level, and then upgraded. Member 1 replays the whole log.</summary>
    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_older_member_holds_back_the_secret_and_earlier_entries_replay_unchanged(bool isByzantine)
    {
        await using SignedCluster cluster = Create(isByzantine, version: 0);
        cluster.Options = static options => options.Replica == 4 ? options with { FeatureLevel = 3 } : options;
        await cluster.StartAsync(1, 2, 3, 4);
        _ = await DrawAsync(cluster, 1);
        if (isByzantine)
        {
            Enqueue(cluster, new(ReleaseAction.Activate, 1, Value: 1));
            Enqueue(cluster, new(ReleaseAction.SetSecret, 1) { Secret = new byte[ReleaseEntry.SecretBytes] });
        }

        _ = await DrawAsync(cluster, 1);
        Draw[] old = await ReadAsync(cluster, 1);
        Assert.All(old, static draw => Assert.True(draw.IsPredictable));

        cluster.Options = static options => options;
        await cluster.StopAsync(4);
        await cluster.StartAsync(4);
        await cluster.UntilAsync(() => SecretOf(cluster, 1) is not null);
        _ = await DrawAsync(cluster, 1);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);

        Draw[] all = await ReadAsync(cluster, 1);
        Assert.Equal(old, all[..old.Length]);
        Assert.False(all[^1].IsPredictable);
        Assert.Equal(all, await ReadAsync(cluster, 4));
    }

    [SimulatedFact]
    public async Task A_restored_group_has_the_secret_and_repeats_no_ID_of_the_lost_history()
    {
        await using SignedCluster cluster = Create(isByzantine: false, version: 0);
        Task<Receipt[]> DrawManyAsync() => Task.WhenAll(Enumerable.Range(0, 64).Select(_ => DrawAsync(cluster, 1)));
        await cluster.StartAsync(1, 2, 3, 4);
        _ = await DrawAsync(cluster, 1);
        int saved = (await ReadAsync(cluster, 1)).Length;
        using var backup = new MemoryStream();
        _ = await cluster.Engine(1).BackupAsync(backup);
        Receipt[] lostAt = await DrawManyAsync();
        (Draw[] lost, byte[]? secret) = ((await ReadAsync(cluster, 1))[saved..], SecretOf(cluster, 1));
        EngineOptions[] all = [.. cluster.Replicas.Select(id => cluster[id].Runtime.EngineOptions)];
        await cluster.StopAsync(1, 2, 3, 4);
        foreach (EngineOptions options in all)
        {
            Directory.Delete(options.Directory, recursive: true);
            backup.Position = 0;
            await Engine.RestoreAsync(backup, options with { Cluster = new(5, 5) }, Support.Cluster.Id);
        }

        await cluster.StartAsync(1, 2, 3, 4);
        Receipt[] drawnAt = await DrawManyAsync();

        Assert.Equal(secret, SecretOf(cluster, 1));
        Assert.Contains(drawnAt, it => lostAt.Any(old => old.Coordinate.Index == it.Coordinate.Index));
        Assert.Empty((await ReadAsync(cluster, 1)).Intersect(lost));
    }

    private static SignedCluster Create(bool isByzantine, int version)
    {
        var cluster = new SignedCluster { Machine = () => new Drawer(version) };
        cluster.ChangeGroup = (id, options) => isByzantine ? options : GroupOptions.Raft(cluster.Keys(id));
        return cluster;
    }

    private static byte[]? SecretOf(SignedCluster cluster, uint replica) =>
        ((Drawer)cluster[replica].Runtime.Machine).Rules.Secret;

    private static void Enqueue(SignedCluster cluster, ReleaseEntry entry) =>
        Assert.True(cluster[1].Runtime.Queue.TryEnqueue(int.MaxValue, ReleaseEntry.Identity, entry.ToBytes()));

    private static async Task<Receipt> DrawAsync(SignedCluster cluster, uint replica) => (await cluster.RetryAsync(
        () => cluster[replica].As<Drawer>().ProposeAsync(0), it => it.Status == CommandStatus.Applied)).Receipt;

    private static async Task<Draw[]> ReadAsync(SignedCluster cluster, uint replica) => (await cluster.RetryAsync(
        () => cluster[replica].As<Drawer>().QueryAsync(static drawer => drawer.State.ToArray()),
        static read => read.Point.IsGranted)).Value!;

    private sealed record Draw(Guid Id, bool IsPredictable);

    private sealed class Drawer(int version) : PlainMachine<List<Draw>, int, int>([])
    {
        protected override int ApplicationVersion => version;

        protected override void OnVersionRaised(int previousVersion, CommandContext context) => Apply(0, context);

        protected override int Apply(int command, CommandContext context)
        {
            Guid id = context.NewGuid();
            Guid guess = new CommandRandom().Start(group: 1, context.Index, context.Term, context.Stamp).NextGuid();
            State.Add(new(id, id == guess));
            return State.Count;
        }
    }
}
