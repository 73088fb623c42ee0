using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Threading.Tasks;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public sealed class SnapshotSpacingTests
{
    [SimulatedFact]
    public async Task A_large_state_is_not_written_again_for_a_little_log()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddDistributedCache());
        cluster.Settings["Groups:cache:Snapshots:LogBytes"] = "65536";
        cluster.Settings["SegmentBytes"] = $"{16 << 20}";
        await cluster.StartAllAsync();
        IDistributedCache cache = cluster[1].GetRequiredService<IDistributedCache>();
        await cache.SetAsync("a", RandomNumberGenerator.GetBytes(3 << 20));
        await cache.SetAsync("b", RandomNumberGenerator.GetBytes(3 << 20));
        Group group = cluster[1].GetRequiredKeyedService<Group>("cache");
        ulong filled = group.Frontiers.Applied;
        await Polling.UntilAsync(async () =>
            await group.SnapshotAsync() is { IsTaken: true } taken && taken.Index >= filled);
        string[] before = Snapshots();

        for (int i = 0; i < 100; i++)
        {
            await cache.SetAsync("hot", RandomNumberGenerator.GetBytes(32 * 1024));
        }

        Assert.Empty(Snapshots().Except(before));

        string[] Snapshots() => Directory.GetFiles(cluster.DirectoryOf(1), "snap-*");
    }
}
