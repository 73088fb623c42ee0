using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Net.Sockets;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;
using CoreEngine.IO.Transport.Tls;
using Xunit;

namespace CoreEngine.IO.Tests.Transport.Tls;

/// <summary>The suite, for a transport that speaks TLS: frames are cut where records end, and records where the
/// socket's bytes do.</summary>
[SuppressMessage("Design", "CA1063", Justification = "the derived classes hold nothing")]
[SuppressMessage("Usage", "CA1816", Justification = "the derived classes hold nothing")]
public abstract class TlsTransportConformance : StreamTransportConformance, IDisposable
{
    private readonly TrialCluster _trial = new();
    private readonly Dictionary<uint, CredentialStore> _stores = [];
    private PemPair? _dialer;

    /// <summary>By its certificate, before it has said anything.</summary>
    private protected override HelloRefusal OtherCluster => HelloRefusal.CertificateName;

    public void Dispose()
    {
        foreach (CredentialStore store in _stores.Values)
        {
            store.Dispose();
        }

        _trial.Dispose();
    }

    [Fact]
    public void Transport_TheFirstBytesOfARecordWaitForTheOthers()
    {
        using TransportRig side = New(5, 505, null, TransportRig.Silent(1));
        using RawPeer control = Dial(side);
        using RawPeer bulk = Dial(side, out KeepingStream wire);
        Link(side, control, bulk, session: 1);
        byte[] body = FrameCodecTests.Pattern(70);
        byte[] begun = Encrypted(1);
        int length = begun.Length;
        Assert.True(length > RawPeer.Frame(1, 5, 1, body).Length);
        for (int split = 1; split < length; split++)
        {
            // As with frames: what is delivered tells that the first bytes of the next record were read with it.
            byte[] next = Encrypted((ulong)split + 1);
            wire.Send([.. begun, .. next.AsSpan(0, split)]);
            begun = next[split..];
            AssertNext(side, (ulong)split, body);
        }

        wire.Send(begun);
        AssertNext(side, (ulong)length, body);

        byte[] Encrypted(ulong sequence) => wire.Keep(() => bulk.Send(RawPeer.Frame(1, 5, sequence, body)));
    }

    [Fact]
    public void A_corrupt_record_ends_the_link_and_is_not_delivered()
    {
        using TransportRig side = New(5, 505, null, TransportRig.Silent(1));
        using RawPeer control = Dial(side);
        using RawPeer bulk = Dial(side, out KeepingStream wire);
        Link(side, control, bulk, session: 1);
        bulk.Send(RawPeer.Frame(1, 5, 1, [1]));
        AssertNext(side, 1, [1]);
        byte[] record = wire.Keep(() => bulk.Send(RawPeer.Frame(1, 5, 2, [2])));
        record[^20] ^= 1;
        wire.Send(record);
        side.Until(
            () =>
            {
                Assert.False(side.TryReceive(out _, out _));
                return !side.Connected(1);
            },
            "link down");
        Assert.Contains(side.Lines, static line => line.Contains("TLS ended it", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    [InlineData(40)]
    public void A_peer_that_half_closes_inside_a_record_ends_the_link(int bytes)
    {
        using TransportRig side = New(5, 505, null, TransportRig.Silent(1));
        using RawPeer control = Dial(side);
        using RawPeer bulk = Dial(side, out KeepingStream wire);
        Link(side, control, bulk, session: 1);
        bulk.Send(RawPeer.Frame(1, 5, 1, [1]));
        AssertNext(side, 1, [1]);
        wire.Send(wire.Keep(() => bulk.Send(RawPeer.Frame(1, 5, 2, [2]))).AsSpan(0, bytes));
        wire.Socket.Shutdown(SocketShutdown.Send);
        side.UntilDown(1);
        Assert.True(control.IsEnded());
        Assert.False(side.TryReceive(out _, out _));
    }

    /// <summary>The handshake's thread reads ahead, so no later receive announces this frame.</summary>
    [Fact]
    public void A_frame_that_arrives_with_the_hello_is_delivered()
    {
        using TransportRig side = New(5, 505, null, TransportRig.Silent(1));
        using RawPeer control = Dial(side);
        using RawPeer bulk = Dial(side, out KeepingStream wire);
        byte[] hello = new byte[Hello.FrameBytes];
        RawPeer.GoodHello(1, 5, Lane.Bulk, 1).WriteFrame(hello);
        byte[][] frames = [hello, RawPeer.Frame(1, 5, 1, [1])];
        wire.Send([.. frames.SelectMany(frame => wire.Keep(() => bulk.Send(frame)))]);
        control.Greet(RawPeer.GoodHello(1, 5, Lane.Control, 1));
        AssertNext(side, 1, [1]);
    }

    /// <summary>Starts the transport under test, whose options have credentials.</summary>
    private protected abstract MadeTransport Start(TransportOptions options);

    /// <summary>Every call of <see cref="RawPeer.Send"/> makes a record of its own.</summary>
    private protected override RawPeer Dial(TransportRig side) => Dial(side, out _);

    private protected override MadeTransport Make(TransportOptions options)
    {
        if (!_stores.TryGetValue(options.Replica, out CredentialStore? store))
        {
            store = _trial.OpenGood(options.Replica);
            _stores.Add(options.Replica, store);
        }

        return Start(options with { Credentials = store });
    }

    private RawPeer Dial(TransportRig side, out KeepingStream wire)
    {
        _dialer ??= _trial.Good(1);
        KeepingStream? made = null;
        var peer = new RawPeer(
            side.Endpoint, cover: socket => TrialClient.Shake(made = new KeepingStream(socket), _dialer));
        wire = made!;
        return peer;
    }
}

/// <summary>The suite, for TLS over pipes.</summary>
public sealed class TlsTransportConformanceTests : TlsTransportConformance
{
    private protected override MadeTransport Start(TransportOptions options) => MadeTransport.OverPipes(options);
}

/// <summary>The suite, for TLS on the ring.</summary>
public sealed class TlsRingConformanceTests : TlsTransportConformance
{
    private protected override bool MayChangeThreads => false;

    private protected override MadeTransport Start(TransportOptions options) => MadeTransport.OnRing(options);
}

/// <summary>The suite, for TLS on a ring whose buffers are smaller than a record and whose entries fail.</summary>
[Trait("Category", "Long")]
public sealed class TlsRingFaultsConformanceTests : TlsTransportConformance
{
    private protected override bool MayChangeThreads => false;

    private protected override MadeTransport Start(TransportOptions options)
    {
        MadeTransport made = PumpedTransport.Make(
            options, sendsFirst: false, static () => [new UringBuffers(0, 8, 300), new UringBuffers(1, 16, 5000)]);
        ((PumpedTransport)made.Transport).Network.Rewriter =
            new RingTransportFaultsConformanceTests.EntryFaults().Change;
        return made;
    }
}
