// Goal: forwarded requests get a true result soon, and only members may send them. Method: scripted simulations.
using System;
using System.Buffers.Binary;
using System.Threading.Tasks;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;
using CoreEngine.Raft;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

public sealed class ForwardingTests
{
    [Fact]
    public void Writes_forwarded_to_a_frozen_leader_end_soon_after_the_election() => Play.Seeds(3, static seed =>
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed, ProposalTimeoutMs = 60_000 });
        World world = script.World;
        ulong session = script.OpenSession(2);
        script[1].PausedUntil = world.Now + (10 * Script.Second);
        Task<Receipt> retried = world.Sessions.ProposeAsync(script[2], session, 1, world.NextValue(), isRetried: true);
        Task<Receipt> plain = script[2].ProposeAsync(world.NextValue());
        script.Elect(2 + (uint)(seed % 2));
        Assert.Equal(Outcome.Committed, script.Complete(retried, withinSeconds: 1).Outcome);
        Assert.Equal(Outcome.Unknown, script.Complete(plain, withinSeconds: 2).Outcome);
        script.UntilEqual();
    });

    [Theory]
    [InlineData(1UL, 0u, Outcome.Refused)]
    [InlineData(1UL, 1u, Outcome.Committed)]
    [InlineData(2UL, 0u, Outcome.Committed)]
    public void A_refusal_counts_only_for_the_frame_and_boot_that_it_names(ulong frame, uint bootMask, Outcome expected)
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        _ = script.Rule(static (in header, _) =>
            Frames.Is(header, MessageType.Forward) ? FrameFate.Hold : FrameFate.Pass);
        Task<Receipt> proposal = script[2].ProposeAsync(script.World.NextValue());
        script.Until(() => script[2].Runtime.Proposals.Forwarded == 1, "it is forwarded");

        EngineLoop loop = script[2].Loop!;
        byte[] body = new byte[RefusalCodec.Bytes + sizeof(ulong)];
        RefusalCodec.Write(body, new Refusal(RefusalCode.LogFull));
        BinaryPrimitives.WriteUInt64LittleEndian(
            body.AsSpan(RefusalCodec.Bytes), loop.Proposals.Undecided.First!.Correlation);
        script.World.Network.Inject(
            new FrameHeader((byte)MessageType.ForwardReply, 0, 1, 1, 2, 1, frame, loop.Shard.BootId ^ bootMask), body);
        script.World.RunFor(Script.Millisecond);
        _ = script.DeliverHeld(_ => expected != Outcome.Refused);
        Assert.Equal(expected, script.Complete(proposal).Outcome);
    }

    [Theory]
    [InlineData(true, Outcome.Refused)]
    [InlineData(false, Outcome.Unknown)]
    public void Writes_lost_with_the_connection_end_soon_after_it_is_back(bool isFenceAnswered, Outcome expected)
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        World world = script.World;
        ulong session = script.OpenSession(2);
        FrameFilter hold = script.Rule(static (in header, _) =>
            Frames.Is(header, MessageType.Forward) ? FrameFate.Hold : FrameFate.Pass);

        // A retry cannot follow a later proposal whose outcome is open.
        Task<Receipt> plain = script[2].ProposeAsync(world.NextValue());
        Task<Receipt> retried = world.Sessions.ProposeAsync(script[2], session, 1, world.NextValue(), isRetried: true);
        script.Until(() => script[2].Runtime.Proposals.Forwarded == 2, "both are forwarded");
        script.Lift(hold);

        _ = script.Rule((in header, body) =>
            Frames.Is(header, MessageType.Forward) && body.IsEmpty && !isFenceAnswered ? FrameFate.Drop : default);
        world.Network.Disconnect(1, 2);
        world.Network.Connect(1, 2);
        Assert.Equal(Outcome.Committed, script.Complete(retried, withinSeconds: 1).Outcome);
        Assert.Equal(expected, script.Complete(plain, withinSeconds: 1).Outcome);

        ulong last = script[1].Core.LastIndex;
        Assert.NotEqual(0, script.DeliverHeld(static _ => true));
        script.Throughout(Script.Second, () => script[1].Core.LastIndex == last, "late frames are dropped");
    }

    [Fact]
    public void A_session_sends_once_on_a_live_connection_and_ends_within_the_timeout()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1, ProposalTimeoutMs = 1500 });
        World world = script.World;
        ulong session = script.OpenSession(2);
        _ = script.Rule(static (in header, _) =>
            Frames.Is(header, MessageType.Forward) ? FrameFate.Hold : FrameFate.Pass);
        Task<Receipt> retried = world.Sessions.ProposeAsync(script[2], session, 1, world.NextValue(), isRetried: true);
        world.RunFor(Script.Millisecond);
        world.Network.Disconnect(2, 3);
        world.Network.Connect(2, 3);
        Assert.Equal(Outcome.Unknown, script.Complete(retried, withinSeconds: 2).Outcome);
        _ = Assert.Single(world.Network.Held);
    }

    [Fact]
    public void A_removed_replica_cannot_change_the_membership()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        Assert.Equal(Outcome.Committed, script.Change(1, new MembershipChange { Remove = [3] }).Outcome);
        script.World.Network.Inject(
            new FrameHeader((byte)MessageType.MemberRequest, 0, 1, 3, 1, 1, 0, (7UL << 32) | 1),
            MemberChangeBody.ToBytes(new MemberChange { Remove = [2] }));
        script.Throughout(Script.Second, () => script[1].Core.Configuration.Members.Length == 2, "two members remain");
    }
}
