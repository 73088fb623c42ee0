using System;
using System.Diagnostics;
using System.IO;
using System.Runtime.InteropServices;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>The ciphertext stream between a <see cref="TlsSession"/>'s SslStream and its socket.</summary>
/// <remarks>
/// Every call completes synchronously; reads block the receive thread. During the handshake, reads and writes have a
/// deadline and writes go straight to the socket. Afterwards writes are only buffered, because the shard must not
/// block, and <see cref="Push"/> sends them. With io_uring, the ring sends what <see cref="TryPeek"/> returns, and
/// <see cref="Reader"/> serves reads, which may then stay pending.
/// </remarks>
internal sealed class TlsWire(SocketPort port) : Stream
{
    private const int RecordHeaderBytes = 5;
    private const byte AlertType = 21;
    private const byte HandshakeType = 22;

    /// <summary>The write buffer's size: one batch plus the overhead of its TLS records.</summary>
    private const int BufferBytesMax = TlsSession.BatchBytes + (16 * 256);

    private readonly byte[] _buffer = GC.AllocateUninitializedArray<byte>(BufferBytesMax, pinned: true);
    private int _bufferStart;
    private int _bufferEnd;
    private bool _isFirst = true;
    private bool _isEstablished;

    /// <summary>The ID of the thread that may write, or 0 if none may.</summary>
    private int _writer;
    private long _start;
    private TimeSpan _timeout = Timeout.InfiniteTimeSpan;

    /// <summary>The failure detected at the byte level: a timeout, a closed socket or plaintext.</summary>
    internal HelloRefusal Refusal { get; private set; }

    /// <summary>The TLS alert that the peer sent as its first record, or 0.</summary>
    internal byte AlertReceived { get; private set; }

    /// <summary>The TLS alert that this side sent before keys were established, or 0.</summary>
    internal byte AlertSent { get; private set; }

    /// <summary>Whether the peer has closed the connection.</summary>
    internal bool IsEnded { get; private set; }

    /// <summary>Whether buffered ciphertext has yet to be sent.</summary>
    internal bool IsPending => _bufferStart != _bufferEnd;

    /// <summary>Serves reads once a ring receives for the socket; null: reads block on the socket.</summary>
    internal TlsReader? Reader { get; set; }

    /// <inheritdoc/>
    public override bool CanRead => true;

    /// <inheritdoc/>
    public override bool CanWrite => true;

    /// <inheritdoc/>
    public override bool CanSeek => false;

    /// <inheritdoc/>
    public override long Length => throw new NotSupportedException();

    /// <inheritdoc/>
    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Sets a deadline, measured from now.</summary>
    internal void SetTimeout(TimeSpan timeout)
    {
        _start = Stopwatch.GetTimestamp();
        _timeout = timeout;
    }

    /// <summary>Removes the deadline.</summary>
    internal void ClearTimeout() => _timeout = Timeout.InfiniteTimeSpan;

    /// <summary>Ends the handshake. Later writes are buffered and require <see cref="BeginWriting"/>.</summary>
    internal void EndHandshake() => _isEstablished = true;

    /// <summary>Allows the calling thread to write until <see cref="EndWriting"/>.</summary>
    internal void BeginWriting() => Volatile.Write(ref _writer, Environment.CurrentManagedThreadId);

    internal void EndWriting() => Volatile.Write(ref _writer, 0);

    /// <summary>Sends the buffered ciphertext.</summary>
    /// <param name="wait">Whether to block while the socket is full.</param>
    /// <returns>1: all; 0: the socket is full; -1: the connection has ended.</returns>
    internal int Push(bool wait)
    {
        while (IsPending)
        {
            ReadOnlySpan<byte> remaining = _buffer.AsSpan(_bufferStart, _bufferEnd - _bufferStart);
            int count = wait ? port.SendRawBlocking(remaining) : port.SendRawNow(remaining);
            if (count <= 0)
            {
                return count;
            }

            Consume(count);
        }

        return 1;
    }

    /// <summary>The records that wait for the socket, in pinned memory.</summary>
    internal bool TryPeek(out nint address, out int length)
    {
        address = Marshal.UnsafeAddrOfPinnedArrayElement(_buffer, _bufferStart);
        length = _bufferEnd - _bufferStart;
        return length > 0;
    }

    /// <summary>Removes bytes that the socket has accepted.</summary>
    internal void Consume(int bytes)
    {
        _bufferStart += bytes;
        if (!IsPending)
        {
            (_bufferStart, _bufferEnd) = (0, 0);
        }
    }

    /// <inheritdoc/>
    /// <exception cref="TlsRefusedException">The deadline passed, or the peer does not speak TLS.</exception>
    public override int Read(Span<byte> buffer)
    {
        if (_timeout != Timeout.InfiniteTimeSpan && !WaitReadable())
        {
            Refusal = HelloRefusal.Timeout;
            throw new TlsRefusedException(Refusal, "the handshake timed out");
        }

        int count = port.ReceiveRaw(buffer);
        IsEnded |= count == 0 && !buffer.IsEmpty;
        if (_isFirst && count > 0)
        {
            _isFirst = false;
            ValidateFirst(buffer[..count]);
        }

        return count;
    }

    /// <inheritdoc/>
    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    /// <inheritdoc/>
    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        Reader?.ReadEncryptedAsync(buffer) ?? new(Read(buffer.Span));

    /// <inheritdoc/>
    /// <exception cref="IOException">The connection has ended, or the write was unexpected.</exception>
    public override void Write(ReadOnlySpan<byte> buffer)
    {
        if (!_isEstablished)
        {
            Send(buffer);
            return;
        }

        // The reply to a TLS key update would be written by the receive thread, amid the shard's records. Replicas
        // never request one: they reconnect when their keys reach the usage limit.
        bool isExpected = Volatile.Read(ref _writer) == Environment.CurrentManagedThreadId
            && buffer.Length <= _buffer.Length - _bufferEnd;
        if (!isExpected)
        {
            throw new IOException("the peer requested a TLS key update, which replicas do not support");
        }

        buffer.CopyTo(_buffer.AsSpan(_bufferEnd));
        _bufferEnd += buffer.Length;
    }

    /// <inheritdoc/>
    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    /// <inheritdoc/>
    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        Write(buffer.Span);
        return default;
    }

    /// <inheritdoc/>
    public override void Flush()
    {
    }

    /// <inheritdoc/>
    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    /// <inheritdoc/>
    public override void SetLength(long value) => throw new NotSupportedException();

    private bool WaitReadable()
    {
        TimeSpan remaining = _timeout - Stopwatch.GetElapsedTime(_start);
        return remaining > TimeSpan.Zero && port.WaitRawReadable(remaining);
    }

    /// <summary>Sends handshake bytes. They fit a new socket's buffer; a peer that keeps it full times out.</summary>
    private void Send(ReadOnlySpan<byte> bytes)
    {
        AlertSent = byte.Max(AlertSent, AlertOf(bytes));
        while (!bytes.IsEmpty)
        {
            TimeSpan remaining = _timeout - Stopwatch.GetElapsedTime(_start);
            int count = remaining > TimeSpan.Zero ? port.SendRawBy(bytes, remaining) : 0;
            if (count <= 0)
            {
                Refusal = count < 0 ? HelloRefusal.Closed : HelloRefusal.Timeout;
                throw new TlsRefusedException(Refusal, "it stopped reading during the handshake");
            }

            bytes = bytes[count..];
        }
    }

    private static byte AlertOf(ReadOnlySpan<byte> bytes) =>
        bytes.Length > RecordHeaderBytes + 1 && bytes[0] == AlertType ? bytes[RecordHeaderBytes + 1] : (byte)0;

    /// <summary>Rejects a peer whose first record is neither a TLS handshake nor an alert.</summary>
    private void ValidateFirst(ReadOnlySpan<byte> bytes)
    {
        AlertReceived = AlertOf(bytes);
        if (bytes[0] is not (AlertType or HandshakeType))
        {
            Refusal = HelloRefusal.Plaintext;
            throw new TlsRefusedException(
                Refusal, "it does not speak TLS; configure TransportSecurity on every replica of the cluster");
        }
    }
}
