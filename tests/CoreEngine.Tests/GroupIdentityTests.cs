// Goal: replicas that disagree on a group exchange nothing, say why, and work once the mistake is corrected.
// Method: real engines on loopback.
using System;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class GroupIdentityTests
{
    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData("us\ners", 2u, false, false, @"ID 2 is group 'orders' here but group 'us\ners' on replica 2")]
    [InlineData("orders", 3u, false, false, "has ID 2 here but ID 3 on replica 2")]
    [InlineData("orders", 2u, true, false, "different contract on replica 2")]
    [InlineData("orders", 2u, false, true, "but document 'orders' on replica 2")]
    public async Task Initial_members_that_disagree_do_not_bootstrap(
        string name, uint id, bool hasLease, bool isLocal, string expected)
    {
        await using Cluster cluster = await Cluster.OpenAsync(2);
        var right = new GroupOptions { Group = 2 };
        var wrong = new GroupOptions { Group = id, IsLocal = isLocal, Lease = hasLease ? new LeaseOptions() : null };
        Group orders = await cluster.Engine(1).OpenGroupAsync("orders", new RecordingMachine(), right);
        _ = await cluster.Engine(2).OpenGroupAsync(name, new RecordingMachine(), wrong);
        await UntilExplainedAsync(orders, expected);
        Assert.Equal(0UL, orders.Frontiers.Appended);

        // The second restart shows that the corrected identity was stored.
        for (int restart = 0; restart < 2 && !isLocal; restart++)
        {
            await cluster.StopAsync(2);
            await cluster.StartAsync(2);
            Group corrected = await cluster.Engine(2).OpenGroupAsync("orders", new RecordingMachine(), right);
            await corrected.WaitAsync(Frontier.Applied, 1).Within(Cluster.Patience);
        }
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_learner_with_another_name_receives_neither_entries_nor_a_snapshot(bool isTrimmed)
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            1, group: new() { Snapshots = new() { KeptLogBytes = 0 } });
        _ = await cluster.LeaderAsync();
        if (isTrimmed)
        {
            _ = await cluster.Group(1).SnapshotAsync();
        }

        cluster.Format(2);
        await using (Engine engine = await Engine.OpenAsync(cluster.OptionsOf(2)))
        {
            Group users = await engine.OpenGroupAsync("users", new RecordingMachine(), new());
            var learner = new Member
            {
                Replica = 2,
                Kind = MemberKind.Learner,
                Incarnation = engine.Incarnation,
                Address = cluster.Address(2),
            };
            _ = await cluster.Group(1).ChangeMembersAsync(new() { Set = [learner] });
            await UntilExplainedAsync(users, "ID 1 is group 'users' here but group 'test' on replica 1");
            Assert.Equal(0UL, users.Frontiers.Appended);
        }

        await cluster.StartAsync(2);
        Receipt receipt = await cluster.CommitAsync(1);
        await cluster.Group(2).WaitAsync(Frontier.Applied, receipt.Coordinate.Index).Within(Cluster.Patience);
    }

    private static async Task UntilExplainedAsync(Group group, string expected)
    {
        using var timeout = CancelledAfter(Cluster.Patience);
        while (!group.ExplainProgress().Statement.Contains(expected, StringComparison.Ordinal))
        {
            Assert.False(timeout.IsCancellationRequested, group.ExplainProgress().ToString());
            await Ambient.Delay(10);
        }
    }
}
