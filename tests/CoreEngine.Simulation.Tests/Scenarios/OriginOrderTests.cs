// Goal: a replica's proposals take effect in its order or not at all, and callers rarely pay for that.
// Method: pipelines on slow links through changes of route. The monitor "origin order" checks every entry.
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

public sealed class OriginOrderTests
{
    private const long DelayNs = 12 * Script.Millisecond;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Pipelines_commit_whole_and_in_order_through_transfers(bool hasSessions) => Play.Seeds(3, seed =>
    {
        using Script script = Start(seed);
        var load = new Pipelines(script, hasSessions);
        for (uint round = 0; round < 6; round++)
        {
            load.Run(20);
            _ = script.World.Leader!.TransferAsync(1 + ((round + 1) % 3), Script.Second);
            load.Run(60);
        }

        Assert.All(load.Finish(), static receipt => Assert.Equal(Outcome.Committed, receipt.Outcome));
    });

    [Fact]
    public void Sessions_commit_whole_and_in_order_through_broken_links_and_a_frozen_leader() => Play.Seeds(3, seed =>
    {
        using Script script = Start(seed);
        World world = script.World;
        var load = new Pipelines(script, hasSessions: true, origins: [2, 3]);
        FrameFilter lose = script.Rule(static (in header, _) =>
            Frames.Is(header, MessageType.Forward) ? FrameFate.Drop : FrameFate.Pass);
        load.Run(5);
        script.Lift(lose);
        world.Network.Disconnect(1, 2);
        world.Network.Connect(1, 2);
        world.Network.Disconnect(1, 3);
        world.Network.Connect(1, 3);
        load.Run(80);
        script[1].PausedUntil = world.Now + (3 * Script.Second);
        load.Run(150);
        Assert.All(load.Finish(), static receipt => Assert.Equal(Outcome.Committed, receipt.Outcome));
    });

    [Fact]
    public void A_returned_proposal_is_refused_once_a_later_one_has_taken_effect()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        World world = script.World;
        _ = script.Rule(static (in header, _) =>
            Frames.Is(header, MessageType.ForwardReturn) || Frames.Is(header, MessageType.TimeoutNow)
                ? FrameFate.Hold
                : FrameFate.Pass);
        Task<TransferResult> transfer = script[1].TransferAsync(3, 100 * Script.Millisecond);
        world.RunFor(Script.Millisecond);
        Task<Receipt> first = script[2].ProposeAsync(world.NextValue());
        script.Until(() => transfer.IsCompleted, "the transfer fails");
        world.RunFor(Script.Second);
        Assert.Equal(Outcome.Committed, script.Propose(2).Outcome);

        Assert.Equal(1, script.DeliverHeld(static frame => Frames.Is(frame.Header, MessageType.ForwardReturn)));
        Assert.Equal(RefusalCode.TransferInProgress, script.Complete(first).Refusal.Code);
        script.UntilEqual();
    }

    [Fact]
    public void A_frame_of_an_earlier_term_is_not_appended_by_the_same_leader()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        FrameFilter hold = script.Rule(static (in header, _) =>
            Frames.Is(header, MessageType.Forward) ? FrameFate.Hold : FrameFate.Pass);
        Task<Receipt> first = script[2].ProposeAsync(script.World.NextValue());
        script.Until(() => script.World.Network.Held.Count == 1, "it is forwarded");
        script.Lift(hold);
        script.Elect(3);
        Assert.Equal(Outcome.Committed, script.Propose(2).Outcome);
        Assert.Equal(Outcome.Unknown, script.Complete(first).Outcome);

        script.Elect(1);
        script.UntilEqual();
        ulong last = script[1].Core.LastIndex;
        _ = script.DeliverHeld(static _ => true);
        script.Throughout(Script.Second, () => script[1].Core.LastIndex == last, "the frame is refused");
    }

    private static Script Start(ulong seed)
    {
        Script script = Script.Started(new WorldOptions { Seed = seed, WatchesPeers = true });
        script.World.Network.Faults = new(DelayMinNs: DelayNs, DelayMaxNs: DelayNs + 1);
        script.OnlyCandidate(0);
        script.World.RunFor(3 * Script.Second);
        return script;
    }

    /// <summary>Each origin proposes every 4 ms without waiting.</summary>
    private sealed class Pipelines(Script script, bool hasSessions, uint[]? origins = null)
    {
        private readonly (uint Replica, ulong Session)[] _origins =
            [.. (origins ?? [1, 2, 3]).Select(id => (id, hasSessions ? script.OpenSession(id) : 0))];

        private readonly List<Task<Receipt>> _calls = [];
        private ulong _sequence;

        internal void Run(int rounds)
        {
            World world = script.World;
            for (int i = 0; i < rounds; i++)
            {
                _sequence++;
                foreach ((uint replica, ulong session) in _origins)
                {
                    _calls.Add(hasSessions
                        ? world.Sessions.ProposeAsync(script[replica], session, _sequence, world.NextValue(), true)
                        : script[replica].ProposeAsync(world.NextValue()));
                }

                world.RunFor(4 * Script.Millisecond);
            }
        }

        internal Receipt[] Finish() => [.. _calls.Select(call => script.Complete(call))];
    }
}
