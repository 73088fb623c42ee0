using System;
using System.Net;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;

namespace CoreEngine.Tests.Checkpoints;

/// <summary>Lets a test change the frames that a replica receives, or drop them by returning null.</summary>
internal sealed class RewritingTransport(ITransport inner, Func<uint, MessageType, byte[], byte[]?> rewrite)
    : ITransport
{
    public string Description => inner.Description;

    public bool TrySend(
        uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records) =>
        inner.TrySend(peer, lane, header, body, records);

    public bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body)
    {
        while (inner.TryReceive(out header, out body))
        {
            if (rewrite(header.From, (MessageType)header.Type, body.ToArray()) is { } changed)
            {
                body = changed;
                return true;
            }
        }

        return false;
    }

    public void SetPeer(uint peer, EndPoint address) => inner.SetPeer(peer, address);

    public void Flush() => inner.Flush();

    public bool TryReceiveEvent(out LinkEvent change) => inner.TryReceiveEvent(out change);

    public void Dispose() => inner.Dispose();
}
