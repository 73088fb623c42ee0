using System;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Tests.Documents;
using CoreEngine.Tests.Support;
using Xunit;
// Goal: the survivor of a forced recovery follows like any member. Method: replica 1 survives, and 3 and 4 join it.

namespace CoreEngine.Tests.Lifecycle;

public sealed class SurvivorTests
{
    private static readonly GroupOptions Options = GroupOptions.Raft() with { Snapshots = new() { KeptLogBytes = 0 } };

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Slow")]
    public async Task A_survivor_receives_a_large_snapshot(bool missesItsRemoval)
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, group: Options);
        await RecoverAsync(cluster);
        await cluster.StopAsync(1);
        if (missesItsRemoval)
        {
            await DocumentSteps.ChangeAsync(stop => cluster.Group(3).RemoveAsync(1, stop), default);
        }

        Receipt missed = default;
        await Polling.UntilAsync(async () =>
            (missed = await cluster.Group(3).ProposeAsync(RecordingMachine.Command(1))).Outcome == Outcome.Committed);

        // Either may lead.
        await EnlargeAndTrimAsync(cluster, 3, missed.Coordinate.Index);
        await EnlargeAndTrimAsync(cluster, 4, missed.Coordinate.Index);
        await cluster.StartAsync(1);
        if (missesItsRemoval)
        {
            await DocumentSteps.AddAsync(cluster.Group(3), cluster, 1, default);
        }

        await cluster.Group(1).WaitAsync(Frontier.Applied, missed.Coordinate.Index).Within(Cluster.Patience);
        Assert.True(cluster.Machine(1).Heads.Count > 300_000);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_survivor_that_restarts_with_Join_knows_when_it_has_left()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, group: Options);
        await RecoverAsync(cluster);

        // The log must lose the configurations from before the recovery.
        await Polling.UntilAsync(async () =>
        {
            _ = await cluster.Group(3).ProposeAsync(RecordingMachine.Command(1, length: 200_000));
            _ = await cluster.Group(1).SnapshotAsync();
            return !File.Exists(Path.Combine(cluster.Directory(1), LogFormat.SegmentName(1)));
        });
        await cluster.StopAsync(1);
        cluster.Options = static options => options with { Join = true };
        await cluster.StartAsync(1);

        await DocumentSteps.ChangeAsync(stop => cluster.Group(3).RemoveAsync(1, stop), default);

        await Polling.UntilAsync(() => cluster.Group(1).HasLeft, timeout: Cluster.Patience);
    }

    /// <summary>The snapshot must not fit into a transfer's first window.</summary>
    private static async Task EnlargeAndTrimAsync(Cluster cluster, uint replica, ulong index)
    {
        await cluster.Group(replica).WaitAsync(Frontier.Applied, index).Within(Cluster.Patience);
        var random = new Random(1);
        for (int i = 0; i < 300_000; i++)
        {
            cluster.Machine(replica).Heads[(ulong)random.NextInt64()] = (ulong)random.NextInt64();
        }

        Assert.True((await cluster.Group(replica).SnapshotAsync()).IsTaken);
        await Polling.UntilAsync(() => cluster.Runtime(replica).Suffix.BaseIndex >= index);
    }

    private static async Task RecoverAsync(Cluster cluster)
    {
        _ = await cluster.LeaderAsync();
        await cluster.StopAsync(2);
        Group group = cluster.Group(1);
        await Polling.UntilAsync(async () => (await group.ForceRecoverAsync(true)).Outcome == Outcome.Committed);
        for (uint id = 3; id <= 4; id++)
        {
            cluster.Format(id);
            await cluster.StartAsync(id);
            await DocumentSteps.AddAsync(group, cluster, id, default);
            await Polling.UntilAsync(() => group.Members is { IsJoint: false, Members: [.., var last] }
                && (last.Replica, last.Kind) == (id, MemberKind.Voter));
        }

        await Polling.UntilAsync(async () => (await group.TransferLeadershipAsync(3, TimeSpan.FromSeconds(5))).IsDone);
        _ = await cluster.LeaderAsync(through: 3);
    }
}
