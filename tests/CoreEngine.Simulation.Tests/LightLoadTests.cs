using System;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Simulation.Efficiency;
using Xunit;
using static CoreEngine.Simulation.Efficiency.RealCluster;

namespace CoreEngine.Simulation.Tests;

/// <summary>Goal: a lone write and an idle second take few frames and turns. Method: count them on three replicas with
/// default options, in simulated time. A turn that did work is followed by an empty one, which counts too.</summary>
public sealed class LightLoadTests : IDisposable
{
    private readonly RealCluster _cluster = new(new() { RoundTripsMs = [0.2], FsyncsMs = [0.5] });

    public void Dispose() => _cluster.Dispose();

    /// <summary>Two appends, their replies and two commit notices. The counter leaves out a follower's forward.
    /// </summary>
    [Theory]
    [InlineData(1u, 22)]
    [InlineData(2u, 25)]
    public void ALoneWrite_TakesFewFramesAndTurns(uint writer, long turns)
    {
        _cluster.Settle();
        (long Frames, long Turns)[] counts = [.. Enumerable.Range(0, 101).Select(_ => Count(() =>
        {
            Assert.Equal(Outcome.Committed, _cluster.Await(_cluster.WriteAsync(writer)).Outcome);
            _cluster.RunFor(3 * Millisecond);
        }))];

        // The median leaves out the writes that meet a heartbeat.
        Assert.Equal(6, counts.Select(static it => it.Frames).Order().ElementAt(50));
        Assert.InRange(counts.Select(static it => it.Turns).Order().ElementAt(50), 1, turns);
    }

    /// <summary>Twenty times a second, each replica sends its heartbeats and receives two.</summary>
    [Fact]
    public void AnIdleSecond_TakesLittleMoreThanItsHeartbeats()
    {
        _cluster.Settle();
        _cluster.RunFor(5 * Second);
        (long frames, long turns) = Count(() => _cluster.RunFor(Second));
        Assert.Equal(0, frames);
        Assert.InRange(turns, 1, 330);
    }

    private (long Frames, long Turns) Count(Action work)
    {
        LoopCounters[] all = [.. _cluster.Ids.Select(id => _cluster.Raft![id].Loop!.Shard.Counters)];
        long frames = all.Sum(static it => it.FramesSent);
        long turns = all.Sum(static it => it.Turns);
        work();
        return (all.Sum(static it => it.FramesSent) - frames, all.Sum(static it => it.Turns) - turns);
    }
}
