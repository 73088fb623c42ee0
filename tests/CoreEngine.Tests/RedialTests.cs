using System;
using System.Threading.Tasks;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>Goal: a restart does not wait for the backoff of the peers that dial. Method: restart the highest ID, which
/// dials nobody, after outages of several lengths.</summary>
public sealed class RedialTests
{
    [SimulatedFact]
    public async Task A_restarted_replica_commits_within_a_quarter_of_a_second()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        _ = await cluster.LeaderAsync(through: 3);
        for (int seconds = 2; seconds < 7; seconds++)
        {
            await cluster.StopAsync(3);
            await Ambient.Delay(seconds * 1000);
            await cluster.StartAsync(3);
            DateTimeOffset started = Ambient.UtcNow;
            await cluster.CommitAsync((ulong)seconds, replica: 3);
            Assert.InRange(Ambient.UtcNow - started, TimeSpan.Zero, TimeSpan.FromMilliseconds(250));
        }
    }
}
