using CoreEngine.Apply;
using CoreEngine.Simulation.Byzantine;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>The memory that recent outcomes take in a group that has gone idle.</summary>
public sealed class IdleOutcomeTests
{
    [Fact]
    public void AnIdleGroupReleasesItsOutcomes_AndRecordsLaterOnes()
    {
        using ByzantineWorld world = Bft.Start();
        OutcomeLog log = world[1].Group.Runtime.Applier.Outcomes!;
        ulong early = world.Await(world.Clients.WriteAsync(world[1])).Coordinate.Index;
        world.RunFor(OutcomeLog.IdleNsMax - Bft.Second);
        Assert.False(log.Find(early).IsEmpty);

        world.RunFor(2 * Bft.Second);
        Assert.Equal(0, log.Bytes);
        ulong late = world.Await(world.Clients.WriteAsync(world[1])).Coordinate.Index;
        Assert.True(log.Find(early).IsEmpty);
        Assert.False(log.Find(late).IsEmpty);
    }
}
