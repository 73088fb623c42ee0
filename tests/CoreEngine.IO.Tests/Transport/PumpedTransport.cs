using System;
using System.Collections.Generic;
using System.Net;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;
using Xunit;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>A transport on a ring of its own, which it turns whenever it is asked for something: what the shard's loop
/// does in production.</summary>
/// <remarks>One thread turns all sides of a test, as their rings demand: whenever one is asked for something, all of
/// them move. A side that stood still would keep what its socket had no room for, and a link that has only just come
/// up.</remarks>
internal sealed class PumpedTransport : ITransport
{
    [ThreadStatic]
    private static List<PumpedTransport>? _sides;

    private readonly IoEvent[] _events = new IoEvent[16];
    private readonly ScratchDirectory _directory = new();
    private readonly UringIoRing _ring;
    private bool _isDisposed;

    internal PumpedTransport(TransportOptions options, bool sendsFirst, Func<UringBuffers[]>? buffers = null)
    {
        UringIoRing? ring = UringIoRing.TryOpen(_directory.Path, out string reason);
        Assert.True(ring is not null, reason);
        _ring = ring;
        UringNetwork? network = _ring.TryOpenNetwork(buffers ?? RingTransport.NewBuffers, out reason);
        Assert.True(network is not null, reason);
        Inner = new RingTransport(options, network) { SendsFirst = sendsFirst };
        (_sides ??= []).Add(this);
    }

    public string Description => Inner.Description;

    internal RingTransport Inner { get; }

    internal UringNetwork Network => Inner.Network;

    /// <summary>Every side of a pair must be turned by one thread, as its ring demands.</summary>
    internal static MadeTransport Make(
        TransportOptions options, bool sendsFirst, Func<UringBuffers[]>? buffers = null)
    {
        var transport = new PumpedTransport(options, sendsFirst, buffers);
        transport.Inner.Start();
        return new MadeTransport(transport, transport.Inner.BoundEndpoint, () => transport.Inner.Counters);
    }

    public bool TrySend(
        uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records) =>
        Inner.TrySend(peer, lane, header, body, records);

    public void SetPeer(uint peer, EndPoint address) => Inner.SetPeer(peer, address);

    public void ForgetPeer(uint peer) => Inner.ForgetPeer(peer);

    public void DialPeer(uint peer) => Inner.DialPeer(peer);

    public void Flush()
    {
        Inner.Flush();
        Pump();
    }

    public bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body)
    {
        if (Inner.TryReceive(out header, out body))
        {
            return true;
        }

        Pump();
        return Inner.TryReceive(out header, out body);
    }

    public bool TryReceiveEvent(out LinkEvent change)
    {
        if (Inner.TryReceiveEvent(out change))
        {
            return true;
        }

        Pump();
        return Inner.TryReceiveEvent(out change);
    }

    public void Dispose()
    {
        if (_isDisposed)
        {
            return;
        }

        _isDisposed = true;
        Assert.True(_sides!.Remove(this));
        Inner.Dispose();
        Assert.Equal(0, Network.Attached);
        Assert.Equal(0, Network.Strays);
        Assert.Equal(0, _ring.Strays);
        _ring.Dispose();
        _directory.Dispose();
    }

    private static void Pump()
    {
        foreach (PumpedTransport side in _sides!)
        {
            // Nobody has asked for anything of the disk.
            Assert.True(side._ring.SubmitAndReap(side._events, timeoutNs: 0) == 0);
            side.Inner.PollScheduled();
        }
    }
}
