using System.Threading.Tasks;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Tests.Lifecycle;

public sealed class ForcedRecoveryTests
{
    [Fact]
    public async Task A_follower_that_hears_its_leader_is_not_recovered()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(2);
        Group[] groups = await OpenAsync(cluster);
        Group follower = groups[await groups[0].WaitForLeaderAsync() % 2];

        MembershipOutcome result = await follower.ForceRecoverAsync(acceptDataLoss: true);
        Assert.Equal(RefusalCode.QuorumStands, result.Refusal.Code);
    }

    [Fact]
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

    private static async Task<Group[]> OpenAsync(InMemoryCluster cluster) =>
    [
        await cluster[1].OpenGroupAsync("group", new StatelessMachine(), new()),
        await cluster[2].OpenGroupAsync("group", new StatelessMachine(), new()),
    ];
}
