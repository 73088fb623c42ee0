using System;
using CoreEngine.Histories;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>How long the readiness check waits for its reads.</summary>
public class ReadinessTimeoutTests
{
    [Theory]
    [InlineData(null, null, 2000)]
    [InlineData(300, null, 3800)]
    [InlineData(null, 400, 4400)]
    [InlineData(150, 50, 3200)]
    [InlineData(300, 60_000, 4500)]
    public void It_follows_the_furthest_peer_and_the_disk_within_a_probes_five_seconds(
        int? roundTripMs, int? diskMs, int expectedMs)
    {
        var unit = TimeSpan.FromMilliseconds(1);
        var down = new ReplicaStatus(2, false, default);
        var far = new ReplicaStatus(3, true, default) { RoundTrip = roundTripMs * unit };
        var near = new ReplicaStatus(4, true, default) { RoundTrip = far.RoundTrip / 10 };
        Assert.Equal(expectedMs, FindingList.ReadTimeoutOf([down, far, near], diskMs * unit).TotalMilliseconds, 0);
    }
}
