using System;
using System.Threading.Tasks;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Tests.Lifecycle;

public sealed class ForcedRecoveryTests
{
    [SimulatedFact]
    public async Task A_follower_that_hears_its_leader_is_not_recovered()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(2);
        Group[] groups = await OpenAsync(cluster);
        Group follower = groups[await groups[0].WaitForLeaderAsync() % 2];

        MembershipOutcome result = await follower.ForceRecoverAsync(acceptDataLoss: true);
        Assert.Equal(RefusalCode.QuorumStands, result.Refusal.Code);
    }

    [SimulatedFact]
    public async Task A_learner_is_recovered_when_no_voter_is_left()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(2);
        Group[] groups = await OpenAsync(cluster);
        _ = await groups[0].WaitForLeaderAsync();
        Member learner = groups[0].Members.Members[1] with { Kind = MemberKind.Learner };
        await Polling.UntilAsync(async () =>
            (await groups[0].ChangeMembersAsync(new() { Set = [learner] })).Outcome == Outcome.Committed);
        await Polling.UntilAsync(
            () => groups[1].Members is { IsJoint: false, Members: [_, { Kind: MemberKind.Learner }] });
        await cluster[1].DisposeAsync();

        Assert.Equal(Outcome.Committed, (await cluster[2].ForceRecoverAsync(acceptDataLoss: true)).Outcome);
        Assert.Equal(2U, await groups[1].WaitForLeaderAsync());
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_newcomer_catches_up_from_a_leader_that_was_added_after_a_recovery()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(4);
        Group first = await cluster[1].OpenGroupAsync("g", new StatelessMachine(), new() { InitialMembers = [1, 2] });
        _ = await cluster[2].OpenGroupAsync("g", new StatelessMachine(), new() { InitialMembers = [1, 2] });
        _ = await first.WaitForLeaderAsync();
        await cluster[2].DisposeAsync();
        await Polling.UntilAsync(async () => (await first.ForceRecoverAsync(true)).Outcome == Outcome.Committed);

        // The recovery and the next configuration must arrive in different appends.
        for (int i = 0; i < 40; i++)
        {
            Assert.Equal(Outcome.Committed, (await first.ProposeAsync(new byte[100_000])).Outcome);
        }

        await AddAsync(3);
        await Polling.UntilAsync(async () =>
            (await first.TransferLeadershipAsync(3, TimeSpan.FromSeconds(5))).IsDone);
        first = cluster[3].Groups[0];
        await AddAsync(4);

        async Task AddAsync(uint id)
        {
            Group added = await cluster[id].OpenGroupAsync("g", new StatelessMachine(), new() { Join = true });
            var learner = new Member { Replica = id, Kind = MemberKind.Learner, IsPromoted = true };
            await Polling.UntilAsync(async () =>
                (await first.ChangeMembersAsync(new() { Set = [learner] })).Outcome == Outcome.Committed);
            await Polling.UntilAsync(() => added.Members.Members is [.., { Kind: MemberKind.Voter } last]
                && last.Replica == id, timeout: TimeSpan.FromSeconds(20));
        }
    }

    private static async Task<Group[]> OpenAsync(InMemoryCluster cluster) =>
    [
        await cluster[1].OpenGroupAsync("group", new StatelessMachine(), new()),
        await cluster[2].OpenGroupAsync("group", new StatelessMachine(), new()),
    ];
}
