// Goal: every transport does what the seam says. Method: one suite for all of them, through ITransport alone: pairs and
// triples on loopback; waits are for conditions.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using CoreEngine.Cli.Cluster;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>What every transport must do. Derived once per transport, which says how one is made.</summary>
public abstract class TransportConformance
{
    private const int BodyBytesMax = Limits.FrameBytesMax - FrameCodec.HeaderBytes;

    /// <summary>Makes and starts a transport.</summary>
    private protected abstract MadeTransport Make(TransportOptions options);

    /// <summary>False: a side belongs to the thread that made it.</summary>
    private protected virtual bool MayChangeThreads => true;

    /// <summary>How a replica of another cluster is known.</summary>
    private protected virtual HelloRefusal OtherCluster => HelloRefusal.OtherCluster;

    [ConformanceFact]
    public void Transport_FramesOfAllSizesArriveWholeOnBothLanes()
    {
        (TransportRig one, TransportRig two) = Pair();
        using (one)
        using (two)
        {
            List<int> sizes = [.. Enumerable.Range(0, 700)];
            for (int edge = 1024; edge <= BodyBytesMax + FrameCodec.HeaderBytes; edge *= 2)
            {
                sizes.AddRange([edge - 65, edge - 64, edge - 63, edge - 1]);
                sizes.AddRange(edge < BodyBytesMax ? [edge, edge + 1] : []);
            }

            int[] legal = [.. sizes.Where(static size => size <= BodyBytesMax)];
            Assert.Contains(BodyBytesMax, legal);
            byte[] pattern = FrameCodecTests.Pattern(BodyBytesMax);
            for (int i = 0; i < legal.Length; i++)
            {
                Lane lane = (Lane)(i & 1);
                ReadOnlySpan<byte> body = pattern.AsSpan(0, legal[i]);
                int cut = legal[i] / 3;
                Assert.True(one.TrySend(2, lane, (ulong)i, body[..cut], body[cut..]), $"size {legal[i]} refused");
                one.Transport.Flush();
                (FrameHeader header, byte[] got) = two.Receive(one);
                Assert.Equal(new FrameHeader(0x20, 0, 1, 1, 2, 7, (ulong)i, ~(ulong)i), header);
                Assert.True(body.SequenceEqual(got), $"size {legal[i]} differs");
            }
        }
    }

    [ConformanceFact]
    public void Transport_BothWaysAtFullSpeedEveryLaneKeepsItsOrder()
    {
        (TransportRig one, TransportRig two) = Pair();
        using (one)
        using (two)
        {
            // On one thread every frame waits for both sides.
            int frames = MayChangeThreads ? 15_000 : 5_000;
            ConformanceFlow first = new(one, peer: 2, seed: 5, frames);
            ConformanceFlow second = new(two, peer: 1, seed: 6, frames);
            if (!MayChangeThreads)
            {
                one.Until(() => first.Turn() & second.Turn(), "the exchange", two);
                return;
            }

            ConformanceFlow.RunOnTwoThreads(first, second);
        }
    }

    [ConformanceFact]
    public void Transport_AReaderThatStopsIsFeltAndNothingAcceptedIsLost()
    {
        (TransportRig one, TransportRig two) = Pair();
        using (one)
        using (two)
        {
            ulong sent = Fill(one, 2);
            Assert.True(one.Counters.DroppedQueueFull > 0);

            // The full lane does not close the other one.
            Assert.True(one.TrySend(2, Lane.Control, 1_000_000, [1]));
            one.Transport.Flush();
            ulong bulk = 0;
            bool control = false;
            while (bulk < sent || !control)
            {
                (FrameHeader header, byte[] body) = two.Receive(one);
                one.Transport.Flush();
                bool isControl = header.Sequence == 1_000_000;
                control |= isControl;
                bulk += isControl ? 0u : 1u;
                Assert.Equal(isControl ? 1_000_000 : bulk, header.Sequence);
                Assert.True(isControl || FilledWith(bulk).SequenceEqual(body));
            }

            // Room again, and the order goes on.
            one.Until(() => one.TrySend(2, Lane.Bulk, sent + 1, FilledWith(sent + 1)), "room again", two);
            one.Transport.Flush();
            Assert.Equal(sent + 1, two.Receive(one).Header.Sequence);
            Assert.True(one.Connected(2) && two.Connected(1));
        }
    }

    [ConformanceFact]
    public void Transport_AReaderThatStopsDelaysNobodyElse()
    {
        using TransportRig slow = New(2, 202, null, TransportRig.Silent(1));
        using TransportRig quick = New(3, 303, null, TransportRig.Silent(1));
        using TransportRig one = New(
            1, 101, null, new TransportPeer(2, slow.Endpoint), new TransportPeer(3, quick.Endpoint));
        one.Until(
            () => one.Connected(2) && one.Connected(3) && slow.Connected(1) && quick.Connected(1), "up", slow, quick);
        _ = Fill(one, 2);
        for (ulong i = 1; i <= 50; i++)
        {
            Assert.True(one.TrySend(3, Lane.Bulk, i, [3]));
            one.Transport.Flush();
            Assert.Equal(i, quick.Receive(one).Header.Sequence);
            Assert.True(quick.TrySend(1, Lane.Control, i, [4]));
            quick.Transport.Flush();
            Assert.Equal(i, one.Receive(quick).Header.Sequence);
        }
    }

    [ConformanceFact]
    public void Transport_ACutLinkComesBackAndDeliversNothingTwice()
    {
        using TransportRig two = New(2, 202, null, TransportRig.Silent(1));
        using TcpProxy proxy = new(two.Endpoint) { Resets = true };
        using TransportRig one = New(1, 101, null, new TransportPeer(2, proxy.Endpoint));
        one.Until(() => one.Connected(2) && two.Connected(1), "up", two);
        ulong[] next = [1, 1];
        ulong[] last = [0, 0];
        byte[] body = FrameCodecTests.Pattern(30_000);
        for (int life = 0; life < 6; life++)
        {
            int events = two.Events.Count;
            ulong target = last[0] + last[1] + 40;
            Stir(() => last[0] + last[1] >= target, "frames of this life");
            proxy.Cut();

            // Both go on while the link is away and comes back; what one side takes may come late, never twice.
            Stir(() => two.Events.Count >= events + 2 && two.Connected(1) && one.Connected(2), "down and up");
        }

        Stir(() => last[0] + last[1] >= 400, "frames of the last life");
        Assert.True(one.Events.Count >= 13);
        Assert.All(one.Events, change => Assert.Equal(202ul, change.Incarnation));
        for (int i = 0; i < one.Events.Count; i++)
        {
            Assert.Equal(i % 2 == 0, one.Events[i].Connected);
        }

        void Stir(Func<bool> until, string what) => two.Until(
            () =>
            {
                for (int lane = 0; lane < 2; lane++)
                {
                    int size = lane == 0 ? 100 : body.Length;
                    next[lane] += one.TrySend(2, (Lane)lane, next[lane], body.AsSpan(0, size)) ? 1u : 0u;
                }

                one.Transport.Flush();
                while (two.TryReceive(out FrameHeader header, out byte[] got))
                {
                    int lane = got.Length == 100 ? 0 : 1;
                    Assert.True(header.Sequence > last[lane], $"{header.Sequence} after {last[lane]}");
                    Assert.True(body.AsSpan(0, got.Length).SequenceEqual(got));
                    last[lane] = header.Sequence;
                }

                return until();
            },
            what,
            one);
    }

    [ConformanceFact]
    public void Transport_APeerThatDiesInsideItsFramesLeavesOnlyWholeOnes()
    {
        using TransportRig two = New(2, 202, null, TransportRig.Silent(1));
        for (ulong life = 1; life <= 4; life++)
        {
            TransportRig one = New(1, 100 + life, null, new TransportPeer(2, two.Endpoint));
            one.Until(() => one.Connected(2) && two.Connected(1), "up", two);
            int events = two.Events.Count;
            for (ulong i = 1; i <= 6; i++)
            {
                _ = one.TrySend(2, Lane.Bulk, i, FilledWith(i, BodyBytesMax));
                one.Transport.Flush();
            }

            one.Dispose();
            ulong whole = 0;
            two.Until(
                () =>
                {
                    while (two.TryReceive(out FrameHeader header, out byte[] body))
                    {
                        Assert.Equal(++whole, header.Sequence);
                        Assert.True(FilledWith(whole, BodyBytesMax).SequenceEqual(body));
                    }

                    return two.Events.Count > events;
                },
                "down");
            Assert.Equal(new LinkEvent(1, false, 100 + life), two.Events[^1]);
            Assert.False(two.TryReceive(out _, out _));
            Assert.False(two.TrySend(1, Lane.Control, 1, [1]));
        }
    }

    [ConformanceFact]
    public void Transport_ARestartedPeerIsANewOneOnBothSides()
    {
        TransportRig two = New(2, 202, null, TransportRig.Silent(1));
        using TransportRig one = New(1, 101, null, new TransportPeer(2, two.Endpoint));
        Assert.False(one.TrySend(2, Lane.Control, 1, [1]));
        one.Until(() => one.Connected(2) && two.Connected(1), "up", two);
        for (ulong restart = 1; restart <= 3; restart++)
        {
            IPEndPoint address = two.Endpoint;
            two.Dispose();
            one.UntilDown(2);
            Assert.False(one.TrySend(2, Lane.Bulk, 1, [1]));
            two = New(2, 202 + restart, options => options with { Listen = address }, TransportRig.Silent(1));
            one.Until(() => one.Connected(2) && two.Connected(1), "up again", two);
            Assert.Equal(new LinkEvent(2, true, 202 + restart), one.Events[^1]);
            Assert.Equal(new LinkEvent(1, true, 101), Assert.Single(two.Events));
            Assert.True(two.TrySend(1, Lane.Control, restart, [1]));
            two.Transport.Flush();
            Assert.Equal(restart, one.Receive(two).Header.Sequence);
            Assert.True(one.TrySend(2, Lane.Bulk, restart, [2]));
            one.Transport.Flush();
            Assert.Equal(restart, two.Receive(one).Header.Sequence);
        }

        two.Dispose();
    }

    [ConformanceFact]
    public void Transport_AForgottenPeerIsDialledNoMoreAndTakenUpAgainWhereItIsNow()
    {
        TransportRig two = New(2, 202, null, TransportRig.Silent(1));
        using TcpListener other = new(IPAddress.Loopback, 0);
        other.Start();
        using TransportRig one = New(
            1, 101, null, new TransportPeer(2, two.Endpoint), new TransportPeer(3, (IPEndPoint)other.LocalEndpoint));
        one.Until(() => one.Connected(2) && two.Connected(1), "up", two);

        // A link that stands goes on: the one who has left may hear of it that way.
        one.Transport.ForgetPeer(2);
        Assert.True(one.TrySend(2, Lane.Control, 1, [1]));
        one.Transport.Flush();
        Assert.Equal(1ul, two.Receive(one).Header.Sequence);
        IPEndPoint before = two.Endpoint;
        two.Dispose();
        one.UntilDown(2);
        Assert.Contains("1 peers", one.Transport.Description, StringComparison.Ordinal);

        // One attempt may have been under way: while another peer is dialled on and on, this one is not.
        using TcpListener abandoned = new(before);
        abandoned.Start();
        int calls = 0;
        int dials = 0;
        one.Until(
            () =>
            {
                calls += HangUp(abandoned);
                dials += HangUp(other);
                return dials >= 30;
            },
            "the other peer is dialled");
        Assert.InRange(calls, 0, 2);
        using TransportRig again = New(2, 203, null, TransportRig.Silent(1));
        one.Transport.SetPeer(2, again.Endpoint);
        one.Until(() => one.Connected(2) && again.Connected(1), "up again", again);
        Assert.Equal(new LinkEvent(2, true, 203), one.Events[^1]);
    }

    [ConformanceFact]
    public void Transport_WhoIsNotDialledAnyMoreMayCall()
    {
        using TransportRig one = New(1, 101, static options => options with { AcceptsUnknown = true });
        using TransportRig two = New(2, 202, null, new TransportPeer(1, one.Endpoint));
        two.Transport.DialPeer(1);
        one.Until(() => one.Connected(2) && two.Connected(1), "up", two);

        // The working link is kept. When it ends, the lower one dials.
        using TransportRig again = New(2, 203, null, TransportRig.Silent(1));
        one.Transport.SetPeer(2, again.Endpoint);
        Assert.True(two.TrySend(1, Lane.Control, 1, [1]));
        two.Transport.Flush();
        Assert.Equal(1ul, one.Receive(two).Header.Sequence);
        Assert.Single(one.Events);
        two.Transport.Dispose();
        one.Until(() => one.Events[^1] == new LinkEvent(2, true, 203), "dialing", again);
    }

    [ConformanceFact]
    public void Transport_AHostNameIsRetriedAndResolvedAgainAfterAMove()
    {
        IPAddress[]? records = null;
        int shardThread = Environment.CurrentManagedThreadId;
        IPAddress[] Resolve(string host)
        {
            Assert.Equal("two.test", host);
            Assert.NotEqual(shardThread, Environment.CurrentManagedThreadId);
            return Volatile.Read(ref records) ?? throw new SocketException((int)SocketError.HostNotFound);
        }

        using TransportRig two = New(2, 202, null, TransportRig.Silent(1));
        var moved = new IPEndPoint(IPAddress.Parse("127.0.0.2"), two.Endpoint.Port);
        var peer = new TransportPeer(2, new DnsEndPoint("two.test", moved.Port));
        using TransportRig one = New(1, 101, options => options with { Resolve = Resolve }, peer);
        one.Until(() => one.Lines.Any(line => line.Contains("not resolve", StringComparison.Ordinal)), "logged", two);

        Volatile.Write(ref records, [IPAddress.Parse("127.0.0.3"), IPAddress.Loopback]);
        one.Until(() => one.Connected(2) && two.Connected(1), "up at the second address", two);

        Volatile.Write(ref records, [moved.Address]);
        two.Transport.Dispose();
        one.UntilDown(2);
        using TransportRig again = New(2, 203, options => options with { Listen = moved }, TransportRig.Silent(1));
        one.Until(() => one.Connected(2) && again.Connected(1), "up at the new address", again);
    }

    [ConformanceFact]
    public void Transport_APeerAtAnUnknownAddressMayConnectInstead()
    {
        using var stale = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        stale.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        using TransportRig one = New(1, 101, null, new TransportPeer(2, stale.LocalEndPoint!));
        using TransportRig two = New(2, 202, null, new TransportPeer(1, one.Endpoint));
        two.Transport.DialPeer(1);
        one.Until(() => one.Connected(2) && two.Connected(1), "up", two);

        // Setting the address keeps the working link, and takes effect when that link ends.
        using TransportRig again = New(2, 203, null, TransportRig.Silent(1));
        one.Transport.SetPeer(2, again.Endpoint);
        Assert.True(two.TrySend(1, Lane.Control, 1, [1]));
        two.Transport.Flush();
        Assert.Equal(1ul, one.Receive(two).Header.Sequence);
        two.Transport.Dispose();
        one.Until(() => one.Events[^1] == new LinkEvent(2, true, 203), "dialing again", again);
    }

    [ConformanceFact]
    public void Transport_AnotherClusterIsKeptOut() => AssertKeptOut(
        OtherCluster, options => options with { Cluster = new ClusterId(9, 9) });

    [ConformanceFact]
    public void Transport_AForgottenIncarnationIsKeptOut() => AssertKeptOut(
        HelloRefusal.Forgotten, options => options with { Admits = static (replica, life) => life != 101 });

    [ConformanceFact]
    public void Transport_AReplicaThatNobodyKnowsIsKeptOut() =>
        AssertKeptOut(HelloRefusal.UnknownReplica, static options => options, TransportRig.Silent(7));

    [ConformanceFact]
    public void Transport_AfterItsEndItDoesNothingAndSaysSo()
    {
        (TransportRig one, TransportRig two) = Pair();
        using (two)
        {
            Assert.NotEmpty(one.Transport.Description);
            one.Transport.Dispose();
            one.Transport.Dispose();
            two.UntilDown(1);
            Assert.False(one.TrySend(2, Lane.Bulk, 1, [1]));
            one.Transport.Flush();
            Assert.False(one.Transport.TryReceive(out _, out _));
            Assert.DoesNotContain(one.Lines, line => line.Contains("did not end", StringComparison.Ordinal));
            one.Dispose();
        }
    }

    /// <summary>Two linked transports, 1 dials 2.</summary>
    private protected (TransportRig One, TransportRig Two) Pair()
    {
        TransportRig two = New(2, 202, null, TransportRig.Silent(1));
        TransportRig one = New(1, 101, null, new TransportPeer(2, two.Endpoint));
        one.Until(() => one.Connected(2) && two.Connected(1), "up", two);
        Assert.Equal(new LinkEvent(2, true, 202), Assert.Single(one.Events));
        Assert.Equal(new LinkEvent(1, true, 101), Assert.Single(two.Events));
        return (one, two);
    }

    /// <summary>Ends every connection that has come.</summary>
    private static int HangUp(TcpListener listener)
    {
        int count = 0;
        while (listener.Pending())
        {
            listener.AcceptSocket().Dispose();
            count++;
        }

        return count;
    }

    private protected TransportRig New(
        uint replica, ulong incarnation, Func<TransportOptions, TransportOptions>? change, params TransportPeer[] peers)
        => new(Make, replica, incarnation, change, peers);

    private static byte[] FilledWith(ulong sequence, int size = 90_000)
    {
        byte[] body = new byte[size];
        body.AsSpan().Fill(unchecked((byte)sequence));
        return body;
    }

    /// <summary>Sends bulk frames until they are refused although everything that can move has moved.</summary>
    private static ulong Fill(TransportRig side, uint peer)
    {
        ulong sequence = 0;
        int refused = 0;
        for (int i = 0; i < 2000 && refused < 50; i++)
        {
            bool taken = side.TrySend(peer, Lane.Bulk, sequence + 1, FilledWith(sequence + 1));
            side.Transport.Flush();
            sequence += taken ? 1u : 0u;
            refused = taken ? 0 : refused + 1;
            Thread.Yield();
        }

        Assert.True(refused > 0, "nothing was ever refused: the way is not bounded");
        return sequence;
    }

    private void AssertKeptOut(
        HelloRefusal refusal, Func<TransportOptions, TransportOptions> change, params TransportPeer[] peers)
    {
        using TransportRig two = New(2, 202, change, peers.Length > 0 ? peers : [TransportRig.Silent(1)]);
        using TransportRig one = New(1, 101, null, new TransportPeer(2, two.Endpoint));
        one.Until(() => two.Counters.Refused(refusal) >= 4, "refusals", two);
        Assert.Empty(one.Events);
        Assert.Empty(two.Events);
        Assert.False(one.TrySend(2, Lane.Control, 1, [1]));
        Assert.False(two.TrySend(1, Lane.Control, 1, [1]));
        Assert.Contains(two.Lines, line => line.Contains($"{refusal}", StringComparison.Ordinal));
    }
}
