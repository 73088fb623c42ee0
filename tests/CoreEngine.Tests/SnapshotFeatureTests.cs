using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Releases;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>
/// 0.2.0 takes a snapshot with a release section for corrupt and discards the log after it, so a feature bit has to
/// keep it out of every directory that holds one, and out of no other.
/// </summary>
public sealed class SnapshotFeatureTests
{
    private static readonly GroupOptions Trimming = GroupOptions.Raft() with { Snapshots = new() { KeptLogBytes = 0 } };

    [SimulatedTheory]
    [InlineData(FeatureLevels.Newest, false)]
    [InlineData(null, true)]
    public async Task A_snapshot_with_releases_marks_the_directory_when_taken_received_or_restored(
        int? level, bool isMarked)
    {
        await using var cluster = new DiskCluster(3);

        // An orderly stop would take a snapshot, and replica 3 is to get its first one from a peer.
        cluster.Options = options =>
            (level is { } held ? options with { FeatureLevel = held } : options) with { CloseTimeout = TimeSpan.Zero };
        await Task.WhenAll(cluster.Replicas.Select(replica => StartAsync(cluster, replica)));
        await UntilAsync(() => !isMarked || !GroupReleases.Of(cluster.Group(1).Runtime)!.Capture().IsEmpty);
        await AddAsync(cluster, 3);
        await cluster.StopAsync(3);
        Assert.False(IsMarked(cluster, 3));

        for (uint replica = 1; replica <= 2; replica++)
        {
            Group group = cluster.Group(replica);
            await AddAsync(cluster, replica);
            _ = await cluster.RetryAsync(() => group.SnapshotAsync(), static result => result.IsTaken);
            Assert.Equal(isMarked, IsMarked(cluster, replica));
        }

        await StartAsync(cluster, 3);
        await UntilAsync(() => cluster.Group(3).Runtime.Snapshots.Installed > 0);
        Assert.Equal(isMarked, IsMarked(cluster, 3));

        using var backup = new MemoryStream();
        _ = await cluster.Engine(1).BackupAsync(backup, allowStale: true);
        await using var restored = new DiskCluster(1);
        _ = await restored.RestoreAsync(backup.ToArray());
        Assert.Equal(isMarked, IsMarked(restored, 1));
    }

    [Theory]
    [InlineData(512L * 1024 * 1024, 0U)]
    [InlineData((512L * 1024 * 1024) + 1, LogFormat.ExtendedSnapshots)]
    public void Sessions_beyond_the_limit_of_0_2_0_need_the_feature(long bytes, uint features) =>
        Assert.Equal(features, LogFormat.FeaturesOfSnapshot(hasReleases: false, bytes));

    private static async Task StartAsync(DiskCluster cluster, uint replica)
    {
        _ = await cluster.StartEngineAsync(replica);
        _ = await cluster.StartGroupAsync(replica, new KeyedSum(), Trimming);
    }

    private static async Task AddAsync(DiskCluster cluster, uint replica) => _ = await cluster.RetryAsync(
        () => cluster.Group(replica).As<KeyedSum>().ProposeAsync(1L),
        static result => result.Status == CommandStatus.Applied);

    private static bool IsMarked(DiskCluster cluster, uint replica)
    {
        byte[] bytes = File.ReadAllBytes(Path.Combine(cluster.Directory(replica), LogFormat.SuperblockFile));
        Assert.True(Superblock.TryChoose(bytes, out Superblock superblock, out _, out _));
        return (superblock.Features & LogFormat.ExtendedSnapshots) != 0;
    }
}
