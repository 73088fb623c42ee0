using System.Linq;
using CoreEngine.Members.Autopilot;
using CoreEngine.Protocol.Membership;
using Xunit;

namespace CoreEngine.Simulation.Tests.Layouts;

public sealed class MembershipPlanTests
{
    [Fact]
    public void AVoter_StaysWhileALowerIdIsMissing()
    {
        Assert.Empty(Plan([2, 3, 4]).Retire);
        Assert.Equal([4u], Plan([1, 2, 3, 4]).Retire);
    }

    [Fact]
    public void AVoter_IsReplacedInAGroupThatListsItsLostDirectory()
    {
        Assert.Empty(Plan([1, 2, 3]).Add);
        Assert.Equal([3u], Plan([1, 2, 3], new ConfigurationMember { Replica = 3, Incarnation = 99 }).Add);
    }

    [Theory]
    [InlineData(new uint[] { 1, 2, 4, 5 }, true)]
    [InlineData(new uint[] { 1, 2, 3, 4, 7 }, false)]
    public void AVoterOfAGrid_IsReplacedIfTheGridHasAQuorum(uint[] intact, bool isReplaced)
    {
        ConfigurationMember[] rows = [.. Enumerable.Range(1, 9).Select(
            static id => new ConfigurationMember { Replica = (uint)id, Incarnation = 1, Zone = $"{(id - 1) / 3}" })];
        Intent[] running = [.. intact.Select(static id => new Intent(id, 1, 9, Asks: false)), new(9, 2, 9, Asks: true)];
        var plan = new MembershipPlan(rows, running, long.MaxValue, new Configuration(2, rows) { GridFailures = 1 });
        Assert.Equal(isReplaced, plan.Add.Contains(9));
    }

    private static MembershipPlan Plan(uint[] voters, params ConfigurationMember[] more) => new(
        [.. voters.Select(static id => new ConfigurationMember { Replica = id, Incarnation = id }), .. more],
        [.. voters.Select(static id => new Intent(id, id, 3, Asks: false))],
        long.MaxValue);
}
