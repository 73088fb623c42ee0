// Goal: an attempt enters the log before its deadline or never, and a healthy one is never taken for late.
// Method: single hops are delayed for longer than a key's retention. The monitor "at most once" checks every entry.
using System;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

public sealed class LateAttemptTests
{
    private const uint RetentionSeconds = 30;
    private const long StallNs = 35 * Script.Second;

    [Theory]
    [InlineData(0)]
    [InlineData(-3600)]
    [InlineData(3600)]
    public void A_forward_that_outlasts_its_key_does_not_run_again(int wallOffsetSeconds)
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1, WatchesPeers = true });
        script[2].WallOffsetNs = wallOffsetSeconds * Script.Second;
        _ = script.Rule(static (in header, _) =>
            Frames.Is(header, MessageType.Forward) && header.From == 2 ? FrameFate.Hold : FrameFate.Pass);
        byte[] command = script.World.BytesOf(script.World.NextValue());
        Task<Receipt> held = ProposeKeyed(script[2], command);
        Task<Receipt> plain = script[2].ProposeAsync(script.World.NextValue());
        Assert.Equal(Outcome.Committed, script.Complete(ProposeKeyed(script[3], command)).Outcome);
        script.World.RunFor(StallNs);
        Assert.Equal(Outcome.Unknown, script.Complete(held).Outcome);
        Assert.Equal(Outcome.Unknown, script.Complete(plain).Outcome);

        ulong last = script[1].Core.LastIndex;
        Assert.NotEqual(0, script.DeliverHeld(static _ => true));
        script.Throughout(Script.Second, () => script[1].Core.LastIndex == last, "late frames are refused");
    }

    [Fact]
    public void A_keyed_command_that_waited_in_a_paused_replica_is_refused()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1, WatchesPeers = true });
        byte[] command = script.World.BytesOf(script.World.NextValue());
        script[2].PausedUntil = script.World.Now + StallNs;
        Task<Receipt> paused = ProposeKeyed(script[2], command);
        Assert.Equal(Outcome.Committed, script.Complete(ProposeKeyed(script[3], command)).Outcome);
        script.World.RunFor(StallNs);
        Assert.Equal(Outcome.Refused, script.Complete(paused).Outcome);
        script.UntilEqual();
        Assert.Equal(Outcome.Committed, script.Propose(2).Outcome);
    }

    [Theory]
    [InlineData(1u)]
    [InlineData(2u)]
    public void The_deadline_of_a_call_ends_only_that_call(uint origin)
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1, WatchesPeers = true });
        Task<Receipt> before = script[origin].ProposeAsync(script.World.NextValue());
        Task<Receipt> late;
        using (new CallDeadline(MonotonicClock.Now() - 1))
        {
            late = script[origin].ProposeAsync(script.World.NextValue());
        }

        Assert.Equal(Outcome.Committed, script.Propose(origin).Outcome);
        Assert.Equal(Outcome.Committed, script.Complete(before).Outcome);
        Assert.Equal(Outcome.Refused, script.Complete(late).Outcome);
    }

    [Fact]
    public void A_slow_cluster_takes_forwards_after_an_idle_period_and_steps_of_the_clocks()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1, WatchesPeers = true, QuiesceAfterMs = 1000 });
        script.World.Network.Faults = new(DelayMinNs: 70 * Script.Millisecond, DelayMaxNs: 71 * Script.Millisecond);
        foreach ((uint replica, int stepSeconds) in (ReadOnlySpan<(uint, int)>)[(1, 0), (1, 600), (2, -600), (1, -60)])
        {
            script.World.RunFor(2 * StallNs);
            script[replica].WallOffsetNs = stepSeconds * Script.Second;
            byte[] command = script.World.BytesOf(script.World.NextValue());
            Assert.Equal(Outcome.Committed, script.Complete(ProposeKeyed(script[2], command)).Outcome);
        }
    }

    private static Task<Receipt> ProposeKeyed(SimulatedReplica replica, byte[] command)
    {
        var terms = new ProposalTerms(EntryIdentity.OfKey(1, Crc32C.Compute(command), RetentionSeconds, 0));
        ValueTask<Receipt> receipt = replica.Runtime.Inbox.ProposeMemoryAsync(terms, command, default, default);
        replica.Nudge();
        return AwaitAsync(receipt);

        static async Task<Receipt> AwaitAsync(ValueTask<Receipt> pending) => await pending.ConfigureAwait(false);
    }
}
