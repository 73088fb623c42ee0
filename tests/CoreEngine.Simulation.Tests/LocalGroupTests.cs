using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Scenarios;
using CoreEngine.Simulation.Monitoring;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: a group that is one replica's alone is founded and led as fast as its disk writes, tells nobody, rests, and
/// loses nothing that it acknowledged when the power fails. Method: worlds with such a group beside the others.
/// </summary>
public sealed class LocalGroupTests
{
    private const int Cuts = 20;

    [Fact]
    public void ItServesWhenItsDiskHasWritten_AndSendsNothing()
    {
        using var script = new Script(
            new WorldOptions { Seed = 1, HasLocalGroups = true, QuiesceAfterMs = 200 });
        int sent = 0;
        _ = script.Rule((in FrameHeader header, ReadOnlySpan<byte> _) =>
        {
            sent += header.Group == OtherGroups.Local ? 1 : 0;
            return FrameFate.Pass;
        });
        SimulatedReplica alone = script[2];
        alone.Start();
        long began = script.World.Now;
        Task<Receipt> first = alone.ProposeTo(OtherGroups.Local, 1);
        script.Until(() => first.IsCompleted, "the first proposal is decided");
        Assert.Equal(Outcome.Committed, first.Result.Outcome);
        Assert.InRange(script.World.Now - began, 1, 50 * Script.Millisecond);

        // It rests like any group in which nothing happens.
        GroupRuntime local = alone.Loop!.Find(OtherGroups.Local)!;
        script.Until(() => local.Driver.IsQuiescent, "it rests");
        script[1].Start();
        script[3].Start();
        script.UntilLeader();
        script.World.RunFor(Script.Second);
        Assert.True(local.Driver.IsQuiescent);
        Assert.Equal(0, sent);
    }

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void PowerCutsLoseNothingAcknowledged(ulong seed)
    {
        var snapshots = new SnapshotOptions { LogBytes = 16 * 1024, KeptLogBytes = 0 };
        using var script = new Script(
            new WorldOptions { Seed = seed, HasLocalGroups = true, Snapshots = snapshots });
        World world = script.World;
        var when = new Prng(seed);
        ulong next = 0;
        var acknowledged = new HashSet<ulong>();
        for (int cut = 0; cut < Cuts; cut++)
        {
            world.StartAll();
            long end = world.Now + when.Between(Script.Millisecond, 60 * Script.Millisecond);
            var pending = new List<(ulong Value, Task<Receipt> Receipt)>();
            while (world.Now < end)
            {
                next++;
                pending.Add((next, world[1].ProposeTo(OtherGroups.Local, next)));
                world.RunFor(100_000);
            }

            world.PowerCutAll();
            acknowledged.UnionWith(pending
                .Where(static one => one.Receipt.IsCompletedSuccessfully
                    && one.Receipt.Result.Outcome == Outcome.Committed)
                .Select(static one => one.Value));
        }

        world.StartAll();
        Task<Receipt> last = world[1].ProposeTo(OtherGroups.Local, next + 1);
        script.Until(() => last.IsCompleted, "it goes on");
        Assert.Equal(Outcome.Committed, last.Result.Outcome);
        JournalMachine machine = world[1].Others.Single(
            static other => other.Group.Id == OtherGroups.Local).Machine;
        Assert.InRange(acknowledged.Count, 1000, int.MaxValue);
        Assert.Empty(acknowledged.Except(machine.Entries.Select(static entry => entry.Value)));
    }
}
