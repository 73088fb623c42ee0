using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.HotStuff;

/// <summary>What an engine checks before it opens a HotStuff group.</summary>
public class HotStuffOpeningTests
{
    [Fact]
    public async Task Bft_T22_Plaintext_and_Raft_settings_are_rejected()
    {
        await using var cluster = new SignedCluster();
        await using Engine engine = await cluster.StartEngineAsync(1);
        var valid = GroupOptions.HotStuff(cluster.Keys(1), cluster.Protocol);
        (string Setting, GroupOptions Options)[] cases =
        [
            ("TransportSecurity", GroupOptions.HotStuff(cluster.Keys(1))),
            ("keys", GroupOptions.HotStuff(cluster.Keys(2), cluster.Protocol)),
            ("BaseTimeout", GroupOptions.HotStuff(cluster.Keys(1), cluster.Protocol with { BaseTimeout = new(0) })),
            ("Lease", valid with { Lease = new() }),
            ("Durability", valid with { Durability = Durability.Memory }),
        ];

        foreach ((string setting, GroupOptions options) in cases)
        {
            await Assert.ThrowsAsync<ArgumentException>(setting, () => OpenAsync(engine, options));
        }

        Assert.Null((await OpenAsync(engine, GroupOptions.Raft())).HotStuffStatus);
        await AssertRejectedAsync("one fault model", OpenAsync(engine, valid with { Group = 2 }));
    }

    [Fact]
    public async Task Bft_T23_A_directory_keeps_its_fault_model_and_settings()
    {
        await using var cluster = new SignedCluster { Options = static options => options with { Shards = 2 } };
        await cluster.StartAsync(1);
        await cluster.StopAsync(1);
        await using Engine engine = await cluster.StartEngineAsync(1);
        var otherKeys = GroupOptions.HotStuff(Ed25519Keys.Generate(1, 2, 3, 4)[0], cluster.Protocol);
        var rotating = GroupOptions.HotStuff(cluster.Keys(1), cluster.Protocol with { RoundsPerLeader = 1 });

        await AssertRejectedAsync("one fault model", OpenAsync(engine, new() { Group = 2, Shard = 0 }));
        await AssertRejectedAsync("one fault model", OpenAsync(engine, new() { Group = 3, Shard = 1 }));
        await AssertRejectedAsync(
            "one fault model", Task.Run(() => engine.OpenDocumentAsync("d", new() { Number = 4 }).AsTask()));
        await AssertRejectedAsync("other trusted keys", OpenAsync(engine, otherKeys));
        await AssertRejectedAsync("RoundsPerLeader", OpenAsync(engine, rotating));
    }

    [SimulatedFact]
    public async Task Adding_without_a_key_and_forced_recovery_are_refused()
    {
        await using var cluster = new SignedCluster();
        await cluster.StartAsync(1);
        Engine engine = cluster.Engine(1);

        ReplicaChangeResult[] results =
            [await engine.ChangeReplicasAsync([new(5, cluster.Address(5))], []), await engine.ForceRecoverAsync(true)];

        Assert.All(results, static result => Assert.Equal(Outcome.Refused, result.Outcome));
        Assert.All(results, static result => Assert.Contains("HotStuff", result.Message, StringComparison.Ordinal));
        Assert.Equal([1, 2, 3, 4], engine.Members.Select(static member => member.Replica));
    }

    [SimulatedFact]
    public async Task A_replica_with_another_rotation_is_ignored_and_logs_why()
    {
        var log = new ConcurrentQueue<string>();
        await using var cluster = new SignedCluster { Options = options => options with { Log = log.Enqueue } };
        await cluster.StartAsync(1, 2, 3);
        cluster.Protocol = cluster.Protocol with { RoundsPerLeader = 5 };
        await cluster.StartAsync(4);

        await cluster.UntilAsync(
            () => log.Count(line => line.Contains("RoundsPerLeader", StringComparison.Ordinal)) >= 6);
        await cluster.CommitAsync(cluster[1], 1);

        Assert.Equal(0UL, cluster[4].Frontiers.Committed);
        Assert.Equal(0u, cluster[4].Status.Leader);
    }

    private static async Task<Group> OpenAsync(Engine engine, GroupOptions options) =>
        await engine.OpenGroupAsync("test", new RecordingMachine(), options);

    private static async Task AssertRejectedAsync(string reason, Task opening) => Assert.Contains(
        reason, (await Assert.ThrowsAsync<EngineOpenException>(() => opening)).Message, StringComparison.Ordinal);
}
