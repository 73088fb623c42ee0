using System;
using System.Net;

namespace CoreEngine.IO.Transport;

/// <summary>Which of a pair's two connections carries a frame, so that a large frame never delays a vote.</summary>
internal enum Lane : byte
{
    /// <summary>Votes, replies, heartbeats without entries, read rounds.</summary>
    Control = 0,

    /// <summary>Entries and forwarded proposals.</summary>
    Bulk = 1,
}

/// <summary>A link came up (both lanes are connected) or went down.</summary>
/// <param name="Incarnation">The peer's incarnation, from its hello.</param>
internal readonly record struct LinkEvent(uint Peer, bool Connected, ulong Incarnation);

/// <summary>
/// Carries frames between replicas: at most once, and in order per lane while the link is up. Every buffer is bounded.
/// </summary>
/// <remarks>All members but <see cref="IDisposable.Dispose"/> belong to the shard's thread.</remarks>
internal interface ITransport : IDisposable
{
    /// <summary>One line for logs and INFO.</summary>
    string Description { get; }

    /// <summary>The number of connections refused during the handshake, from any source. Any thread.</summary>
    long HandshakesRefused => 0;

    /// <summary>Copies a frame to the send queue. It is sent at <see cref="Flush"/> or earlier.</summary>
    /// <param name="body">First part of the body.</param>
    /// <param name="records">Second part of the body, follows without a gap; may be empty.</param>
    /// <returns>False if the link is down or its queue is full. The frame is then dropped.</returns>
    bool TrySend(uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records);

    /// <summary>A count that changes whenever bulk bytes arrive from a peer, even within a frame; 0 if unknown.
    /// </summary>
    ulong BulkBytesFrom(uint peer) => 0;

    /// <summary>Adds a peer or changes its address. A transport that needs no addresses ignores this.</summary>
    void SetPeer(uint peer, EndPoint address)
    {
    }

    /// <summary>Stops dialing a removed peer, and frees its link once that is down.</summary>
    void ForgetPeer(uint peer)
    {
    }

    /// <summary>Dials a peer that should have dialed but may have forgotten this replica, until it does dial.</summary>
    void DialPeer(uint peer)
    {
    }

    /// <summary>Sends the queued frames. Called once after a turn's sends.</summary>
    void Flush();

    /// <summary>Takes the next complete, checksum-verified frame from an authenticated peer.</summary>
    /// <param name="body">Valid until the next call of this method.</param>
    bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body);

    /// <summary>Takes the next change of a link.</summary>
    bool TryReceiveEvent(out LinkEvent change);
}
