using System;

namespace CoreEngine.IO.Transport;

/// <summary>An established connection that carries one lane to one peer. Never reused.</summary>
/// <remarks>
/// <see cref="PeerLink"/> pairs and closes connections. The handshake thread calls <see cref="Run"/> and owns the port.
/// Members that move frames belong to the shard's thread and allocate nothing per frame.
/// </remarks>
internal interface IConnection
{
    ConnectionIdentity Identity { get; }

    /// <summary>True once the connection has ended or is about to. Any thread.</summary>
    bool IsClosed { get; }

    /// <summary>The generation of the credentials that this side presented; 0 for plaintext. Any thread.</summary>
    long Generation => 0;

    /// <summary>Whether a move to another socket is in progress. Any thread.</summary>
    bool IsMoving => false;

    /// <summary>Unsent bytes, for tests and metrics.</summary>
    long QueuedBytes { get; }

    /// <summary>The bytes received so far, including those of an incomplete frame. Shard's thread.</summary>
    ulong ReceivedBytes { get; }

    /// <summary>Whether <see cref="TryRead"/> may make progress. Shard's thread.</summary>
    bool Waiting { get; }

    /// <summary>
    /// Blocks until the connection has ended and its port is unused. The caller then releases the port and calls
    /// <see cref="Release"/>.
    /// </summary>
    void Run();

    /// <summary>
    /// Drops one of two references: that of the thread that runs the connection, or the shard's. The second call
    /// returns the buffers to their pool. Any thread.
    /// </summary>
    void Release();

    /// <summary>Closes the connection and its link. Idempotent; any thread.</summary>
    /// <param name="reason">Logged by the first call.</param>
    void Close(string reason);

    /// <summary>Continues on a new, handshaken socket without losing or duplicating a byte. Any thread.</summary>
    /// <param name="port">Owned by the connection if the call succeeds.</param>
    /// <param name="reply">
    /// Sends the accepting hello to the dialer. Null if this side dialed, and so moves first.
    /// </param>
    /// <returns>False if the connection has ended, is already moving or cannot move.</returns>
    bool TryMoveTo(SocketPort port, Func<bool>? reply) => false;

    /// <summary>Queues a frame. Shard's thread.</summary>
    /// <returns>False when it does not fit or the connection has ended; nothing was queued.</returns>
    bool TryWrite(in FrameWriter frame, in FrameHeader header, ulong clusterHash);

    /// <summary>Sends the queued frames without blocking. Shard's thread.</summary>
    /// <returns>False when the connection has ended.</returns>
    bool Flush();

    /// <summary>Parses the next received frame. Shard's thread.</summary>
    /// <param name="body">Valid until the next call.</param>
    FrameStatus TryRead(out FrameHeader header, out ReadOnlySpan<byte> body, out FrameFault fault);

    /// <summary>Discards all remaining input, after a bad frame. Shard's thread.</summary>
    void Poison();
}

/// <summary>Creates a transport's connections, and so chooses how their I/O is done.</summary>
internal interface IConnectionMaker
{
    /// <summary>Wraps a handshaken port. The caller runs the connection, then releases the port. Any thread.</summary>
    IConnection Make(TransportState state, PeerLink link, SocketPort port, ConnectionIdentity identity);
}

/// <summary>Creates portable connections, which use dedicated threads and pipes.</summary>
internal sealed class PipeConnections : IConnectionMaker
{
    internal static readonly PipeConnections Instance = new();

    public IConnection Make(TransportState state, PeerLink link, SocketPort port, ConnectionIdentity identity) =>
        new Connection(state, link, port, identity);
}
