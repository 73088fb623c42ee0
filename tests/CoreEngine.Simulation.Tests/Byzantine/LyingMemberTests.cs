using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;
using CoreEngine.Simulation.Byzantine;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>A member uses its real key to sign what the protocol forbids.</summary>
public sealed class LyingMemberTests
{
    [Fact]
    public void Bft_T4_ALeaderCannotPutACommandUnderAnotherOrigin()
    {
        using ByzantineWorld world = Bft.Start(1);
        var forger = new Forger(world[1]);
        world[1].Outgoing = frame => forger.WithBlock(frame, batches =>
        {
            byte[] body = [.. batches[0][BatchHeader.Bytes..^sizeof(ulong)], .. Forger.Words(Bft.Invented)];
            batches[0] = forger.SignBatch(2, new BatchHeader(batches[0]).Sequence, body);
        });
        world.CommitEverywhere();
        world.AssertLeaderRejected(dropped => dropped.Forged);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Bft_T5_ALeaderCannotRepeatABatch(bool isCommitted)
    {
        using ByzantineWorld world = Bft.Start(1);
        List<byte[]> seen = [];
        world[1].Incoming = frame => seen.AddRange(frame.Type == MessageType.HotStuffBatch ? [frame.Body] : []);
        world.Commit(3);
        world[1].Outgoing = frame =>
            new Forger(world[1]).WithBlock(frame, batches => batches.Add(isCommitted ? seen[0] : batches[0]));
        world.CommitEverywhere();
        world.AssertLeaderRejected(dropped => dropped.Malformed);
        Assert.Equal(3, world.History.Entries.Count);
    }

    [Fact]
    public void Bft_T8_AMemberCannotUseOrCloseAPinnedSession()
    {
        using ByzantineWorld world = Bft.Start(4);
        ulong session = world.OpenSession(2, new SessionOptions { Pinned = true }).Opening.Coordinate.Index;
        byte[] command = Forger.Words(Bft.Invented);
        world.Order(4, Forger.BatchBody(EntryIdentity.OfSession(session, 1), command));
        world.Order(4, Forger.BatchBody(EntryIdentity.OfSession(session, 1_000_000), command));
        foreach (SessionControl control in Enum.GetValues<SessionControl>())
        {
            world.Order(4, Forger.BatchBody(EntryIdentity.OfControl(control, session, 1), []));
        }

        Assert.Equal(Outcome.Committed, world.WriteOnce(2, EntryIdentity.OfSession(session, 1)).Outcome);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Bft_T8_AMemberCannotFillTheSessionOrKeyTable(bool usesKeys)
    {
        using ByzantineWorld world = Bft.Start(4);
        int header = Forger.BatchBody(default, []).Length - sizeof(uint);
        EntryIdentity Identity(int i) => usesKeys
            ? EntryIdentity.OfKey(1, (ulong)i, 86_400, 0, sweeps: true)
            : EntryIdentity.OfControl(SessionControl.Open, 0, Limits.SessionTimeoutMsMax);
        byte[] Command(int i) => Forger.BatchBody(Identity(i), Forger.Words(ulong.MaxValue))[header..];
        foreach (int[] part
            in Enumerable.Range(2, usesKeys ? Limits.IdempotencyKeysMax : Limits.SessionsMax).Chunk(4096))
        {
            world.Order(4, [.. new byte[header], .. part.SelectMany(Command)]);
        }

        Assert.Equal(Outcome.Refused, world.WriteOnce(4, Identity(0)).Outcome);
        Assert.Equal(
            Outcome.Committed, (usesKeys ? world.WriteOnce(2, Identity(1)) : world.OpenSession(2).Opening).Outcome);
    }

    [Fact]
    public void Bft_T8_ACommandWithTheSameChecksumIsNotARepeat()
    {
        using ByzantineWorld world = Bft.Start(4);
        const ulong Polynomial = 0x1_05EC_76F1;
        ulong value = world.Clients.NextValue();
        byte[] collision = Forger.Words(value ^ (Polynomial << 31));
        Assert.Equal(Crc32C.Compute(Forger.Words(value)), Crc32C.Compute(collision));
        EntryIdentity[] identities =
        [
            EntryIdentity.OfSession(world.OpenSession(2).Opening.Coordinate.Index, 1),
            EntryIdentity.OfKey(1, 1, 60, 0, sweeps: true),
        ];
        foreach (EntryIdentity identity in identities)
        {
            world.Order(4, Forger.BatchBody(identity, collision));
            Assert.False(world.Await(world.Clients.WriteAsync(world[2], value, identity)).IsRepeat);
        }
    }

    [Fact]
    public void Bft_T9_ALeaderCannotMoveTimeAhead()
    {
        using ByzantineWorld world = Bft.Start(1);
        ulong session = world.OpenSession(2).Opening.Coordinate.Index;

        // Its engine now stamps blocks an hour ahead, and proposes to expire the session.
        world[1].WallOffsetNs = 3600 * Bft.Second;
        world[1].Outgoing = frame => new Forger(world[1]).WithBlock(frame, _ => { });
        world.RunFor(3 * Bft.Second);
        Receipt receipt = world.WriteOnce(2, EntryIdentity.OfSession(session, 1));

        Assert.Equal(Outcome.Committed, receipt.Outcome);
        Assert.InRange((world.WallNs / Bft.Millisecond) - (long)HybridClock.MillisecondsOf(receipt.Stamp), 0, 1000);
        world.AssertLeaderRejected(dropped => dropped.Malformed);
    }

    [Theory]
    [InlineData((int)EntryFlags.Packed, 32)]
    [InlineData((int)EntryFlags.NoOp, 32)]
    [InlineData((int)EntryFlags.Key, 8)]
    [InlineData((int)EntryFlags.None, 3)]
    public void Bft_T13_ACommandThatWouldThrowGetsNoVote(int flags, int length)
    {
        using ByzantineWorld world = Bft.Start(1);
        byte[] command = [.. Enumerable.Repeat((byte)0xFF, 32)];
        new PackedHead(8192, 0).Write(command);
        var forger = new Forger(world[1]);
        byte[] body = Forger.BatchBody(default, command[..length], (EntryFlags)flags);
        byte[] batch = forger.SignBatch(1, (9UL << BatchHeader.CounterBits) + 1, body);
        world[1].Outgoing = frame => forger.WithBlock(frame, batches => batches.Add(batch));
        world.CommitEverywhere();
        world.AssertLeaderRejected(dropped => dropped.Malformed);

        long malformed = world[2].Status.Dropped.Malformed;
        world.Deliver(forger.Create(MessageType.HotStuffBatch, 2, batch));
        Assert.Equal(malformed + 1, world[2].Status.Dropped.Malformed);
        Array.ForEach(world.Honest, replica => replica.Crash());
        world.StartAll();
        world.CommitEverywhere();
    }

    [Fact]
    public void Bft_T18_NoFrameThrows()
    {
        using ByzantineWorld world = Bft.Start(1);
        List<Frame> samples = [];
        Array.ForEach(world.Replicas, replica => replica.Incoming = samples.Add);
        world[1].Crash();
        Array.ForEach(new int[20], _ => world.Commit(3));
        world[1].Start();
        world.RunFor(Bft.Second);
        Array.ForEach(world.Replicas, replica => replica.Incoming = null);
        Frame[][] byType = [.. samples.GroupBy(frame => frame.Type, (_, frames) => frames.ToArray())];
        Assert.InRange(byType.Length, 8, int.MaxValue);

        var random = new Prng(18);
        for (int i = 0; i < 4096; i++)
        {
            Frame frame = new FrameMutator(random).Mutate(random.Pick(random.Pick(byType)));
            byte type = i % 4 == 0 ? (byte)(i / 16) : frame.Header.Type;
            world.Deliver(frame with { Header = frame.Header with { Type = type, From = 1, To = 2 } });

            // The pause keeps the sender within its budget, so that the frames are decoded.
            world.RunFor(2 * Bft.Millisecond);
        }

        Assert.DoesNotContain(0, world[2].LiesReceived);
        Assert.InRange(world[2].Status.Dropped.OverBudget, 0, 100);
        world[1].Crash();
        world.CommitEverywhere();
    }

    [Fact]
    public void Bft_T21_AFloodCostsFewSignatureChecksAndStarvesNobody()
    {
        using ByzantineWorld world = Bft.Start(4);
        var forger = new Forger(world[4]);
        byte[] batch = forger.SignBatch(3, 1, Forger.BatchBody(default, Forger.Words(Bft.Invented)));
        Frame forged = forger.Create(MessageType.HotStuffBatch, 1, batch);
        long start = world.Now;
        for (int round = 0; round < 10; round++)
        {
            Array.ForEach(new int[1000], _ => world[4].Endpoint.Send(forged));
            world.Commit(2, padding: 50_000);
        }

        Assert.Equal(10_000, world[1].Lies(MessageType.HotStuffBatch));
        Assert.InRange(world[1].Status.Dropped.Forged, 1, 200 + ((world.Now - start) / Bft.Millisecond));
        Assert.InRange(world[1].Status.Dropped.OverBudget, 9_000, long.MaxValue);
        Assert.Equal(1UL, world[1].Status.Term);
    }

    [Fact]
    public void Bft_T22_AStolenLinkIdentityCannotVote()
    {
        using ByzantineWorld world = Bft.Start(4);
        var thief = new Forger(world[4]);
        Frame Forge(Frame frame) =>
            frame.Type == MessageType.HotStuffVote
                ? thief.WithStatement(frame, Forger.StatementOf(frame)!.Value)
                : frame;
        world[2].Outgoing = world[3].Outgoing = Forge;
        Task<Receipt> write = world.Clients.WriteAsync(world[1]);
        world.RunFor(50 * Bft.Millisecond);

        Assert.Equal(2, world[1].Status.Dropped.Forged);
        Assert.False(write.IsCompleted);
        world[2].Outgoing = world[3].Outgoing = null;
        Assert.Equal(Outcome.Committed, world.Await(write).Outcome);
    }

    [Fact]
    public void Bft_R02_AlteredBlocksAreRejectedAndAnotherPeerIsAsked()
    {
        using ByzantineWorld world = Bft.Start(1);
        world[4].Crash();
        Array.ForEach(new int[20], _ => world.Commit(2));
        byte[] command = Forger.Words(0xC0FF_EE00_C0FF_EE00);
        world.Order(1, Forger.BatchBody(default, command));
        Array.ForEach(new int[20], _ => world.Commit(2));
        world[1].Outgoing = frame =>
        {
            byte[] body = [.. frame.Body];
            if (frame.Type != MessageType.HotStuffSyncReply || body.AsSpan().IndexOf(command) is not (>= 0 and int at))
            {
                return frame;
            }

            body[at]++;
            FrameMutator.SealRecords(frame.Body, body);
            return frame with { Body = body };
        };
        world.Network.Cut(2, 4);
        world.Network.Cut(3, 4);
        world[4].Start();
        world.RunUntil(() => world[4].Status.Dropped.Forged > 0);

        Assert.NotEqual(0, world[4].Lies(MessageType.HotStuffSyncReply));
        Assert.Equal(21, world[4].Machine.Entries.Count);
        world.Network.Heal();
        world.CommitEverywhere();
    }
}
