using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Net;
using System.Threading;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>A started transport, and what tests need from it beyond <see cref="ITransport"/>.</summary>
internal sealed record MadeTransport(ITransport Transport, IPEndPoint Endpoint, Func<TransportCounters> Counters)
{
    internal static MadeTransport OverPipes(TransportOptions options)
    {
        var transport = new PipeTransport(options);
        transport.Start();
        return new MadeTransport(transport, transport.BoundEndpoint, () => transport.Counters);
    }

    /// <summary>The transport belongs to the calling thread.</summary>
    internal static MadeTransport OnRing(TransportOptions options) => PumpedTransport.Make(options, sendsFirst: true);
}

/// <summary>One transport under test with its log, its events and a way to wait for a condition.</summary>
internal sealed class TransportRig : IDisposable
{
    internal static readonly ClusterId Cluster = new(0x0123456789ABCDEF, 0xFEDCBA9876543210);
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private readonly SemaphoreSlim _woken = new(0);
    private readonly MadeTransport _made;

    /// <summary>A transport over pipes.</summary>
    internal TransportRig(uint replica, ulong incarnation, Func<TransportOptions, TransportOptions>? change = null,
        params TransportPeer[] peers)
        : this(MadeTransport.OverPipes, replica, incarnation, change, peers)
    {
    }

    internal TransportRig(
        Func<TransportOptions, MadeTransport> make,
        uint replica,
        ulong incarnation,
        Func<TransportOptions, TransportOptions>? change = null,
        params TransportPeer[] peers)
    {
        TransportOptions options = new()
        {
            Replica = replica,
            Incarnation = incarnation,
            Cluster = Cluster,
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            Peers = peers,
            Seed = incarnation,
            Wake = () => _woken.Release(),
            Log = (_, line) => Lines.Enqueue(line),
            BackoffMax = TimeSpan.FromMilliseconds(50),
        };
        Options = change is null ? options : change(options);
        _made = make(Options);
    }

    internal ITransport Transport => _made.Transport;

    internal PipeTransport Pipes => (PipeTransport)Transport;

    internal TransportOptions Options { get; }

    internal ConcurrentQueue<string> Lines { get; } = [];

    internal List<LinkEvent> Events { get; } = [];

    internal IPEndPoint Endpoint => _made.Endpoint;

    internal TransportCounters Counters => _made.Counters();

    internal uint Replica => Options.Replica;

    /// <summary>A peer that never dials and is never dialled: only its id counts.</summary>
    internal static TransportPeer Silent(uint replica) => new(replica, new IPEndPoint(IPAddress.Loopback, 9));

    /// <summary>Two linked transports, 1 dials 2.</summary>
    internal static (TransportRig One, TransportRig Two) Pair(
        Func<TransportOptions, TransportOptions>? change = null, bool isOnRing = false)
    {
        Func<TransportOptions, MadeTransport> make = isOnRing ? MadeTransport.OnRing : MadeTransport.OverPipes;
        TransportRig two = new(make, 2, 202, change, Silent(1));
        TransportRig one = new(make, 1, 101, change, new TransportPeer(2, two.Endpoint));
        one.UntilUp(2);
        two.UntilUp(1);
        return (one, two);
    }

    internal void UntilUp(uint peer) => Until(() => Connected(peer), $"link of {Replica} to {peer} up");

    internal void UntilDown(uint peer) => Until(() => !Connected(peer), $"link of {Replica} to {peer} down");

    /// <summary>Takes events until the condition holds; the bound is for a hang, not for a speed.</summary>
    internal void Until(Func<bool> condition, string what, params TransportRig[] others)
    {
        Stopwatch waited = Stopwatch.StartNew();
        while (true)
        {
            long pauses = ReceivePauses(others);
            TakeEvents();
            Array.ForEach(others, static other => other.TakeEvents());
            if (condition())
            {
                return;
            }

            Assert.True(waited.Elapsed < Patience, $"{what}: not reached; {string.Join(" / ", Lines)}");

            // A receive that ran out of buffers has more to read. Sleeping once per buffer would make the time that a
            // large frame takes depend on the scheduler.
            if (ReceivePauses(others) == pauses)
            {
                _woken.Wait(TimeSpan.FromMilliseconds(others.Length == 0 ? 5 : 1));
            }
        }
    }

    internal long QueuedBytes(uint peer, Lane lane) =>
        Transport is PumpedTransport ring ? ring.Inner.QueuedBytes(peer, lane) : Pipes.QueuedBytes(peer, lane);

    internal void TakeEvents()
    {
        while (Transport.TryReceiveEvent(out LinkEvent change))
        {
            Events.Add(change);
        }
    }

    internal bool Connected(uint peer) => Events.FindLast(change => change.Peer == peer) is { Connected: true };

    internal bool TrySend(uint peer, Lane lane, ulong sequence, ReadOnlySpan<byte> body,
        ReadOnlySpan<byte> records = default)
    {
        FrameHeader header = new(0x20, 0, 1, Replica, peer, 7, sequence, ~sequence);
        return Transport.TrySend(peer, lane, header, body, records);
    }

    /// <summary>Waits for the next frame.</summary>
    internal (FrameHeader Header, byte[] Body) Receive(params TransportRig[] others)
    {
        FrameHeader header = default;
        byte[] body = [];
        Until(() => TryReceive(out header, out body), "a frame", others);
        return (header, body);
    }

    internal bool TryReceive(out FrameHeader header, out byte[] body)
    {
        bool taken = Transport.TryReceive(out header, out ReadOnlySpan<byte> span);
        body = taken ? span.ToArray() : [];
        return taken;
    }

    public void Dispose()
    {
        Transport.Dispose();
        _woken.Dispose();
    }

    private long ReceivePauses(TransportRig[] others) =>
        Counters.ReceivesPaused + others.Sum(static other => other.Counters.ReceivesPaused);
}
