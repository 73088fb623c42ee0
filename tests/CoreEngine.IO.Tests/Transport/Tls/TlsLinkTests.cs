using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO.Transport;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Transport.Tls;

/// <summary>A link under TLS carries what a plain one does, and gets other keys without a stop.</summary>
/// <remarks>Goal: the same promises as in plaintext. Method: pairs and a trio of transports on loopback.</remarks>
public sealed class TlsLinkTests : IDisposable
{
    private readonly TrialCluster _trial = new();
    private readonly List<IDisposable> _open = [];

    /// <summary>The replicas that use the ring, as digits. The others use pipes, as the release does.</summary>
    private string _onRing = string.Empty;

    public void Dispose()
    {
        _open.AsEnumerable().Reverse().ToList().ForEach(static one => one.Dispose());
        _trial.Dispose();
    }

    [Fact]
    public void Io_Tls_FramesFlowBothWaysOnBothLanes()
    {
        (TransportRig one, TransportRig two) = Pair(_trial.OpenGood(1), _trial.OpenGood(2));
        Assert.Contains("TLS 1.3 as replica-1.", one.Transport.Description, StringComparison.Ordinal);
        byte[] big = FrameCodecTests.Pattern(Limits.FrameBytesMax - FrameCodec.HeaderBytes);
        Assert.True(one.TrySend(2, Lane.Control, 1, [1, 2], [3]));
        one.Transport.Flush();
        Assert.Equal([1, 2, 3], two.Receive().Body);
        Assert.True(two.TrySend(1, Lane.Bulk, 2, big.AsSpan(0, 10), big.AsSpan(10)));
        two.Transport.Flush();
        Assert.Equal(big, one.Receive().Body);
        Assert.True(one.TrySend(2, Lane.Bulk, 3, []));
        one.Transport.Flush();
        Assert.Equal(3ul, two.Receive().Header.Sequence);
    }

    /// <summary>Whatever the socket takes of a record, the rest follows it, in order, and the queue's bound holds.
    /// </summary>
    [Fact]
    public void Io_Tls_SlowReaderGetsEverythingInOrder()
    {
        (TransportRig one, TransportRig two) = Pair(_trial.OpenGood(1), _trial.OpenGood(2));
        byte[] body = FrameCodecTests.Pattern(50_000);
        ulong sent = 0;
        while (one.Counters.DroppedQueueFull == 0)
        {
            sent += one.TrySend(2, Lane.Bulk, sent + 1, body) ? 1ul : 0;
            one.Transport.Flush();
        }

        Assert.True(one.Counters.SendsDeferred > 0);
        for (ulong expected = 1; expected <= sent; expected++)
        {
            (FrameHeader header, byte[] read) = two.Receive();
            Assert.Equal(expected, header.Sequence);
            Assert.True(body.AsSpan().SequenceEqual(read));
        }

        one.Until(() => one.QueuedBytes(2, Lane.Bulk) == 0, "queue empty");

        // Nothing stays behind: a small frame after the big ones arrives by itself.
        Assert.True(one.TrySend(2, Lane.Bulk, sent + 1, [7]));
        one.Transport.Flush();
        Assert.Equal([7], two.Receive().Body);
    }

    [Fact]
    public void Io_Tls_EndOfAPeerEndsTheLinkAndItsReturnRaisesIt()
    {
        CredentialStore second = _trial.OpenGood(2);
        (TransportRig one, TransportRig two) = Pair(_trial.OpenGood(1), second);
        System.Net.IPEndPoint address = two.Endpoint;
        two.Dispose();
        one.UntilDown(2);
        using TransportRig again = Rig(2, 203, second, options => options with { Listen = address });
        one.UntilUp(2);
        again.UntilUp(1);
        Assert.Equal(1, one.Counters.Reconnects);
    }

    /// <summary>
    /// All three get certificates of another authority, while the old one goes: first everybody trusts both, then
    /// everybody shows the new, then nobody trusts the old. Frames flow all the time: none is refused or lost, and no
    /// link ends.
    /// </summary>
    [Fact]
    [Trait("Category", "Slow")]
    public void Io_Tls_AuthorityIsReplacedUnderTraffic()
    {
        CredentialStore[] stores = [_trial.OpenGood(1), _trial.OpenGood(2), _trial.OpenGood(3)];
        TransportRig three = Rig(3, 303, stores[2], null, TransportRig.Silent(1), TransportRig.Silent(2));
        TransportRig two = Rig(
            2, 202, stores[1], null, TransportRig.Silent(1), new TransportPeer(3, three.Endpoint));
        TransportRig one = Rig(
            1, 101, stores[0], null, new TransportPeer(2, two.Endpoint), new TransportPeer(3, three.Endpoint));
        TransportRig[] rigs = [one, two, three];
        one.Until(() => AllTake(rigs), "all links up");
        using TestAuthority next = TrialCluster.NewAuthority();
        string both = _trial.Authority.RootPem + next.RootPem;
        PemPair[] old = [.. Enumerable.Range(1, 3).Select(i => _trial.Good((uint)i))];
        PemPair[] renewed = [.. Enumerable.Range(1, 3).Select(
            i => next.Issue(TrialCluster.Cluster, (uint)i, TrialCluster.Begin, TrialCluster.End))];
        SteadyTraffic traffic = new(rigs);
        traffic.Advance("traffic");
        foreach ((PemPair[] pairs, string trust) in new[] { (old, both), (renewed, both), (renewed, next.RootPem) })
        {
            for (int i = 0; i < 3; i++)
            {
                // Both ends of a link count where the one that dials was asked to.
                long before = rigs.Sum(static rig => rig.Counters.LinksRenewed);
                _trial.Write((uint)i + 1, pairs[i], trust);
                Assert.True(stores[i].Reload());
                traffic.Until(
                    () => rigs.Sum(static rig => rig.Counters.LinksRenewed) >= before + 2 + i,
                    "both links moved");
            }
        }

        Assert.All(rigs, static rig => Assert.Equal(0, rig.Counters.DialsFailed));
        Assert.All(rigs, rig => Assert.Equal(0, CertificateRefusals(rig)));
        Assert.All(rigs, static rig => Assert.Equal(2, rig.Events.Count));

        // Who still shows the old one is out: a fourth life of replica 1 with its first certificate.
        one.Dispose();
        _trial.Write(1, old[0], both);
        using CredentialStore late = _trial.Open(1);
        using TransportRig stranger = Rig(1, 101, late, null, new TransportPeer(2, two.Endpoint));
        two.Until(
            () => two.Counters.Refused(HelloRefusal.CertificateUntrusted) > 0, "the old one is refused");
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("2")]
    [InlineData("123")]
    public void The_authority_is_replaced_under_traffic_on_the_ring(string onRing)
    {
        _onRing = onRing;
        Io_Tls_AuthorityIsReplacedUnderTraffic();
    }

    [Theory]
    [InlineData("")]
    [InlineData("12")]
    public void Every_lane_carries_frames_while_a_renewal_waits_for_its_handshake(string onRing)
    {
        _onRing = onRing;
        CredentialStore first = _trial.OpenGood(1);
        TransportRig two = Rig(2, 202, _trial.OpenGood(2), Patient);
        using GatedRelay relay = new(two.Endpoint);
        TransportRig one = Rig(1, 101, first, Patient, new TransportPeer(2, relay.Endpoint));
        TransportRig[] rigs = [one, two];
        for (Lane lane = Lane.Control; lane <= Lane.Bulk; lane++)
        {
            one.Until(relay.HasWaiting, "dialed", two);
            relay.Admit();
        }

        one.Until(() => AllTake(rigs), "link up");
        SteadyTraffic traffic = new(rigs);

        _trial.Write(1, _trial.Good(1));
        Assert.True(first.Reload());

        for (Lane lane = Lane.Control; lane <= Lane.Bulk; lane++)
        {
            traffic.Until(relay.HasWaiting, $"{lane} dialed again");
            traffic.Advance($"frames during the handshake of {lane}");
            Assert.Equal(0, one.Counters.LinksRenewed);
            relay.Admit();
        }

        traffic.Until(() => one.Counters.LinksRenewed > 0, "moved");
        traffic.Advance("frames after the move");
        Assert.All(rigs, static rig => Assert.True(Assert.Single(rig.Events).Connected));
    }

    /// <summary>The queues stay full during the move, so it falls inside a frame and behind records that are
    /// still to be sent.</summary>
    [Theory]
    [Trait("Category", "Slow")]
    [InlineData("1")]
    [InlineData("2")]
    [InlineData("12")]
    public void A_link_moves_under_back_pressure_without_losing_a_byte(string onRing)
    {
        _onRing = onRing;
        CredentialStore first = _trial.OpenGood(1);

        // A move that outlasts its timeout closes the link, and the backlog drains only as fast as this test reads.
        (TransportRig one, TransportRig two) = Pair(first, _trial.OpenGood(2), Patient);
        TransportRig[] rigs = [one, two];
        byte[] body = FrameCodecTests.Pattern(50_001);
        ulong[] sent = [0, 0];
        ulong[] received = [0, 0];
        Fill(0);
        Fill(1);
        for (int round = 1; round <= 2; round++)
        {
            _trial.Write(1, _trial.Good(1));
            Assert.True(first.Reload());
            one.Until(
                () =>
                {
                    _ = Drain(0) & Drain(1);
                    Fill(0);
                    Fill(1);
                    return one.Counters.LinksRenewed >= round;
                },
                "moved");
        }

        one.Until(() => Drain(0) & Drain(1), "delivered");
        Assert.All(rigs, static rig => Assert.True(Assert.Single(rig.Events).Connected));

        void Fill(int side)
        {
            while (rigs[side].TrySend(rigs[1 - side].Replica, Lane.Bulk, sent[side] + 1, body))
            {
                sent[side]++;
                rigs[side].Transport.Flush();
            }
        }

        bool Drain(int side)
        {
            rigs[side].TakeEvents();
            for (int i = 0; i < 100; i++)
            {
                if (rigs[side].Transport.TryReceive(out FrameHeader header, out ReadOnlySpan<byte> read))
                {
                    Assert.Equal(++received[side], header.Sequence);
                    Assert.True(read.SequenceEqual(body));
                }
            }

            return received[side] == sent[1 - side];
        }
    }

    private static TransportOptions Patient(TransportOptions options) =>
        options with { HandshakeTimeout = TimeSpan.FromMinutes(1) };

    private static long CertificateRefusals(TransportRig rig)
    {
        long sum = 0;
        for (HelloRefusal refusal = HelloRefusal.Plaintext; refusal < HelloRefusal.CredentialsRefused; refusal++)
        {
            sum += rig.Counters.Refused(refusal);
        }

        return sum;
    }

    private static bool AllTake(TransportRig[] rigs)
    {
        foreach (TransportRig rig in rigs)
        {
            rig.TakeEvents();
        }

        return rigs.All(rig => rigs.All(other => other == rig || rig.Connected(other.Replica)));
    }

    private (TransportRig One, TransportRig Two) Pair(
        CredentialStore first, CredentialStore second, Func<TransportOptions, TransportOptions>? change = null)
    {
        TransportRig two = Rig(2, 202, second, change, TransportRig.Silent(1));
        TransportRig one = Rig(1, 101, first, change, new TransportPeer(2, two.Endpoint));
        one.UntilUp(2);
        two.UntilUp(1);
        return (one, two);
    }

    private TransportRig Rig(
        uint replica,
        ulong incarnation,
        CredentialStore store,
        Func<TransportOptions, TransportOptions>? change,
        params TransportPeer[] peers)
    {
        bool isOnRing = _onRing.Contains((char)('0' + replica), StringComparison.Ordinal);
        TransportRig rig = new(
            isOnRing ? MadeTransport.OnRing : MadeTransport.OverPipes,
            replica,
            incarnation,
            options => (change is null ? options : change(options)) with { Credentials = store },
            peers.Length > 0 ? peers : [TransportRig.Silent(1)]);
        _open.Add(rig);
        _open.Add(store);
        return rig;
    }
}
