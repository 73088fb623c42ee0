using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Tests.Harness;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Quorums;

/// <summary>Goal: grid quorums intersect and survive what they declare. Method: every subset of nine members. A layout
/// has a letter for each voter's zone, and a dash for each learner.</summary>
public sealed class GridTests
{
    private const int All = 511;
    private static readonly int[] Sets = [.. Enumerable.Range(0, All + 1)];
    private static readonly int[] Sizes = [0, 1, 2, 3];
    private static readonly int?[] Rules = [null, 0, 1];

    [Fact]
    public void Quorums_of_every_grid_up_to_three_by_three_intersect() => Assert.All(
        Layouts("aaabbbccc"), static it => Assert.True(Intersect(Of(it.Layout, it.Rule), Of(it.Layout, it.Rule))));

    [Theory]
    [InlineData("aaabbbccc")]
    [InlineData("baabbbccc")]
    [InlineData("abcabcabc")]
    public void Quorums_intersect_across_every_change(string newZones)
    {
        var targets = Layouts(newZones).Select(static it => (Name: it, Value: Of(it.Layout, it.Rule))).ToList();
        foreach ((string layout, int? rule) in Layouts("aaabbbccc", largestFirst: true))
        {
            Configuration before = Of(layout, rule);
            foreach (var (name, after) in targets)
            {
                Configuration joint = Stored(Protocol.Raft.MembershipChange.Joint(before, after, new MemberChange()));
                bool isSafe = QuorumSystem.IsOneStep(joint)
                    ? Intersect(before, after)
                    : Intersect(before, joint) && Intersect(joint, after);
                Assert.True(isSafe, $"from {(layout, rule)} to {name}");
            }
        }
    }

    [Fact]
    public void A_grid_is_accepted_exactly_if_it_survives_the_loss_of_any_zone()
    {
        foreach ((string layout, _) in Layouts("aaabbbccc").Where(static it => it.Rule == 1))
        {
            Configuration grid = Of(layout, 1);
            bool survives = "abc".All(lost => QuorumSystem.HasQuorum(grid, row => row.Zone != $"{lost}"));
            Assert.Equal(
                survives ? RefusalCode.None : RefusalCode.TooFewZones,
                ConfigurationCheck.ValidateChange(Configuration.None, grid).Code);
        }
    }

    [Theory]
    [InlineData("aaabbbccc", 1)]
    [InlineData("aaabb-c--", 0)]
    [InlineData("aaabbccde", 1)]
    [InlineData("aaabbbcc-", null)]
    public void Tolerance_is_one_less_than_the_fewest_failures_that_stop_the_group(string layout, int? rule)
    {
        var quorums = new QuorumSystem(Of(layout, rule));
        int[] stopped = [.. Sets.Where(up => !quorums.IsQuorum((ulong)up) || !quorums.IsElectionQuorum((ulong)up))];
        Assert.All(Sets, running => Assert.Equal(
            stopped.Min(up => int.PopCount(running & ~up)) - 1,
            quorums.ToleranceOf(row => ((running >> ((int)row.Replica - 1)) & 1) != 0)));
    }

    [Fact]
    public void Only_a_replacement_may_leave_a_grid_short_of_a_zone()
    {
        (Configuration whole, Configuration reduced) = (Of("abc", 1), Of("ab-", 1));
        Assert.Equal(new Refusal(RefusalCode.TooFewZones, 2, 1), ConfigurationCheck.ValidateChange(whole, reduced));
        Assert.Equal(default, ConfigurationCheck.ValidateChange(whole, reduced, isReplacement: true));
        Assert.Equal(default, ConfigurationCheck.ValidateChange(reduced, Of("ab--", 1)));
        Assert.Equal(
            RefusalCode.QuorumTooLarge,
            ConfigurationCheck.ValidateChange(reduced, Of("a--", 1), isReplacement: true).Code);
    }

    [Fact]
    public void Forced_recovery_keeps_the_zone_and_ends_the_grid()
    {
        Configuration first = Of("abc", 1).At(Configuration.FirstEpoch);
        var cluster = new Cluster(3, change: options => options with { First = first, Level = FeatureLevels.Zones });
        cluster.Elect(1);
        cluster.Isolate(3);
        cluster.TimeOut(3);
        Assert.Equal(default, cluster[3].Force().Refusal);
        Assert.Null(cluster[3].State.Configuration.GridFailures);
        Assert.Equal("c", cluster[3].State.Configuration.Members[0].Zone);
    }

    [Theory]
    [InlineData(6, 1)] // An outgoing grid without an outgoing half.
    [InlineData(28, FeatureLevels.Releases)]
    [InlineData(69, 200)] // The zone's length.
    [InlineData(72, 200)] // The zone's letter.
    public void A_malformed_grid_is_not_read(int offset, byte value)
    {
        byte[] bytes = ConfigurationBody.ToBytes(Stored(Of("a", 0)));
        bytes[offset] = value;
        Assert.False(ConfigurationBody.TryRead(bytes, 2, out _));
    }

    /// <summary>Includes the grids that are short of a zone. Sorting omits those that differ only in names.
    /// </summary>
    private static IEnumerable<(string Layout, int? Rule)> Layouts(string zones, bool largestFirst = false) =>
        from a in Sizes
        from b in Sizes
        from c in Sizes
        where a + b + c > 0 && (!largestFirst || (a >= b && b >= c))
        from rule in Rules
        select (string.Concat(zones.Select((zone, i) => i % 3 < (i < 3 ? a : i < 6 ? b : c) ? zone : '-')), rule);

    private static Configuration Of(string layout, int? rule)
    {
        IEnumerable<ConfigurationMember> rows = layout.Select(static (zone, i) => zone == '-'
            ? new ConfigurationMember { Replica = (uint)i + 1, Kind = MemberKind.Learner, Weight = 0 }
            : new ConfigurationMember { Replica = (uint)i + 1, Zone = $"{zone}" });
        return new(2, [.. rows]) { Level = FeatureLevels.Zones, GridFailures = rule };
    }

    private static Configuration Stored(Configuration configuration)
    {
        Assert.True(ConfigurationBody.TryRead(ConfigurationBody.ToBytes(configuration), 2, out Configuration read));
        return read;
    }

    /// <summary>A superset of a quorum is a quorum, so it suffices to try each set against all other members.</summary>
    private static bool Intersect(Configuration first, Configuration second)
    {
        (QuorumSystem left, QuorumSystem right) = (new(first), new(second));
        return !Array.Exists(Sets, set => Splits(left, right, (ulong)set) || Splits(right, left, (ulong)set));

        static bool Splits(QuorumSystem one, QuorumSystem other, ulong set) =>
            one.IsElectionQuorum(set) && (other.IsQuorum(All & ~set) || other.IsElectionQuorum(All & ~set));
    }
}
