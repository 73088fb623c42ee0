using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.HotStuff;

/// <summary>What an operator of real HotStuff engines is told, and can change in all groups at once.</summary>
public class HotStuffOperationTests
{
    private readonly ConcurrentQueue<string> _log = new();

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Raft_options_are_named_in_the_log_if_they_are_set(bool areSet)
    {
        await using var cluster = new SignedCluster();
        TimeSpan time = TimeSpan.FromSeconds(7);
        cluster.Options = options => areSet
            ? options with { Log = _log.Enqueue, DiskStall = time, QuiesceAfter = time, Advertise = options.Listen }
            : options with { Log = _log.Enqueue };
        cluster.ChangeGroup = (_, options) =>
            areSet ? options with { NotifyFollowersEagerly = true, CompressCommands = true } : options;
        await cluster.StartAsync(1);
        await cluster.StopAsync(1);

        string[] names = ["NotifyFollowersEagerly", "CompressCommands", "DiskStall", "QuiesceAfter", "Advertise"];
        Assert.All(names, name => Assert.Equal(areSet, IsLogged($"{name} has no effect")));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_wiped_replica_that_catches_up_by_snapshot_retires_its_key_and_says_so()
    {
        await using var cluster = new SignedCluster { Snapshots = new() { KeptLogBytes = 0 } };
        await cluster.StartAsync(1, 2, 3, 4);

        // The second boot is one that a wiped replica cannot have reached when it installs the snapshot.
        _ = await cluster.CommitAsync(cluster[4], 1);
        await cluster.StopAsync(4);
        await cluster.StartAsync(4);
        _ = await cluster.CommitAsync(cluster[4], 2);
        await cluster.StopAsync(4);
        SnapshotResult snapshot = await cluster.RetryAsync(
            async () => await cluster[1].SnapshotAsync(), static result => result.IsTaken);
        await cluster.UntilAsync(() => cluster.Running.All(id => cluster[id].Frontiers.Trimmed >= snapshot.Index));
        Directory.Delete(cluster.Directory(4), recursive: true);
        cluster.Options = options => options with { Log = _log.Enqueue };
        await cluster.StartAsync(4);

        await cluster.UntilAsync(() => IsLogged("It no longer votes") && IsLogged("replica 4 does not vote"));
        await cluster.UntilAsync(() => cluster.Engine(1).FaultTolerance == 0
            && cluster[1].Problems.Any(text => text.Contains("does not vote", StringComparison.Ordinal)));
        await cluster.StopAsync(4);
        await cluster.StartAsync(4);
        await cluster.UntilAsync(() => IsLogged("for it is missing or retired"));
        Assert.True(IsLogged("its directory was lost or restored") && IsLogged("if the directory was lost"));

        await cluster.StopAsync(3);
        await cluster.UntilAsync(() => cluster[1].Problems.Any(
            static text => text.EndsWith("more faults than it tolerates", StringComparison.Ordinal)));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_machine_is_replaced_in_all_groups_once_two_members_approve()
    {
        await using var cluster = new SignedCluster();
        cluster.Options = static options => options with { ProposalTimeout = TimeSpan.FromSeconds(2) };
        await cluster.StartAsync(1, 2, 3, 4, 5);
        Group[] second = await Task.WhenAll(cluster.Running.Select(id => cluster.Engine(id).OpenGroupAsync(
            "second",
            new RecordingMachine(),
            GroupOptions.HotStuff(cluster.Keys(id), cluster.Protocol) with { Group = 2 }).AsTask()));
        Group[] groups = [cluster[3], second[2]];

        ReplicaChangeResult alone = await ApproveAsync(cluster, 1, cluster.Members(5), [4], Outcome.Unknown);
        Assert.Contains("at 2 members", alone.Message, StringComparison.Ordinal);
        Assert.All(groups, static group => Assert.Equal(1UL, group.HotStuffStatus?.Epoch));

        await Task.WhenAll(
            ApproveAsync(cluster, 1, cluster.Members(5), [4]), ApproveAsync(cluster, 2, cluster.Members(5), [4]));
        await cluster.UntilAsync(() => groups.All(
            static group => group.Members.Members.Select(static it => it.Replica).SequenceEqual([1u, 2u, 3u, 5u])));

        MemberKey key = cluster.Keys(5).AddSigner(cluster.NewKey());
        Member[] rotated = [new() { Replica = 5, Key = key }];
        await Task.WhenAll(ApproveAsync(cluster, 2, rotated, []), ApproveAsync(cluster, 3, rotated, []));
        Assert.All(groups, group => Assert.Equal(
            (key, cluster.Address(5)), (group.Members.Members[^1].Key, group.Members.Members[^1].Address)));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_new_key_adds_its_replica_to_no_group_and_an_unknown_replica_is_named()
    {
        await using var cluster = new SignedCluster();
        await cluster.StartAsync(1, 2, 3, 4);
        Group[] small = await Task.WhenAll(cluster.Running.Select(id => cluster.Engine(id).OpenGroupAsync(
            "small",
            new RecordingMachine(),
            GroupOptions.HotStuff(cluster.Keys(id), cluster.Protocol) with { Group = 2 }).AsTask()));
        await Task.WhenAll(small[..2].Select(group => cluster.RetryAsync(
            async () => await group.ReconfigureAsync(cluster.Members(1, 2, 3)),
            static outcome => outcome.Outcome == Outcome.Committed)));

        Member rotated = new() { Replica = 4, Key = cluster.Keys(4).AddSigner(cluster.NewKey()) };
        ReplicaChangeResult rotation = await cluster.Engine(1).ApproveReplicasAsync([rotated], []);
        Assert.Equal(Outcome.Refused, rotation.Outcome);
        Assert.Contains("add replica 4 to group 'small'", rotation.Message, StringComparison.Ordinal);

        ReplicaChangeResult typo = await ApproveAsync(cluster, 1, [], [44]);
        Assert.EndsWith("Replica 44 was not a member.", typo.Message, StringComparison.Ordinal);
    }

    [SimulatedFact]
    public async Task A_command_that_changes_nothing_leaves_an_approval_standing()
    {
        await using var cluster = new SignedCluster();
        await cluster.StartAsync(1, 2, 3, 4);
        await cluster.RetryAsync(
            async () =>
            {
                Task<ReplicaChangeResult> call = cluster.Engine(1).ApproveReplicasAsync([], [4]);
                await cluster.UntilAsync(() => call.IsCompleted || cluster[1].PendingApprovals.Count == 1);
                return cluster[1].PendingApprovals.Count;
            },
            static approvals => approvals == 1);

        await ApproveAsync(cluster, 1, [], [44]);
        await ApproveAsync(cluster, 1, [new() { Replica = 2, Key = cluster.Keys(2).Member }], []);
        Assert.Equal(1u, Assert.Single(cluster[1].PendingApprovals).Replica);

        await ApproveAsync(cluster, 1, [], []);
        Assert.Empty(cluster[1].PendingApprovals);
    }

    private static Task<ReplicaChangeResult> ApproveAsync(
        SignedCluster cluster, uint at, Member[] set, uint[] remove, Outcome until = Outcome.Committed) =>
        cluster.RetryAsync(
            async () => await cluster.Engine(at).ApproveReplicasAsync(set, remove), result => result.Outcome == until);

    private bool IsLogged(string text) => _log.Any(line => line.Contains(text, StringComparison.Ordinal));
}
