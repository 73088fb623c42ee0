using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

/// <summary>
/// Goal: the manual's table of what survives which crash at which level is what happens. Method: every blow at every
/// level, at the instant of an acknowledgement, in many worlds; S14 and S15 of the Raft scenarios for the weak levels.
/// </summary>
public sealed class SurvivalTests(ITestOutputHelper output)
{
    private const ulong Seeds = 12;

    [Fact]
    [Trait("Category", "Long")]
    public void Raft_S14_S15_TheTableOfWhatSurvivesIsWhatHappens()
    {
        var rows = new List<string>();
        foreach (Blow blow in SurvivalTable.Blows)
        {
            List<Survival> cells =
                [.. SurvivalTable.Levels.Select(level => SurvivalTable.Try(blow, level, Seeds))];
            rows.Add(SurvivalTable.Row(blow, cells));
            output.WriteLine($"{rows[^1]} lost of acknowledged: "
                + string.Join(", ", cells.Select(static cell => $"{cell.Lost}/{cell.Acknowledged}")));
            Assert.All(cells, static cell => Assert.True(cell.Acknowledged >= (int)Seeds));

            // A quorum's media lose nothing, whatever is struck; a level below it loses with its leader.
            Assert.Equal(0, cells[(int)Durability.QuorumDurable].Lost);
            // With the leader gone a quarter of all worlds show it, whoever else was struck: no cell hangs on one seed.
            foreach (Durability weak in new[] { Durability.Memory, Durability.LocalDurable })
            {
                int lost = cells[(int)weak].Lost;
                Assert.True(
                    blow.HasLeader ? lost >= (int)Seeds / 4 : lost == 0, $"{blow.Words}, {weak}: {lost} were lost");
            }
        }

        string manual = File.ReadAllText(Path.Combine(SourceTree.Root, "docs/guarantees.md"));
        Assert.All(rows, row => Assert.Contains(row, manual, StringComparison.Ordinal));
    }

    /// <summary>Goal: who asks for the leader's memory alone waits for no medium, and who asks for the leader's own
    /// medium for no other. Method: disks that take up to 4 ms, busy with another proposal's write; the others' far
    /// longer.</summary>
    [Theory]
    [InlineData(Durability.Memory)]
    [InlineData(Durability.LocalDurable)]
    public void Raft_S15_WeakLevelsWaitForNoMoreThanTheyAskFor(Durability level)
    {
        for (ulong seed = 1; seed <= Seeds; seed++)
        {
            var slow = new DiskTiming(2 * Script.Millisecond, 4 * Script.Millisecond);
            using Script script = Script.Started(new WorldOptions { Seed = seed, Replicas = 3, Disk = slow });
            World world = script.World;
            script.EntriesOnlyTo();
            Task<Receipt> first = script[1].ProposeAsync(world.NextValue());
            world.RunFor(Script.Millisecond / 2);
            Task<Receipt> weak = script[1].ProposeAsync(world.NextValue(), level);
            world.RunFor(level == Durability.Memory ? Script.Millisecond : 10 * Script.Millisecond);
            Assert.True(weak.IsCompleted, $"seed {seed}: waits at {level}");
            Assert.False(first.IsCompleted);
            Receipt receipt = weak.Result;
            Assert.Equal((Outcome.Acknowledged, level), (receipt.Outcome, receipt.Durability));
            Assert.Equal(level == Durability.Memory ? MediumClass.Process : MediumClass.Power, receipt.Medium);
            Assert.Equal(script[1].Runtime.Id, receipt.Coordinate.Group);
            Assert.Equal(script[1].Runtime.Suffix.LastIndex, receipt.Coordinate.Index);
            Assert.Equal(script[1].Runtime.Suffix.LastTerm, receipt.Coordinate.LeaderEpoch);
            Assert.False(receipt.Certificate.IsValid);
            script.EntriesToAll();
            script.Until(() => first.IsCompleted, "the first one is committed");
            Assert.Equal(Outcome.Committed, first.Result.Outcome);
        }
    }
}
