using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>The store spreads the replicas that it chooses over zones. Load alone would put neighbours together.
/// </summary>
public sealed class ZoneSpreadTests
{
    private static readonly ShardedStoreOptions TwoRanges =
        new() { InitialRanges = [new(new(default, "h")), new(new("h", null))] };

    [Theory]
    [InlineData("a a b b c c", "135 246")]
    [InlineData("a a a a b c", "156 256")]
    [InlineData("eu/a eu/b eu/c us/a us/b ap/a", "146 256")]
    [InlineData("a a a b b b", "124 356")]
    [InlineData("a a a a a a", "123 456")]
    public void New_ranges_are_spread_by_zone_then_region_then_load(string zones, string expected)
    {
        TestCluster cluster = Create(zones, TwoRanges);
        cluster.Run(static () => Task.CompletedTask);
        Assert.Equal(expected, LayoutOf(cluster));
    }

    [Fact]
    public void A_split_is_spread_unless_it_names_its_replicas()
    {
        TestCluster cluster = Create("a a a a b c", new());
        cluster.Run(async () =>
        {
            StoreCluster.Completed(await cluster[1].Map.SplitAsync("h", cluster.Map.Version, null, default));
            StoreCluster.Completed(await cluster[1].Map.SplitAsync("p", cluster.Map.Version, [1, 2, 3], default));
        });
        Assert.Equal("156 256 123", LayoutOf(cluster));
    }

    /// <summary>Both ranges start on replicas 1, 2 and 3, and replicas 4 and 5 are added.</summary>
    [Theory]
    [InlineData("a b c a a", 0, "234 123")]
    [InlineData("a a b c a", 0, "345 134")]
    [InlineData("a b c a c", 3, "245 125")]
    public void A_change_of_machines_ends_with_every_range_spread(string zones, uint retired, string expected)
    {
        TestCluster cluster = Create(
            zones, new() { InitialRanges = [new(new(default, "h"), [1, 2, 3]), new(new("h", null), [1, 2, 3])] });
        var placer = new RangePlacer(cluster[1], cluster[1].Router, cluster[1].Map, cluster.Settings);
        var address = new IPEndPoint(IPAddress.Loopback, 1);
        var change = new ReplicaChange([new(4, address), new(5, address)], retired == 0 ? [] : [retired]);
        uint[] members = [.. cluster.Replicas.Except(change.Remove)];
        cluster.Run(async () =>
        {
            int steps = 0;
            while (await placer.StepAsync(change, members, new HashSet<uint>(), isCheck: false, default) is not null)
            {
                Assert.InRange(++steps, 1, 2);
            }
        });
        Assert.Equal(expected, LayoutOf(cluster));
    }

    [Fact]
    public async Task A_new_cluster_knows_its_zones_before_it_places_ranges()
    {
        await using StoreCluster cluster = await StoreCluster.StartAsync(
            3,
            TwoRanges with { ReplicasPerGroup = 2 },
            static options => options with { Zone = options.Replica == 3 ? "b" : "a" });
        RangeMap map = StoreCluster.Completed(await cluster[1].GetMapAsync());
        Assert.Equal("13 23", LayoutOf(map));
    }

    private static TestCluster Create(string zones, ShardedStoreOptions options) =>
        new(1, options, replicas: zones.Split(' ').Length) { Zones = zones.Split(' ') };

    private static string LayoutOf(TestCluster cluster) => LayoutOf(new RangeMap(cluster.Map));

    private static string LayoutOf(RangeMap map) =>
        string.Join(' ', map.Ranges.Select(static range => string.Concat(range.Replicas)));
}
