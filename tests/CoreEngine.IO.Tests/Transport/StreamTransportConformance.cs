using System;
using CoreEngine.IO.Transport;
using Xunit;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>What holds beside <see cref="TransportConformance"/> where frames travel as a stream of bytes over
/// TCP: a peer made of bare sockets sends what it likes, in the pieces that it likes.</summary>
public abstract class StreamTransportConformance : TransportConformance
{
    /// <summary>A peer that speaks as the transport does, for replica 1.</summary>
    private protected virtual RawPeer Dial(TransportRig side) => new(side.Endpoint);

    [Fact]
    public void Transport_AFrameSplitAtAnyByteArrivesWhole()
    {
        using TransportRig side = New(5, 505, null, TransportRig.Silent(1));
        using RawPeer control = Dial(side);
        using RawPeer bulk = Dial(side);
        Link(side, control, bulk, session: 1);
        byte[] body = FrameCodecTests.Pattern(70);
        int length = RawPeer.Frame(1, 5, 0, body).Length;
        for (int split = 1; split < length; split++)
        {
            byte[] frame = RawPeer.Frame(1, 5, (ulong)split, body);
            RawPeer peer = split % 2 == 0 ? control : bulk;
            peer.Send(frame.AsSpan(0, split));
            Assert.False(side.Transport.TryReceive(out _, out _));
            peer.Send(frame.AsSpan(split));
            (FrameHeader header, byte[] got) = side.Receive();
            Assert.Equal((ulong)split, header.Sequence);
            Assert.Equal(body, got);
        }

        byte[] single = RawPeer.Frame(1, 5, 999, body);
        foreach (byte one in single)
        {
            bulk.Send([one]);
        }

        Assert.Equal(999ul, side.Receive().Header.Sequence);
    }

    [Fact]
    public void Transport_TheFirstBytesOfAFrameWaitForTheOthers()
    {
        using TransportRig side = New(5, 505, null, TransportRig.Silent(1));
        using RawPeer control = Dial(side);
        using RawPeer bulk = Dial(side);
        Link(side, control, bulk, session: 1);
        byte[] body = FrameCodecTests.Pattern(70);
        byte[] begun = RawPeer.Frame(1, 5, 1, body);
        int length = begun.Length;
        for (int split = 1; split < length; split++)
        {
            // In one piece with the end of the frame before: when that is delivered they have come too, and no more.
            byte[] next = RawPeer.Frame(1, 5, (ulong)split + 1, body);
            bulk.Send([.. begun, .. next.AsSpan(0, split)]);
            begun = next[split..];
            AssertNext(side, (ulong)split, body);
        }

        bulk.Send(begun);
        AssertNext(side, (ulong)length, body);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(63)]
    [InlineData(64)]
    [InlineData(65)]
    [InlineData(500)]
    public void Transport_APeerThatDiesAtAByteOfAFrameLeavesTheFramesBefore(int bytes)
    {
        using TransportRig side = New(5, 505, null, TransportRig.Silent(1));
        using RawPeer control = Dial(side);
        using (RawPeer bulk = Dial(side))
        {
            Link(side, control, bulk, session: 1);
            bulk.Send(RawPeer.Frame(1, 5, 1, [1]));
            bulk.Send(RawPeer.Frame(1, 5, 2, new byte[1000]).AsSpan(0, bytes));
            Assert.Equal(1ul, side.Receive().Header.Sequence);
        }

        side.UntilDown(1);
        Assert.True(control.IsEnded());
        Assert.False(side.Transport.TryReceive(out _, out _));
        using RawPeer newControl = Dial(side);
        using RawPeer newBulk = Dial(side);
        Link(side, newControl, newBulk, session: 2);
        newBulk.Send(RawPeer.Frame(1, 5, 3, [3]));
        Assert.Equal(3ul, side.Receive().Header.Sequence);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void Transport_ADamagedFrameEndsItsLinkAndIsCounted()
    {
        using TransportRig side = New(5, 505, null, TransportRig.Silent(1));
        byte[] good = RawPeer.Frame(1, 5, 2, [1, 2, 3]);
        for (int at = 0; at < good.Length; at++)
        {
            using RawPeer control = Dial(side);
            using RawPeer bulk = Dial(side);
            Link(side, control, bulk, session: (ulong)at + 1);
            byte[] bad = [.. good];
            bad[at] ^= 0x40;
            control.Send([.. RawPeer.Frame(1, 5, 1, [1]), .. bad, .. RawPeer.Frame(1, 5, 3, [1])]);
            Assert.Equal(1ul, side.Receive().Header.Sequence);
            side.Until(() => !side.Transport.TryReceive(out _, out _) && !side.Connected(1), "link down");
        }

        TransportCounters counters = side.Counters;
        long bads = 0;
        for (int fault = 0; fault < FrameFaultCounts.Length; fault++)
        {
            bads += counters.Bad((FrameFault)fault);
        }

        Assert.Equal(good.Length, bads);
    }

    /// <summary>The next frame comes, and none behind it.</summary>
    private protected static void AssertNext(TransportRig side, ulong sequence, byte[] body)
    {
        (FrameHeader header, byte[] got) = side.Receive();
        Assert.Equal(sequence, header.Sequence);
        Assert.Equal(body, got);
        Assert.False(side.Transport.TryReceive(out _, out _));
    }

    private protected static void Link(TransportRig side, RawPeer control, RawPeer bulk, ulong session) =>
        LinkTests.Link(side, control, bulk, session);
}

/// <summary>The suite, for the transport over pipes.</summary>
public sealed class PipeTransportConformanceTests : StreamTransportConformance
{
    private protected override MadeTransport Make(TransportOptions options) => MadeTransport.OverPipes(options);
}
