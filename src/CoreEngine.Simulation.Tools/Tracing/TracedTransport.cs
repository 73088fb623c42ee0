using System;
using System.Net;
using CoreEngine.IO.Transport;

namespace CoreEngine.Simulation.Tracing;

/// <summary>Wraps a transport and traces every frame before it is sent.</summary>
/// <remarks>A frame that the transport then refuses counts as sent and lost.</remarks>
internal sealed class TracedTransport(ITransport transport, ProtocolTracer tracer) : ITransport
{
    public string Description => transport.Description;

    public long HandshakesRefused => transport.HandshakesRefused;

    public bool TrySend(
        uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records)
    {
        byte[] whole = [.. body, .. records];
        tracer.Sent(header, whole);
        return transport.TrySend(peer, lane, header, body, records);
    }

    public ulong BulkBytesFrom(uint peer) => transport.BulkBytesFrom(peer);

    public void SetPeer(uint peer, EndPoint address) => transport.SetPeer(peer, address);

    public void ForgetPeer(uint peer) => transport.ForgetPeer(peer);

    public void DialPeer(uint peer) => transport.DialPeer(peer);

    public void Flush() => transport.Flush();

    public bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body) =>
        transport.TryReceive(out header, out body);

    public bool TryReceiveEvent(out LinkEvent change) => transport.TryReceiveEvent(out change);

    public void Dispose() => transport.Dispose();
}
