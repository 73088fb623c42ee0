using System;
using System.Net;
using CoreEngine.IO.Transport;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>What a rig turns: the transport over pipes, or the one on a ring with the ring turned as well.</summary>
internal sealed class RigTransport : ITransport
{
    private readonly PipeTransport? _pipes;
    private readonly PumpedTransport? _pumped;
    private readonly ITransport _carrier;

    internal RigTransport(TransportOptions options, bool isOnRing)
    {
        if (isOnRing)
        {
            _pumped = new PumpedTransport(options, sendsFirst: true);
            _carrier = _pumped;
        }
        else
        {
            _pipes = new PipeTransport(options);
            _carrier = _pipes;
        }
    }

    public string Description => _carrier.Description;

    internal TransportCounters Counters => _pipes?.Counters ?? _pumped!.Inner.Counters;

    internal ConnectionMemory Memory => _pipes?.Memory ?? _pumped!.Inner.Memory;

    internal IPEndPoint BoundEndpoint => _pipes?.BoundEndpoint ?? _pumped!.Inner.BoundEndpoint;

    public bool TrySend(
        uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records) =>
        _carrier.TrySend(peer, lane, header, body, records);

    public void SetPeer(uint peer, EndPoint address) => _carrier.SetPeer(peer, address);

    public void Flush() => _carrier.Flush();

    public bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body) =>
        _carrier.TryReceive(out header, out body);

    public bool TryReceiveEvent(out LinkEvent change) => _carrier.TryReceiveEvent(out change);

    public void Dispose()
    {
        _pipes?.Dispose();
        _pumped?.Dispose();
    }

    internal void Start()
    {
        _pipes?.Start();
        _pumped?.Inner.Start();
    }

    internal long QueuedBytes(uint peer, Lane lane) =>
        _pipes?.QueuedBytes(peer, lane) ?? _pumped!.Inner.QueuedBytes(peer, lane);

    internal bool HasArrived(uint peer, Lane lane) =>
        _pipes?.HasArrived(peer, lane) ?? _pumped!.Inner.HasArrived(peer, lane);
}
