// Goal: what is written into an inbox counts once, whole, in order and in its own life, whatever the writer does.
// Method: a transport on a real provider, and a peer made of bare parts that writes in pieces, out of order, twice,
// too late.
using System;
using System.Threading;
using CoreEngine.IO.Fabric;
using CoreEngine.IO.Tests.Transport;
using CoreEngine.IO.Transport;
using Xunit;

namespace CoreEngine.IO.Tests.Fabric;

/// <summary>What a fabric transport must do beside <see cref="TransportConformance"/>, per provider.</summary>
public abstract class FabricFencing(string provider)
{
    private const int BodyBytes = 300;

    [ConformanceFact]
    public void Fabric_AStaleWriteDoesNotCount()
    {
        using TransportRig side = Side();
        using RawFabricPeer peer = new(side, provider);
        peer.Link(session: 1);
        FabricSetup old = peer.Remote;
        (int at, int length) = peer.Lay(old, Lane.Bulk, 0, sequence: 1, BodyBytes);
        peer.Write(old, at, length, WriteKind.Bulk);
        Assert.Equal(1ul, peer.Delivered().Sequence);
        peer.Die();
        peer.Link(session: 2);
        FabricSetup fresh = peer.Remote;
        Assert.NotEqual(old.Epoch, fresh.Epoch);
        Assert.NotEqual(old.Key, fresh.Key);

        // A writer that has not heard of the end: the same place, the same key.
        (at, length) = peer.Lay(old, Lane.Bulk, (ulong)length, sequence: 2, BodyBytes);
        peer.Write(old, at, length, WriteKind.Bulk);
        peer.AssertNothingComes();

        // A provider that does not look at keys: the bytes lie in the inbox of now, and the epoch is that of then. The
        // one who may write is heard all the same. A provider that carries writes over a connection may have ended it
        // for the stale ones: then all of this is done in a new life.
        ulong session = 2;
        while (!TryWriteBoth(side, peer, old))
        {
            peer.Die();
            peer.Link(++session);
            Assert.True(session < 5, "the provider does not recover");
        }

        // Where it may write no more, ringing as of now: it is looked for, and not found.
        (at, length) = peer.Lay(old, Lane.Control, 0, sequence: 5, BodyBytes);
        peer.Write(old, at, length, WriteKind.Control, rings: peer.Remote);
        peer.AssertNothingComes();
    }

    private static bool TryWriteBoth(TransportRig side, RawFabricPeer peer, FabricSetup old)
    {
        int failures = peer.Failures;
        int looks = 0;
        (int at, int length) = peer.Lay(old, Lane.Bulk, 0, sequence: 3, BodyBytes);
        peer.Write(peer.Remote, at, length, WriteKind.Bulk);
        peer.AssertNothingComes();
        peer.LayCredit(old, ulong.MaxValue, ulong.MaxValue);
        peer.Write(peer.Remote, 0, FabricCell.Bytes, WriteKind.Credit);
        peer.AssertNothingComes();
        Assert.True(side.Connected(1));
        (at, length) = peer.Lay(peer.Remote, Lane.Bulk, 0, sequence: 4, BodyBytes);
        peer.Write(peer.Remote, at, length, WriteKind.Bulk);
        FrameHeader header = default;
        bool isDelivered = false;
        side.Until(
            () => peer.Poll()
                && ((isDelivered = side.TryReceive(out header, out _)) || peer.Failures > failures || ++looks > 300),
            "delivered, or lost with its connection");
        Assert.Equal(isDelivered ? 4ul : 0ul, header.Sequence);
        return isDelivered;
    }

    [ConformanceFact]
    public void Fabric_ASenderCannotChangeAFrameThatWasDelivered()
    {
        using TransportRig side = Side();
        using RawFabricPeer peer = new(side, provider);
        peer.Link(session: 1);
        (int at, int length) = peer.Lay(peer.Remote, Lane.Bulk, 0, sequence: 1, BodyBytes);
        byte[] sent = peer.Source(at + SlotCodec.HeadBytes + FrameCodec.HeaderBytes, BodyBytes).ToArray();
        peer.Write(peer.Remote, at, length, WriteKind.Bulk);
        ReadOnlySpan<byte> body;
        long deadline = Environment.TickCount64 + 30_000;
        while (!side.Transport.TryReceive(out _, out body))
        {
            Assert.True(peer.Poll() && Environment.TickCount64 < deadline);
        }

        // The stale notice shows when the write has landed.
        peer.Source(at, length).Clear();
        peer.Write(peer.Remote, at, length, WriteKind.Bulk, rings: peer.Remote with { Epoch = ~peer.Remote.Epoch });
        side.Until(() => peer.Poll() && side.Connected(1) && ((FabricTransport)side.Transport).StaleWrites > 0, "land");
        Assert.Equal(sent, body.ToArray());
    }

    [ConformanceFact]
    public void Fabric_ASlotThatComesInPiecesCountsWhenItIsWhole()
    {
        using TransportRig side = Side();
        using RawFabricPeer peer = new(side, provider);
        peer.Link(session: 1);
        (int at, int length) = peer.Lay(peer.Remote, Lane.Control, 0, sequence: 1, BodyBytes);
        int third = length / 3;
        foreach (int start in new[] { 2 * third, 0 })
        {
            int count = start == 0 ? third : length - start;
            peer.Write(peer.Remote, at + start, count, WriteKind.Control);
            peer.AssertNothingComes();
        }

        peer.Write(peer.Remote, at + third, third, WriteKind.Control);
        Assert.Equal(1ul, peer.Delivered().Sequence);
        peer.AssertNothingComes();
    }

    [ConformanceFact]
    public void Fabric_TheFirstBytesOfASlotWaitForTheOthers()
    {
        using TransportRig side = Side();
        using RawFabricPeer peer = new(side, provider);
        peer.Link(session: 1);
        (int start, int length) = LaySmall(peer, 0);
        for (int split = 1; split < length; split++)
        {
            // In one write with the end of the slot before: when that is delivered they have come too, and no more.
            (int next, _) = LaySmall(peer, (ulong)(split * length));
            peer.Write(peer.Remote, start, next + split - start, WriteKind.Bulk);
            Assert.Equal((ulong)(split - 1), peer.Delivered().Sequence);
            Assert.False(side.Transport.TryReceive(out _, out _));
            start = next + split;
        }

        peer.Write(peer.Remote, start, 1, WriteKind.Bulk);
        Assert.Equal((ulong)(length - 1), peer.Delivered().Sequence);
        peer.AssertNothingComes();
    }

    /// <summary>All of the same size. None ends in a zero, for that is what the memory holds before it comes.</summary>
    private static (int At, int Length) LaySmall(RawFabricPeer peer, ulong position)
    {
        const int SmallBytes = 20;
        ulong length = (ulong)SlotCodec.SlotBytes(FrameCodec.HeaderBytes + SmallBytes);
        while (true)
        {
            (int At, int Length) slot = peer.Lay(peer.Remote, Lane.Bulk, position, position / length, SmallBytes);
            if (peer.Source(slot.At, slot.Length)[^1] != 0)
            {
                return slot;
            }
        }
    }

    [ConformanceFact]
    public void Fabric_SlotsThatOvertakeEachOtherAreDeliveredInOrderAndOnce()
    {
        using TransportRig side = Side();
        using RawFabricPeer peer = new(side, provider);
        peer.Link(session: 1);
        ulong position = 0;
        var slots = new (int At, int Length)[3];
        for (int i = 0; i < slots.Length; i++)
        {
            slots[i] = peer.Lay(peer.Remote, Lane.Bulk, position, (ulong)i + 1, BodyBytes + i);
            position += (ulong)slots[i].Length;
        }

        peer.Write(peer.Remote, slots[2].At, slots[2].Length, WriteKind.Bulk);
        peer.Write(peer.Remote, slots[1].At, slots[1].Length, WriteKind.Bulk);
        peer.AssertNothingComes();
        peer.Write(peer.Remote, slots[0].At, slots[0].Length, WriteKind.Bulk);
        for (ulong i = 1; i <= 3; i++)
        {
            Assert.Equal(i, peer.Delivered().Sequence);
        }

        // Written once more, as after a retransmission: delivered already.
        peer.Write(peer.Remote, slots[1].At, slots[1].Length, WriteKind.Bulk);
        peer.AssertNothingComes();
        Assert.Equal(3, side.Counters.FramesIn);
    }

    [ConformanceFact]
    public void Fabric_APeerThatDiesInsideASlotLeavesNothing()
    {
        using TransportRig side = Side();
        using RawFabricPeer peer = new(side, provider);
        for (ulong session = 1; session <= 6; session++)
        {
            peer.Link(session);
            (int at, int length) = peer.Lay(peer.Remote, Lane.Bulk, 0, sequence: session, BodyBytes);
            peer.Write(peer.Remote, at, length * (int)session / 7, WriteKind.Bulk);
            peer.AssertNothingComes();
            peer.Die();
            peer.AssertNothingComes();
        }
    }

    [ConformanceFact]
    public void Fabric_DamageEndsTheLinkAndIsCounted()
    {
        using TransportRig side = Side(lossSeconds: 1);
        using RawFabricPeer peer = new(side, provider);
        peer.Link(session: 1);
        (int at, int length) = peer.Lay(peer.Remote, Lane.Bulk, 0, sequence: 1, BodyBytes);
        peer.Source(at, length)[SlotCodec.HeadBytes + FrameCodec.HeaderBytes + 7] ^= 1;
        peer.Write(peer.Remote, at, length, WriteKind.Bulk);
        peer.AssertNothingComes();

        // It was announced and never comes whole: the link is begun anew.
        side.Until(
            () => peer.Poll() && !side.Transport.TryReceive(out _, out _) && !side.Connected(1), "link given up");
        Assert.Equal(1, side.Counters.Bad(FrameFault.BodyChecksum));
        Assert.Contains(side.Lines, line => line.Contains("incomplete or corrupt", StringComparison.Ordinal));
    }

    [ConformanceFact]
    public void Fabric_AcknowledgementsOfWhatWasNeverSentEndTheLink()
    {
        using TransportRig side = Side();
        using RawFabricPeer peer = new(side, provider);
        peer.Link(session: 1);
        peer.LayCredit(peer.Remote, 64, 0);
        peer.Write(peer.Remote, 0, FabricCell.Bytes, WriteKind.Credit);
        side.Until(() => peer.Poll() && !side.Connected(1), "link given up");
        Assert.Contains(side.Lines, line => line.Contains("never sent", StringComparison.Ordinal));
    }

    /// <summary>As a shard does that spends short pauses awake.</summary>
    [ConformanceFact]
    public void Fabric_WhoGoesOnLookingFindsFramesWithoutBeingWoken()
    {
        using TransportRig two = Unwoken(2, 202, TransportRig.Silent(1));
        using TransportRig one = Unwoken(1, 101, new TransportPeer(2, two.Endpoint));
        one.Until(() => one.Connected(2) && two.Connected(1), "up", two);
        for (ulong i = 1; i <= 100; i++)
        {
            Pass(one, two, i);
            Pass(two, one, i);
        }
    }

    private static void Pass(TransportRig from, TransportRig to, ulong sequence)
    {
        Assert.True(from.TrySend(to.Replica, Lane.Control, sequence, [1]));
        from.Transport.Flush();
        FrameHeader header = default;
        bool isTaken = SpinWait.SpinUntil(
            () =>
            {
                from.TakeEvents();
                return to.TryReceive(out header, out _);
            },
            TimeSpan.FromSeconds(30));
        Assert.True(isTaken);
        Assert.Equal(sequence, header.Sequence);
    }

    private TransportRig Unwoken(uint replica, ulong incarnation, TransportPeer peer) => new(
        options => FabricMaker.Make(options, provider),
        replica,
        incarnation,
        static options => options with { Wake = static () => { } },
        peer);

    private TransportRig Side(int lossSeconds = 20) => new(
        options => FabricMaker.Make(options, provider, lossSeconds), 5, 505, null, TransportRig.Silent(1));
}

/// <summary>Over memory shared by processes.</summary>
[NeedsFabric("shm")]
[Collection(FabricCollection.Name)]
public sealed class SharedMemoryFencingTests() : FabricFencing("shm");

/// <summary>Over TCP.</summary>
[NeedsFabric("tcp;ofi_rxm")]
[Collection(FabricCollection.Name)]
public sealed class TcpFencingTests() : FabricFencing("tcp;ofi_rxm");
