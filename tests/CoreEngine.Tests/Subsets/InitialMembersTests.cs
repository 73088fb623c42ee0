// Goal: groups form on subsets of an engine's replicas, move between them, and never form twice.
// Method: real engines, in memory and on loopback.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Subsets;

public sealed class InitialMembersTests
{
    [SimulatedFact]
    public async Task A_group_forms_while_only_its_members_are_up_and_keeps_them_after_a_restart()
    {
        await using InMemoryCluster cluster =
            await InMemoryCluster.StartAsync(5, static one => one with { Join = true });
        Assert.Equal([1u, 2u, 3u, 4u, 5u], cluster[3].Replicas);
        await cluster[1].DisposeAsync();
        await cluster[3].DisposeAsync();
        IReadOnlyDictionary<uint, Group> groups = await cluster
            .OpenGroupAsync("orders", static () => new RecordingMachine(), new() { InitialMembers = [5, 2, 4] })
            .Within(Cluster.Patience);
        Receipt receipt = await CommitAsync(groups[2]);

        Engine restarted = await cluster.RestartAsync(4);
        Group reopened = await restarted.OpenGroupAsync("orders", new RecordingMachine(), new());
        await reopened.WaitAsync(Frontier.Applied, receipt.Coordinate.Index).Within(Cluster.Patience);

        Assert.Equal([2u, 4u, 5u], IdsOf(reopened));
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_running_replica_joins_a_group_that_it_had_no_connection_for(bool usesJoin)
    {
        // Replica 2 starts after the group has formed without it, and replica 1 is the one that dials.
        await using Cluster cluster = Cluster.Unformatted(2, static options => options);
        cluster.Format(1);
        cluster.Format(2);
        await using Engine first = await Engine.OpenAsync(cluster.OptionsOf(1));
        var options = new GroupOptions { InitialMembers = [1] };
        Group member = await OpenAsync(first, options);
        Receipt receipt = await CommitAsync(member);

        await using Engine second = await Engine.OpenAsync(cluster.OptionsOf(2));
        Group joiner = await OpenAsync(second, usesJoin ? new() { Join = true } : options);
        Assert.Empty(IdsOf(joiner));
        var learner = new Member { Replica = 2, Kind = MemberKind.Learner, IsPromoted = true };
        await UntilAsync(async () => IdsOf(member).Length == 2
            || (await member.ChangeMembersAsync(new() { Set = [learner] })).Outcome == Outcome.Committed);
        await joiner.WaitAsync(Frontier.Applied, receipt.Coordinate.Index).Within(Cluster.Patience);

        _ = await CommitAsync(joiner);
        Assert.Equal([1u, 2u], IdsOf(joiner));
    }

    [SimulatedFact]
    public async Task Overlapping_lists_form_no_group_and_are_explained()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(4);
        Group[] groups =
        [
            await OpenAsync(cluster[1], new() { InitialMembers = [1, 2, 3] }),
            await OpenAsync(cluster[2], new() { InitialMembers = [1, 2, 3] }),
            await OpenAsync(cluster[3], new() { InitialMembers = [2, 3, 4] }),
            await OpenAsync(cluster[4], new() { InitialMembers = [2, 3, 4] }),
        ];

        await UntilExplainedAsync(groups[1], "does not agree with the initial members [1, 2, 3]");
        await UntilExplainedAsync(groups[2], "does not agree with the initial members [2, 3, 4]");
        await UntilExplainedAsync(groups[3], "is waiting for replica 2;");
        Assert.All(groups, static group => Assert.Empty(IdsOf(group)));
    }

    [SimulatedFact]
    public async Task A_replica_that_omits_the_list_learns_that_the_group_exists_without_it()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(3);
        IReadOnlyDictionary<uint, Group> groups = await cluster
            .OpenGroupAsync("orders", static () => new RecordingMachine(), new() { InitialMembers = [1, 2] })
            .Within(Cluster.Patience);

        Group outsider = await OpenAsync(cluster[3], new());

        await UntilExplainedAsync(outsider, "expected the initial members [1, 2, 3], but the group already exists");
        _ = await CommitAsync(groups[1]);
        Assert.Equal([1u, 2u], IdsOf(groups[1]));
        Assert.Equal(0UL, outsider.Frontiers.Appended);
    }

    [SimulatedFact]
    public async Task A_group_in_bootstrap_keeps_its_list_and_can_be_deleted()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(2);
        _ = await OpenAsync(cluster[1], new() { InitialMembers = [1, 2] });
        Engine engine = await cluster.RestartAsync(1);

        EngineOpenException error =
            await Assert.ThrowsAsync<EngineOpenException>(() => OpenAsync(engine, new() { InitialMembers = [1] }));

        Assert.Contains("has the members [1, 2]", error.Message, StringComparison.Ordinal);
        await engine.DeleteGroupAsync(1);
        _ = await OpenAsync(engine, new() { Group = 2, InitialMembers = [1, 2] });
        await engine.DeleteGroupAsync(2);
        Assert.Empty(await engine.ListGroupsAsync());
    }

    [SimulatedFact]
    public async Task An_invalid_list_is_refused_and_stores_nothing()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        foreach (uint[] members in new uint[][] { [], [0, 1], [1, 1] })
        {
            _ = await Assert.ThrowsAsync<ArgumentException>(
                () => OpenAsync(cluster[1], new() { InitialMembers = members }));
        }

        EngineOpenException error = await Assert.ThrowsAsync<EngineOpenException>(
            () => OpenAsync(cluster[1], new() { InitialMembers = [1, 9] }));

        Assert.Contains("lists replica 9", error.Message, StringComparison.Ordinal);
        _ = await CommitAsync(await OpenAsync(cluster[1], new() { InitialMembers = [1] }));
    }

    internal static async Task<Receipt> CommitAsync(Group group)
    {
        Receipt receipt = default;
        await UntilAsync(
            async () => (receipt = await group.ProposeAsync(RecordingMachine.Command(1))).Outcome == Outcome.Committed);
        return receipt;
    }

    private static Task<Group> OpenAsync(Engine engine, GroupOptions options) =>
        engine.OpenGroupAsync("orders", new RecordingMachine(), options).AsTask();

    private static uint[] IdsOf(Group group) => [.. group.Members.Members.Select(static member => member.Replica)];

    private static Task UntilExplainedAsync(Group group, string expected) => UntilAsync(
        () => Task.FromResult(group.ExplainProgress().Statement.Contains(expected, StringComparison.Ordinal)));
}
