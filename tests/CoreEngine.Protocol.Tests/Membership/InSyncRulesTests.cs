using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using Xunit;

namespace CoreEngine.Protocol.Tests.Membership;

/// <summary>Goal: no demotions and promotions lose a survivable zone or region. Method: for every layout of replicas in
/// zones and regions and every grid, visit each reachable set of voters, and count its quorums independently.</summary>
public sealed class InSyncRulesTests
{
    [Fact]
    public void LayoutsOfUpToSix_KeepWhatTheySurvive() => Assert.Equal(109, Enumerable.Range(1, 6).Sum(CheckLayouts));

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(7, 111)]
    [InlineData(8, 223)]
    [InlineData(9, 424)]
    public void LargerLayouts_KeepWhatTheySurvive(int replicas, int layouts) =>
        Assert.Equal(layouts, CheckLayouts(replicas));

    [Fact]
    public void AReturningReplica_WaitsIfItsZoneWouldBecomeVital()
    {
        string[] zones = "a a a b b c c".Split(' ');
        Configuration now = Configure(zones, 0b1101011, null);
        Assert.Empty(InSyncRules.FindPromotion(now, 0b0000100));
        Assert.Equal(5u, Assert.Single(InSyncRules.FindPromotion(now, 0b0010100)).Replica);
    }

    [Fact]
    public void AReplacementThatMadeItsZoneVital_LosesItsVoteAndWaits()
    {
        string[] zones = "a a b b c".Split(' ');
        Configuration now = Configure(zones, 0b10111, null);
        Assert.Equal(2u, Assert.Single(InSyncRules.FindBalance(now, 0b10110, 0b10111, votersMin: 2)).Replica);
        Assert.Empty(InSyncRules.FindBalance(now, 0b10110, 0b10111, votersMin: 4));
        Assert.Empty(InSyncRules.FindPromotion(Configure(zones, 0b10101, null), 0b00010));
    }

    private static int CheckLayouts(int replicas)
    {
        // Between two neighbours there is nothing, a zone's border or a region's.
        IEnumerable<string> drawings = ["x"];
        for (int i = 1; i < replicas; i++)
        {
            drawings = drawings.SelectMany(static it => new[] { it + "x", it + ",x", it + ";x" });
        }

        string[] layouts = [.. drawings.DistinctBy(static it =>
            string.Join(';', it.Split(';').Select(region => string.Join(',', region.Split(',').Order())).Order()))];
        foreach (string layout in layouts)
        {
            string[] zones =
            [
                .. from region in layout.Split(';').Index()
                   from zone in region.Item.Split(',').Index()
                   from replica in zone.Item
                   select $"{region.Index}/{zone.Index}",
            ];
            Explore(zones, null);
            for (int grid = 0; 2 * grid < zones.Distinct().Count(); grid++)
            {
                Explore(zones, grid);
            }
        }

        return layouts.Length;
    }

    private static void Explore(string[] zones, int? grid)
    {
        ulong all = (1UL << zones.Length) - 1;
        ulong[] zoneMasks = MasksOf(zones);
        ulong[] areas = [.. zoneMasks.Union(MasksOf(zones.Select(static zone => zone[..1])))];

        // The replicas of a zone are alike, so its voters are always its first ones.
        HashSet<ulong> unseen = [.. Enumerable.Range(0, (int)all).Select(static it => (ulong)it)
            .Where(it => zoneMasks.All(zone => (((it & zone) >> 1) & zone & ~it) == 0))];
        for (Stack<ulong> open = new([all]); open.TryPop(out ulong voters);)
        {
            string where = $"[{string.Join(' ', zones)}], grid {grid}, voters {voters:b}";
            Assert.True(areas.All(area => !Elects(all, ~area) || Elects(voters, ~area)), where);
            Assert.True(areas.All(area => Commits(all, area) || !Commits(voters, area)), where);
            Configuration now = Configure(zones, voters, grid);
            Assert.Empty(InSyncRules.FindBalance(now, voters, all, votersMin: 1));
            Assert.True(voters == all || InSyncRules.FindPromotion(now, all & ~voters).Length > 0, where);

            foreach (ulong next in unseen.Where(it => MayChange(now, voters, it ^ voters)).ToArray())
            {
                _ = unseen.Remove(next);
                open.Push(next);
            }
        }

        bool MayChange(Configuration now, ulong voters, ulong some) => (some & voters) == some
            ? InSyncRules.MayDemote(now, some, all, votersMin: 1)
            : (some & voters) == 0 && InSyncRules.MayPromote(now, some);

        bool Elects(ulong voters, ulong up) => Has(voters, up, zoneMasks.Count(zone => (zone & voters) != 0) - grid);

        bool Commits(ulong voters, ulong up) => Has(voters, up, grid + 1);

        bool Has(ulong voters, ulong up, int? zoneCount) =>
            zoneCount is null ? IsMost(voters, up) : zoneMasks.Count(zone => IsMost(zone & voters, up)) >= zoneCount;
    }

    private static bool IsMost(ulong voters, ulong up) => 2 * ulong.PopCount(voters & up) > ulong.PopCount(voters);

    private static ulong[] MasksOf(IEnumerable<string> names) =>
        [.. names.Index().GroupBy(static it => it.Item).Select(static area => (ulong)area.Sum(it => 1 << it.Index))];

    private static Configuration Configure(string[] zones, ulong voters, int? grid)
    {
        IEnumerable<ConfigurationMember> rows = zones.Select((zone, at) => ((voters >> at) & 1) != 0
            ? Change.Voter((uint)at + 1) with { Zone = zone }
            : Change.Learn((uint)at + 1, isPromoted: true).Set[0] with { Zone = zone });
        return new(1, [.. rows]) { Level = FeatureLevels.Zones, GridFailures = grid };
    }
}
