namespace CoreEngine.IO.Ring;

/// <summary>Receives a socket's io_uring events, on the ring's thread.</summary>
internal interface IUringSocket
{
    /// <summary>Data has arrived. The receiver owns the buffer until it returns it.</summary>
    void Received(int buffer, int length);

    /// <summary>No buffer was free; receiving resumes when enough are returned.</summary>
    void Starved();

    /// <summary>Receiving has ended: 0 if the peer closed the connection, else a negative errno.</summary>
    void ReceiveEnded(int result);

    /// <summary>A send completed with a byte count or a negative errno. The sender owns its memory again.</summary>
    void Sent(int result);

    /// <summary>The ring has detached the socket, and the kernel no longer uses its memory.</summary>
    void Released();
}
