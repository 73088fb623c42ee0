using System;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>Owns a connection's socket and TLS session, and offers blocking and non-blocking I/O on them.</summary>
/// <remarks>
/// One thread receives, and one thread at a time sends. Any thread may call <see cref="Shutdown"/> to unblock both.
/// Kernel buffers keep their automatic sizing, because a fixed size would cap them lower.
/// </remarks>
internal sealed class SocketPort : IDisposable
{
    private const int InterruptedError = 4;
    private const int WouldBlockError = 11;

    /// <summary>Linux's TCP_USER_TIMEOUT.</summary>
    private const int UserTimeoutOption = 18;

    /// <summary>
    /// A connection ends when data or keepalive probes stay unacknowledged this long. TCP would otherwise back off for
    /// up to two minutes between retransmissions, and so stay silent long after a partition has healed.
    /// </summary>
    private const int AcknowledgeTimeoutSeconds = 5;

    /// <summary>
    /// The kernel also applies the timeout while the receive window is closed, which on the bulk lane is ordinary
    /// back-pressure. A partition still ends that connection early, together with the control connection.
    /// </summary>
    private const int BulkTimeoutSeconds = 30;

    /// <summary>Bounds the backoff between SYNs in the same way.</summary>
    private const int ConnectTimeoutSeconds = 3;

    /// <summary>Idle time before the first keepalive probe; further probes follow once a second.</summary>
    private const int KeepAliveSeconds = 2;
    private const int KeepAliveProbes = AcknowledgeTimeoutSeconds - KeepAliveSeconds;

    private readonly Socket _socket;
    private readonly SafeSocketHandle _handle;
    private TlsSession? _tls;

    /// <summary>The directions, send and receive, that have not moved to another port.</summary>
    private int _uses = 2;

    /// <summary>Takes ownership of a blocking socket.</summary>
    internal SocketPort(Socket socket)
    {
        _socket = socket;
        _handle = socket.SafeHandle;
    }

    /// <summary>The file descriptor, for io_uring. Valid until the port is disposed.</summary>
    internal int Descriptor => (int)_handle.DangerousGetHandle();

    /// <inheritdoc cref="TransportOptions.CheckUser"/>
    internal HelloRefusal CheckUser(TransportOptions options, out string detail) =>
        options.CheckUser(_socket, out detail);

    /// <summary>Connects and sets the socket options.</summary>
    /// <exception cref="SocketException">The connection attempt failed.</exception>
    internal void Connect(IPEndPoint address, Lane lane)
    {
        SetUserTimeout(ConnectTimeoutSeconds);
        _socket.Connect(address);
        Tune();
        SetLane(lane);
    }

    /// <summary>Applies the timeout of the lane that this connection carries.</summary>
    /// <exception cref="SocketException">The socket is broken already.</exception>
    internal void SetLane(Lane lane) =>
        SetUserTimeout(lane == Lane.Bulk ? BulkTimeoutSeconds : AcknowledgeTimeoutSeconds);

    /// <summary>Disables Nagle's algorithm and enables keepalive on a connected socket.</summary>
    /// <exception cref="SocketException">The socket is broken already.</exception>
    internal void Tune()
    {
        _socket.NoDelay = true;
        if (OperatingSystem.IsWindows())
        {
            // Wine lacks the options below. This is struct tcp_keepalive: on, idle, interval.
            int[] settings = [1, KeepAliveSeconds * 1000, 1000];
            _ = _socket.IOControl(IOControlCode.KeepAliveValues, [.. settings.SelectMany(BitConverter.GetBytes)], null);
            return;
        }

        _socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        _socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, KeepAliveSeconds);
        _socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, 1);
        _socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, KeepAliveProbes);
        SetUserTimeout(AcknowledgeTimeoutSeconds);
    }

    /// <summary>The TLS session, or null for plaintext. Set once, before the first frame.</summary>
    internal TlsSession? Tls
    {
        get => _tls;
        set
        {
            Invariant.Holds(_tls is null);
            _tls = value;
        }
    }

    /// <summary>Whether ciphertext from an earlier send still awaits <see cref="Push"/>.</summary>
    internal bool IsPending => _tls is { IsPending: true };

    /// <summary>Blocks until bytes arrive.</summary>
    /// <returns>Bytes received; 0: the connection has ended.</returns>
    internal int Receive(Memory<byte> target) => _tls is null ? ReceiveRaw(target.Span) : _tls.Receive(target);

    /// <summary>Blocks until bytes arrive or the timeout expires.</summary>
    /// <returns>Bytes received; 0: the connection has ended; -1: timed out.</returns>
    internal int Receive(Memory<byte> target, TimeSpan timeout)
    {
        if (_tls is not null)
        {
            return timeout > TimeSpan.Zero ? _tls.Receive(target, timeout) : -1;
        }

        return timeout > TimeSpan.Zero && WaitRawReadable(timeout) ? ReceiveRaw(target.Span) : -1;
    }

    /// <summary>Sends without blocking.</summary>
    /// <returns>Bytes taken; 0: the socket is full; -1: the connection has ended.</returns>
    internal int SendNow(ReadOnlyMemory<byte> source) =>
        _tls is null ? SendRawNow(source.Span) : _tls.Send(source, wait: false);

    /// <summary>Sends some bytes, blocking while the socket is full.</summary>
    /// <returns>Bytes taken; -1: the connection has ended.</returns>
    internal int SendBlocking(ReadOnlyMemory<byte> source) =>
        _tls is null ? SendRawBlocking(source.Span) : _tls.Send(source, wait: true);

    /// <summary>Sends buffered ciphertext.</summary>
    /// <returns>1: all; 0: the socket is full; -1: the connection has ended.</returns>
    internal int Push(bool wait) => _tls is null ? 1 : _tls.Push(wait);

    /// <summary>Like <see cref="Receive(Memory{byte})"/>, but bypasses TLS.</summary>
    internal int ReceiveRaw(Span<byte> target)
    {
        if (!OperatingSystem.IsLinux())
        {
            try
            {
                int count = _socket.Receive(target, SocketFlags.None, out SocketError error);
                return error == SocketError.Success ? count : 0;
            }
            catch (ObjectDisposedException)
            {
                // Shutdown has closed the socket.
                return 0;
            }
        }

        while (true)
        {
            nint count = NativeMethods.ReceiveBlocking(_handle, target);
            if (count >= 0)
            {
                return (int)count;
            }

            if (Marshal.GetLastPInvokeError() != InterruptedError)
            {
                return 0;
            }
        }
    }

    /// <summary>Like <see cref="SendNow"/>, but bypasses TLS.</summary>
    internal int SendRawNow(ReadOnlySpan<byte> source)
    {
        if (!OperatingSystem.IsLinux())
        {
            // Other systems have no non-blocking send on a blocking socket, so the send thread sends everything.
            return 0;
        }

        while (true)
        {
            nint count = NativeMethods.SendNow(_handle, source);
            if (count >= 0)
            {
                return (int)count;
            }

            int error = Marshal.GetLastPInvokeError();
            if (error != InterruptedError)
            {
                return error == WouldBlockError ? 0 : -1;
            }
        }
    }

    /// <summary>Sends some bytes with a timeout, bypassing TLS.</summary>
    /// <returns>Bytes taken; 0: timed out; -1: the connection has ended.</returns>
    internal int SendRawBy(ReadOnlySpan<byte> source, TimeSpan timeout)
    {
        int count = OperatingSystem.IsLinux() ? SendRawNow(source) : 0;
        if (count != 0 || !Poll(timeout, SelectMode.SelectWrite))
        {
            return count;
        }

        return OperatingSystem.IsLinux() ? SendRawNow(source) : SendRawBlocking(source);
    }

    /// <summary>Like <see cref="SendBlocking"/>, but bypasses TLS.</summary>
    internal int SendRawBlocking(ReadOnlySpan<byte> source)
    {
        if (!OperatingSystem.IsLinux())
        {
            try
            {
                int count = _socket.Send(source, SocketFlags.None, out SocketError error);
                return error == SocketError.Success ? count : -1;
            }
            catch (ObjectDisposedException)
            {
                // Shutdown has closed the socket.
                return -1;
            }
        }

        while (true)
        {
            nint count = NativeMethods.SendBlocking(_handle, source);
            if (count >= 0)
            {
                return (int)count;
            }

            if (Marshal.GetLastPInvokeError() != InterruptedError)
            {
                return -1;
            }
        }
    }

    /// <summary>Waits until <see cref="ReceiveRaw"/> would not block; false on timeout.</summary>
    internal bool WaitRawReadable(TimeSpan timeout) => Poll(timeout, SelectMode.SelectRead);

    /// <summary>Half-closes the socket. Bytes already sent are still delivered.</summary>
    internal void EndSending()
    {
        try
        {
            _socket.Shutdown(SocketShutdown.Send);
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The socket is already closed.
        }
    }

    /// <summary>Ends both directions and unblocks pending calls. <see cref="Dispose"/> must still follow.</summary>
    internal void Shutdown()
    {
        if (!OperatingSystem.IsLinux())
        {
            _socket.Close(timeout: 0);
            return;
        }

        try
        {
            // Fails only if the peer has already closed the connection.
            _ = NativeMethods.Shutdown(_handle);
        }
        catch (ObjectDisposedException)
        {
            // The connection has moved to another port and released this one.
        }
    }

    /// <summary>Records that one direction has moved to another port; true once both have.</summary>
    internal bool Leave() => Interlocked.Decrement(ref _uses) == 0;

    /// <summary>Releases the socket. Call only after all threads have stopped using it.</summary>
    public void Dispose()
    {
        _tls?.Dispose();
        _socket.Dispose();
    }

    /// <summary>A socket that <see cref="Shutdown"/> has closed counts as ready: the next call reports it.</summary>
    private bool Poll(TimeSpan timeout, SelectMode mode)
    {
        try
        {
            return _socket.Poll(timeout, mode);
        }
        catch (ObjectDisposedException) when (!OperatingSystem.IsLinux())
        {
            return true;
        }
    }

    private void SetUserTimeout(int seconds)
    {
        if (OperatingSystem.IsLinux())
        {
            _socket.SetRawSocketOption((int)ProtocolType.Tcp, UserTimeoutOption, BitConverter.GetBytes(seconds * 1000));
        }
    }
}
