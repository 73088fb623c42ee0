using System;
using System.Buffers;
using System.Buffers.Text;
using System.IO;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Cli.Resp;

/// <summary>
/// A client's end of a RESP2 connection: commands are buffered, sent in one write, replies read in order.
/// </summary>
/// <remarks>
/// Use either the asynchronous methods, from one task at a time, or the blocking ones, with which one thread may send
/// while another reads. A failure or timeout throws <see cref="IOException"/> and leaves the connection unusable.
/// </remarks>
internal sealed class RespConnection : IDisposable
{
    /// <summary>A reply larger than this is not from our server.</summary>
    private const int ReplyBytesMax = 64 * 1024 * 1024;

    private const int BatchBytesMax = 64 * 1024;
    private const int BlockingTimeoutMs = 30_000;

    private readonly Socket _socket;
    private readonly IPEndPoint _endpoint;
    private readonly TimeSpan _timeout;
    private readonly ArrayBufferWriter<byte> _output = new(4096);
    private CancellationTokenSource _timer = new();
    private byte[] _input = new byte[16 * 1024];
    private SslStream? _tls;
    private int _start;
    private int _end;

    private RespConnection(Socket socket, IPEndPoint endpoint, TimeSpan timeout)
    {
        _socket = socket;
        (_endpoint, _timeout) = (endpoint, timeout);
    }

    /// <summary>Connects. <paramref name="timeout"/> bounds this and every later wait for a reply.</summary>
    /// <param name="endpoint">Where the server listens.</param>
    /// <param name="timeout">Bounds the connecting and each wait for a reply.</param>
    /// <param name="stop">Stops the connecting.</param>
    /// <param name="open">Makes the TCP socket; null makes one in the network of this process.</param>
    /// <exception cref="IOException">The server is unreachable.</exception>
    internal static async Task<RespConnection> ConnectAsync(
        IPEndPoint endpoint, TimeSpan timeout, CancellationToken stop, Func<Socket>? open = null)
    {
        open ??= () => IO.Transport.PeerAddress.CreateSocket(endpoint);
        Socket socket = open();
        socket.NoDelay = true;
        try
        {
            using var timer = CancellationTokenSource.CreateLinkedTokenSource(stop);
            timer.CancelAfter(timeout);
            await socket.ConnectAsync(endpoint, timer.Token);
            return new RespConnection(socket, endpoint, timeout);
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException)
        {
            socket.Dispose();
            stop.ThrowIfCancellationRequested();
            throw new IOException($"no connection to {endpoint}: {CauseOf(error, timeout)}", error);
        }
    }

    /// <summary>Connects for blocking use, optionally from a given local address.</summary>
    /// <exception cref="SocketException">The server is unreachable or the local address is invalid.</exception>
    internal static RespConnection Connect(IPEndPoint endpoint, IPAddress? local = null)
    {
        Socket socket = IO.Transport.PeerAddress.CreateSocket(endpoint);
        try
        {
            socket.NoDelay = true;
            socket.ReceiveTimeout = BlockingTimeoutMs;
            if (local is not null)
            {
                socket.Bind(new IPEndPoint(local, 0));
            }

            socket.Connect(endpoint);
            return new RespConnection(socket, endpoint, TimeSpan.FromMilliseconds(BlockingTimeoutMs));
        }
        catch (SocketException)
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>The message of an error, in which a cancellation stands for the timeout.</summary>
    internal static string CauseOf(Exception error, TimeSpan timeout) =>
        error is OperationCanceledException or TimeoutException
            ? $"timed out after {timeout.TotalSeconds:0.###} s; check that the server is running and reachable"
            : error.GetBaseException().Message;

    /// <summary>The server's address and the cause of an error on this connection.</summary>
    internal string Describe(Exception error) => $"{_endpoint}: {CauseOf(error, _timeout)}";

    /// <summary>Encrypts the connection. Only the asynchronous methods may be used afterwards.</summary>
    internal Task StartTlsAsync(SslClientAuthenticationOptions options)
    {
        _tls = new SslStream(new NetworkStream(_socket));
        return _tls.AuthenticateAsClientAsync(options, StartTimer());
    }

    /// <summary>Queues encoded commands, and blocks to send the queue if it is full.</summary>
    internal void AddEncoded(ReadOnlySpan<byte> commands)
    {
        _output.Write(commands);
        if (_output.WrittenCount >= BatchBytesMax)
        {
            Flush();
        }
    }

    /// <summary>Sends a command without arguments, after everything queued.</summary>
    internal void Send(string command)
    {
        Begin(1);
        Add(command);
        Flush();
    }

    internal void Flush()
    {
        for (ReadOnlySpan<byte> rest = _output.WrittenSpan; !rest.IsEmpty;)
        {
            rest = rest[_socket.Send(rest, SocketFlags.None, out SocketError error)..];
            ThrowIfFailed(error);
        }

        _output.ResetWrittenCount();
    }

    /// <exception cref="EndOfStreamException">The server closed the connection.</exception>
    internal RespReply Read()
    {
        RespReply reply;
        while (!TryRead(out reply))
        {
            MakeRoom();
            int received = _socket.Receive(_input.AsSpan(_end), SocketFlags.None, out SocketError error);
            ThrowIfFailed(error);
            _end += received > 0 ? received : throw new EndOfStreamException("the server closed the connection");
        }

        return reply;
    }

    /// <summary>Closes the sending direction. Replies can still be read.</summary>
    internal void Shutdown() => _socket.Shutdown(SocketShutdown.Send);

    /// <summary>Begins a command of this many parts.</summary>
    internal void Begin(int parts) => new RespWriter(_output).Array(parts);

    /// <summary>Adds a part of the command.</summary>
    internal void Add(ReadOnlySpan<byte> part) => new RespWriter(_output).Bulk(part);

    /// <summary>Adds a part of the command.</summary>
    internal void Add(string part)
    {
        byte[] bytes = ArrayPool<byte>.Shared.Rent(Encoding.UTF8.GetByteCount(part));
        Add(bytes.AsSpan(0, Encoding.UTF8.GetBytes(part, bytes)));
        ArrayPool<byte>.Shared.Return(bytes);
    }

    /// <summary>Sends one command and waits for its reply.</summary>
    internal async ValueTask<RespReply> CallAsync(params string[] parts)
    {
        Begin(parts.Length);
        foreach (string part in parts)
        {
            Add(part);
        }

        await FlushAsync();
        return await ReadAsync();
    }

    /// <summary>Sends everything buffered so far.</summary>
    internal async ValueTask FlushAsync()
    {
        try
        {
            CancellationToken token = StartTimer();
            ReadOnlyMemory<byte> rest = _output.WrittenMemory;
            if (_tls is not null)
            {
                await _tls.WriteAsync(rest, token);
                rest = default;
            }

            while (!rest.IsEmpty)
            {
                rest = rest[await _socket.SendAsync(rest, SocketFlags.None, token)..];
            }

            _output.ResetWrittenCount();
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            throw new IOException($"cannot send to {Describe(error)}", error);
        }
    }

    /// <summary>Reads the next reply.</summary>
    internal async ValueTask<RespReply> ReadAsync()
    {
        while (true)
        {
            if (TryRead(out RespReply reply))
            {
                return reply;
            }

            MakeRoom();
            await ReceiveAsync();
        }
    }

    public void Dispose()
    {
        _tls?.Dispose();
        _socket.Dispose();
        _timer.Dispose();
    }

    private static void ThrowIfFailed(SocketError error)
    {
        if (error != SocketError.Success)
        {
            throw new IOException($"the connection failed: {error}");
        }
    }

    private async ValueTask ReceiveAsync()
    {
        int received;
        try
        {
            received = _tls is null
                ? await _socket.ReceiveAsync(_input.AsMemory(_end), SocketFlags.None, StartTimer())
                : await _tls.ReadAsync(_input.AsMemory(_end), StartTimer());
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            throw new IOException($"no reply from {Describe(error)}", error);
        }

        _end += received > 0 ? received : throw new IOException("the server closed the connection");
    }

    /// <summary>Reuses one timer until it fires, at which point the connection is unusable anyway.</summary>
    private CancellationToken StartTimer()
    {
        if (!_timer.TryReset())
        {
            _timer.Dispose();
            _timer = new CancellationTokenSource();
        }

        _timer.CancelAfter(_timeout);
        return _timer.Token;
    }

    private void MakeRoom()
    {
        if (_start > 0)
        {
            _input.AsSpan(_start, _end - _start).CopyTo(_input);
            _end -= _start;
            _start = 0;
        }

        if (_end == _input.Length)
        {
            Array.Resize(ref _input, _input.Length < ReplyBytesMax
                ? _input.Length * 2
                : throw new IOException($"a reply of more than {ReplyBytesMax} bytes"));
        }
    }

    /// <summary>Reads the next reply if it has already been received.</summary>
    internal bool TryRead(out RespReply reply)
    {
        reply = default;
        ReadOnlySpan<byte> bytes = _input.AsSpan(_start, _end - _start);
        int line = bytes.IndexOf("\r\n"u8);
        if (line < 1)
        {
            return line < 0 ? false : throw new IOException("the reply is an empty line");
        }

        ReadOnlyMemory<byte> text = _input.AsMemory(_start + 1, line - 1);
        if (bytes[0] == '$')
        {
            return TryParseBulk(Number(text.Span), line + 2, out reply);
        }

        reply = (char)bytes[0] switch
        {
            '+' => new RespReply(RespReplyType.Simple, 0, text),
            '-' => new RespReply(RespReplyType.Error, 0, text),
            ':' => new RespReply(RespReplyType.Integer, Number(text.Span), default),
            '*' => new RespReply(RespReplyType.Array, Number(text.Span), default),
            _ => throw new IOException($"unexpected reply type {bytes[0]}"),
        };

        _start += line + 2;
        return true;
    }

    private bool TryParseBulk(long length, int offset, out RespReply reply)
    {
        reply = new RespReply(RespReplyType.Nil, 0, default);
        if (length < 0)
        {
            _start += offset;
            return true;
        }

        if (length > ReplyBytesMax)
        {
            throw new IOException($"a reply of {length} bytes");
        }

        int total = offset + (int)length + 2;
        if (_end - _start < total)
        {
            return false;
        }

        reply = new RespReply(RespReplyType.Bulk, 0, _input.AsMemory(_start + offset, (int)length));
        _start += total;
        return true;
    }

    private static long Number(ReadOnlySpan<byte> text) =>
        Utf8Parser.TryParse(text, out long number, out int used) && used == text.Length
            ? number
            : throw new IOException("the reply contains an invalid number");
}
