// Goal: members come, go and are replaced in real engines over sockets and disks, and the outcomes are typed.
// Method: clusters in this process; who joins names one peer only; waits are for conditions of the engine itself.
using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public class MembershipTests
{
    [Fact]
    public async Task A_replica_joins_by_naming_one_peer_and_the_leader_may_leave()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        await cluster.LeaderAsync();
        cluster.Format(4);
        await cluster.StartAsync(4);
        Assert.Equal(0ul, cluster.Group(4).Members.Epoch);

        // Asked where it is known, leader or not.
        await AddAsync(cluster, 1, 4);
        await UntilAsync(
            cluster, 1, members => members.Members.Any(m => m.Replica == 4 && m.Kind == MemberKind.Voter));
        Receipt receipt = await cluster.CommitAsync(1);
        await cluster.Group(4).WaitAsync(Frontier.Applied, receipt.Coordinate.Index).Within(Cluster.Patience);
        uint leader = cluster.Group(1).Status.Leader;
        await RemoveAsync(cluster, leader, leader);
        uint rest = leader == 4 ? 3u : 4u;
        await cluster.LeaderAsync(rest);
        Assert.DoesNotContain(cluster.Group(rest).Members.Members, m => m.Replica == leader);
        await UntilRemovedAsync(cluster.Group(leader));
    }

    [SimulatedFact]
    public async Task A_leader_that_is_removed_names_a_successor_and_a_follower_hears_of_its_own_removal()
    {
        await using Cluster cluster = await Cluster.OpenAsync(4);
        uint leader = await cluster.LeaderAsync();
        uint asked = leader == 1 ? 2u : 1u;
        await RemoveAsync(cluster, asked, leader);

        // The one that was asked may know of the change before it hears of the new leader.
        uint successor = await SuccessorAsync(cluster.Group(asked), leader);
        uint leaver = Enumerable.Range(1, 4).Select(static n => (uint)n).First(n => n != leader && n != successor);
        await RemoveAsync(cluster, leaver, leaver);
        await UntilRemovedAsync(cluster.Group(leaver));
        await cluster.CommitAsync(5, replica: successor);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_replaced_disk_comes_back_under_its_number_only_when_added()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        await cluster.LeaderAsync();
        await cluster.CommitAsync(1);
        ulong before = cluster.Group(1).Members.Members[2].Incarnation;
        await cluster.StopAsync(3);
        Directory.Delete(cluster.Directory(3), recursive: true);
        cluster.Format(3);
        await cluster.StartAsync(3);
        Assert.Equal(Outcome.Committed, (await cluster.Group(1).RemoveAsync(3)).Outcome);
        await AddAsync(cluster, 1, 3);
        await UntilAsync(
            cluster, 1, members => members.Members.Any(m => m.Replica == 3 && m.Kind == MemberKind.Voter));
        Assert.NotEqual(before, cluster.Group(1).Members.Members[2].Incarnation);
        Receipt receipt = await cluster.CommitAsync(2);
        await cluster.Group(3).WaitAsync(Frontier.Applied, receipt.Coordinate.Index).Within(Cluster.Patience);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Who_has_left_is_reached_no_more_and_who_has_come_is_after_a_restart_too()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        await cluster.LeaderAsync();
        cluster.Format(4);
        await cluster.StartAsync(4);
        await AddAsync(cluster, 1, 4);
        await UntilAsync(
            cluster, 1, members => members.Members.Any(m => m.Replica == 4 && m.Kind == MemberKind.Voter));
        await cluster.StopAsync(3);
        await RemoveAsync(cluster, 1, 3);
        await UntilLinkedAsync(cluster, 1, 2);

        // Its options name 3, and not 4.
        await cluster.StopAsync(2);
        await cluster.StartAsync(2);
        await UntilLinkedAsync(cluster, 2, 2);
        Receipt receipt = await cluster.CommitAsync(1, replica: 2);
        await cluster.Group(4).WaitAsync(Frontier.Applied, receipt.Coordinate.Index).Within(Cluster.Patience);

        // Who was away when it was removed is not dialled: it calls, and hears of it.
        await cluster.StartAsync(3);
        await UntilRemovedAsync(cluster.Group(3));
    }

    [SimulatedFact]
    public async Task Refusals_are_typed_and_name_the_remedy()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        await cluster.LeaderAsync();
        Group group = cluster.Group(1);
        Assert.Equal(RefusalCode.NoSuchMember, (await group.RemoveAsync(9)).Refusal.Code);
        Assert.Equal(RefusalCode.NobodyCouldLead, (await group.RemoveAsync(1)).Refusal.Code);
        MembershipOutcome voter = await group.ChangeMembersAsync(new() { Set = [new() { Replica = 2 }] });
        Assert.Equal(RefusalCode.AnotherIncarnation, voter.Refusal.Code);
        MembershipOutcome never = await group.AddLearnerAsync(2, Cluster.FreeAddress());
        Assert.Equal(new Refusal(RefusalCode.AnotherIncarnation, 2), never.Refusal);
        var stale = new MembershipChange { ExpectedEpoch = 77, Remove = [1] };
        Assert.Equal(RefusalCode.ConfigurationChanged, (await group.ChangeMembersAsync(stale)).Refusal.Code);
        Assert.Equal(RefusalCode.QuorumStands, (await group.ForceRecoverAsync(acceptDataLoss: true)).Refusal.Code);
        await Assert.ThrowsAsync<ArgumentException>(() => group.ForceRecoverAsync(acceptDataLoss: false));
    }

    /// <summary>Regression: the removed directory was added again, so its successor never became a member.</summary>
    [SimulatedFact]
    public async Task A_removed_replica_that_has_disconnected_is_not_added_in_place_of_its_successor()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        await cluster.LeaderAsync();
        cluster.Options = static options => options with { Join = true };
        Group group = cluster.Group(1);
        for (ulong round = 1; round <= 2; round++)
        {
            MembershipOutcome early = await group.AddLearnerAsync(2, cluster.Address(2));
            Assert.Equal(RefusalCode.AnotherIncarnation, early.Refusal.Code);

            cluster.Format(2);
            await cluster.StartAsync(2);
            await Documents.DocumentSteps.AddAsync(group, cluster, 2, default);
            Receipt last = await cluster.CommitAsync(round);
            await cluster.Group(2).WaitAsync(Frontier.Applied, last.Coordinate.Index).Within(Cluster.Patience);

            await Documents.DocumentSteps.ChangeAsync(stop => group.RemoveAsync(2, stop), default);
            await cluster.StopAsync(2);
            Directory.Delete(cluster.Directory(2), recursive: true);
            await Polling.UntilAsync(IsDisconnectedAsync);
        }

        Task<bool> IsDisconnectedAsync()
        {
            var done = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
            EngineLoop loop = cluster.Engine(1).Host.Loop;
            loop.Post(() => done.SetResult(!loop.Peers.IsLinked(2)));
            return done.Task;
        }
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Forced_recovery_goes_on_with_the_survivor_and_says_so()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        await cluster.LeaderAsync();
        await cluster.CommitAsync(1);
        await cluster.Group(3).WaitAsync(Frontier.Applied, 2).Within(Cluster.Patience);
        await cluster.StopAsync(1);
        await cluster.StopAsync(2);
        MembershipOutcome forced;
        using var patience = CancelledAfter(Cluster.Patience);
        do
        {
            forced = await cluster.Group(3).ForceRecoverAsync(acceptDataLoss: true, patience.Token);
        }
        while (forced.Refusal.Code == RefusalCode.QuorumStands);

        Assert.Equal(Outcome.Committed, forced.Outcome);
        Assert.Equal(forced.Epoch, cluster.Group(3).Members.ForcedEpoch);
        Receipt receipt = await cluster.CommitAsync(2, replica: 3);
        Assert.Equal(forced.Epoch, receipt.Coordinate.ConfigEpoch);
    }

    private static async Task AddAsync(Cluster cluster, uint at, uint replica)
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await Documents.DocumentSteps.AddAsync(cluster.Group(at), cluster, replica, patience.Token);
    }

    private static async Task RemoveAsync(Cluster cluster, uint at, uint replica)
    {
        using var timeout = CancelledAfter(Cluster.Patience);
        await Documents.DocumentSteps.ChangeAsync(stop => cluster.Group(at).RemoveAsync(replica, stop), timeout.Token);
    }

    /// <summary>The transport of a replica keeps so many links.</summary>
    private static Task UntilLinkedAsync(Cluster cluster, uint at, int links) =>
        Polling.UntilAsync(
            () => cluster.Engine(at).Backends.Contains($" {links} peers", StringComparison.Ordinal),
            timeout: Cluster.Patience);

    private static async Task<uint> SuccessorAsync(Group group, uint last)
    {
        await Polling.UntilAsync(
            () => group.Status.Leader != 0 && group.Status.Leader != last, timeout: Cluster.Patience);

        return group.Status.Leader;
    }

    /// <summary>The change is committed before the one that was removed has looked at it.</summary>
    private static Task UntilRemovedAsync(Group group) =>
        Polling.UntilAsync(() => group.Members.IsRemoved, timeout: Cluster.Patience);

    /// <summary>Commits until a member sees the members wanted: every commit moves the group on.</summary>
    private static async Task UntilAsync(Cluster cluster, uint at, Func<Membership, bool> isWanted)
    {
        using var patience = CancelledAfter(Cluster.Patience);
        while (!isWanted(cluster.Group(at).Members))
        {
            await cluster.Group(at).ProposeAsync(RecordingMachine.Command(0), patience.Token);
        }
    }
}
