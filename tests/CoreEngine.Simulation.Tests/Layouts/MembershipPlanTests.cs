using System.Linq;
using CoreEngine.Autopilot;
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

    private static MembershipPlan Plan(uint[] voters, params ConfigurationMember[] more) => new(
        [.. voters.Select(static id => new ConfigurationMember { Replica = id, Incarnation = id }), .. more],
        [.. voters.Select(static id => new Intent(id, id, 3, Asks: false))],
        long.MaxValue);
}
