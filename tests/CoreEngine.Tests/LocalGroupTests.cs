// Goal: a group whose only member is this replica serves at once, whatever its engine's peers do, and where its log is
// damaged it can begin anew, since others hold its state. Method: real engines; election timeouts that no test would
// wait for; bytes of the files are changed while the engine is down.
using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class LocalGroupTests
{
    private static readonly GroupOptions Local = GroupOptions.Raft() with
    {
        IsLocal = true,
        Snapshots = new SnapshotOptions { KeptLogBytes = 0 },
    };

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task It_is_led_at_once_and_after_a_restart_too_though_its_peers_are_away(bool joins)
    {
        await using Cluster cluster = await Cluster.OpenAsync(1, options => Patient(options, joins), group: Local);
        await cluster.CommitAsync(1).Within(Cluster.Patience);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        await cluster.CommitAsync(2).Within(Cluster.Patience);
        Assert.Equal([1UL, 2UL], HeadsOf(cluster, 1));
    }

    [SimulatedFact]
    public async Task Under_one_number_every_replica_has_its_own()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, group: Local);
        for (uint replica = 1; replica <= 3; replica++)
        {
            await cluster.CommitAsync(10 + replica, replica: replica);
        }

        for (uint replica = 1; replica <= 3; replica++)
        {
            Assert.Equal([10UL + replica], HeadsOf(cluster, replica));
            GroupStatus status = cluster.Group(replica).Status;
            Assert.Equal((replica, "Leader"), (status.Leader, status.Role));
        }
    }

    [SimulatedFact]
    public async Task A_group_with_other_members_is_not_opened_as_a_local_one()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        await cluster.LeaderAsync();
        await cluster.StopAsync(1);
        cluster.GroupOptions = Local;
        EngineOpenException refused = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
        Assert.Contains("has the members [1, 2, 3]", refused.Message, StringComparison.Ordinal);
        Assert.False(refused.IsCorruption);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_damaged_one_is_refused_by_type_and_can_begin_anew(bool isSnapshot)
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            1, static options => Patient(options, false), group: Local);
        await FillAsync(cluster, isSnapshot);
        await cluster.StopAsync(1);
        Damage(cluster.Directory(1), isSnapshot ? "snap-*" : "seg-*");
        EngineOpenException refused = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
        Assert.True(refused.IsCorruption, refused.Message);

        await cluster.Engine(1).DisposeAsync();
        cluster.GroupOptions = Local with { DiscardsState = true };
        await cluster.StartAsync(1);
        await cluster.CommitAsync(77).Within(Cluster.Patience);
        Assert.Equal([77UL], HeadsOf(cluster, 1));

        // It stays so: nothing of the time before comes back, neither from the log nor from a snapshot.
        cluster.GroupOptions = Local;
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        await cluster.CommitAsync(78).Within(Cluster.Patience);
        Assert.True((await cluster.Group(1).SnapshotAsync()).IsTaken);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        Assert.True(cluster.Group(1).Runtime.Context.WasDiscarded);
        await cluster.CommitAsync(79).Within(Cluster.Patience);
        Assert.Equal([77UL, 78UL, 79UL], HeadsOf(cluster, 1));
    }

    /// <summary>Nobody would wait for an election.</summary>
    private static EngineOptions Patient(EngineOptions options, bool joins) => options with
    {
        Join = joins,
        Peers = [new Peer(2, Cluster.FreeAddress()), new Peer(3, Cluster.FreeAddress())],
        ElectionMin = TimeSpan.FromMinutes(10),
        ElectionMax = TimeSpan.FromMinutes(20),
    };

    private static ulong[] HeadsOf(Cluster cluster, uint replica) =>
        [.. cluster.Machine(replica).Heads.OrderBy(static head => head.Key).Select(static head => head.Value)];

    /// <summary>Entries and, for a snapshot, so many that the log does not hold the first ones any more.</summary>
    private static async Task FillAsync(Cluster cluster, bool isSnapshot)
    {
        string first = Path.Combine(cluster.Directory(1), LogFormat.SegmentName(1));
        for (int round = 0; round < 2 || (isSnapshot && File.Exists(first)); round++)
        {
            Assert.True(round < 50, "no segment is ever given up");
            await Task.WhenAll(Enumerable.Range(0, 12).Select(i => cluster.CommitAsync((ulong)i, length: 48 * 1024)));
            Assert.True(!isSnapshot || (await cluster.Group(1).SnapshotAsync()).IsTaken);
        }
    }

    private static void Damage(string directory, string pattern)
    {
        string file = Directory.GetFiles(directory, pattern).Order().First();
        byte[] bytes = File.ReadAllBytes(file);
        int place = file.Contains("snap-", StringComparison.Ordinal)
            ? SnapshotFormat.FirstChunk + SnapshotChunk.HeaderBytes + 3
            : 200 * 1024;
        bytes[place] ^= 4;
        File.WriteAllBytes(file, bytes);
    }
}
