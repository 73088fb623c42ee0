using System;
using System.Diagnostics;
using System.IO;
using System.Runtime.InteropServices;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>
/// The encrypted side of a <see cref="TlsSession"/>: the bytes of the socket as the stream that SslStream reads from
/// and writes to.
/// </summary>
/// <remarks>
/// Every call ends before it returns, the asynchronous ones too: waiting is the receive thread's, by its blocking
/// socket. During the handshake reads and writes have a deadline, and writes go to the socket at once; afterwards
/// writes are only gathered, for the shard may not wait, and <see cref="Push"/> hands them over.
/// A ring instead sends what <see cref="TryPeek"/> gives it, and serves reads through <see cref="Reader"/>.
/// </remarks>
internal sealed class TlsWire(SocketPort port) : Stream
{
    /// <summary>Bytes of a record that a handshake's first bytes are judged by.</summary>
    private const int RecordHeaderBytes = 5;
    private const byte AlertType = 21;
    private const byte HandshakeType = 22;

    /// <summary>Content between two calls of <see cref="Push"/>: one batch, and what TLS adds to its records.</summary>
    private const int GatheredBytesMax = TlsSession.BatchBytes + (16 * 256);

    private readonly byte[] _gathered = GC.AllocateUninitializedArray<byte>(GatheredBytesMax, pinned: true);
    private int _gatheredStart;
    private int _gatheredEnd;
    private bool _isFirst = true;
    private bool _carries;

    /// <summary>The thread whose writes are expected; 0: none are.</summary>
    private int _writer;
    private long _start;
    private TimeSpan _timeout = Timeout.InfiniteTimeSpan;

    /// <summary>Why the handshake cannot go on, as far as the bytes tell.</summary>
    internal HelloRefusal Refusal { get; private set; }

    /// <summary>The alert that was the other side's first word; 0: it was none.</summary>
    internal byte AlertHeard { get; private set; }

    /// <summary>The alert that this side has said in plaintext, before there were keys; 0: none.</summary>
    internal byte AlertSaid { get; private set; }

    /// <summary>The other side has ended the connection.</summary>
    internal bool IsEnded { get; private set; }

    /// <summary>Bytes wait to be handed to the socket.</summary>
    internal bool IsPending => _gatheredStart != _gatheredEnd;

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

    /// <summary>Reads fail when the time is over, counted from now.</summary>
    internal void LimitBy(TimeSpan timeout)
    {
        _start = Stopwatch.GetTimestamp();
        _timeout = timeout;
    }

    /// <summary>Reads wait as long as it takes.</summary>
    internal void LiftLimit() => _timeout = Timeout.InfiniteTimeSpan;

    /// <summary>The handshake is done: writes are gathered, and only by who says so.</summary>
    internal void BeginCarrying() => _carries = true;

    /// <summary>The calling thread writes until <see cref="EndWriting"/>.</summary>
    internal void BeginWriting() => Volatile.Write(ref _writer, Environment.CurrentManagedThreadId);

    /// <summary>The counterpart of <see cref="BeginWriting"/>.</summary>
    internal void EndWriting() => Volatile.Write(ref _writer, 0);

    /// <summary>Hands over what was gathered.</summary>
    /// <param name="wait">False: as far as the socket takes it at once.</param>
    /// <returns>1: all; 0: the socket is full; -1: the connection has ended.</returns>
    internal int Push(bool wait)
    {
        while (IsPending)
        {
            ReadOnlySpan<byte> rest = _gathered.AsSpan(_gatheredStart, _gatheredEnd - _gatheredStart);
            int count = wait ? port.SendRawBlocking(rest) : port.SendRawNow(rest);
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
        address = Marshal.UnsafeAddrOfPinnedArrayElement(_gathered, _gatheredStart);
        length = _gatheredEnd - _gatheredStart;
        return length > 0;
    }

    /// <summary>The socket has taken the first bytes.</summary>
    internal void Consume(int bytes)
    {
        _gatheredStart += bytes;
        if (!IsPending)
        {
            (_gatheredStart, _gatheredEnd) = (0, 0);
        }
    }

    /// <inheritdoc/>
    /// <exception cref="TlsRefusedException">The time is over, or this is no TLS.</exception>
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
            JudgeFirst(buffer[..count]);
        }

        return count;
    }

    /// <inheritdoc/>
    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    /// <inheritdoc/>
    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        Reader?.ReadEncryptedAsync(buffer) ?? new(Read(buffer.Span));

    /// <inheritdoc/>
    /// <exception cref="IOException">The connection has ended, or nobody was to write now.</exception>
    public override void Write(ReadOnlySpan<byte> buffer)
    {
        if (!_carries)
        {
            Send(buffer);
            return;
        }

        // An answer to a request for other keys would be written by the receive thread, between the shard's records.
        // Replicas do not ask for it: a link whose keys are used up is made anew.
        bool isExpected = Volatile.Read(ref _writer) == Environment.CurrentManagedThreadId
            && buffer.Length <= _gathered.Length - _gatheredEnd;
        if (!isExpected)
        {
            throw new IOException("the peer requested a TLS key update, which replicas do not support");
        }

        buffer.CopyTo(_gathered.AsSpan(_gatheredEnd));
        _gatheredEnd += buffer.Length;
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
        TimeSpan rest = _timeout - Stopwatch.GetElapsedTime(_start);
        return rest > TimeSpan.Zero && port.WaitRawReadable(rest);
    }

    /// <summary>A handshake's few kilobytes fit into a new socket; who keeps it full is sent away in time.</summary>
    private void Send(ReadOnlySpan<byte> bytes)
    {
        AlertSaid = byte.Max(AlertSaid, AlertOf(bytes));
        while (!bytes.IsEmpty)
        {
            TimeSpan rest = _timeout - Stopwatch.GetElapsedTime(_start);
            int count = rest > TimeSpan.Zero ? port.SendRawBy(bytes, rest) : 0;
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

    /// <summary>TLS begins with a handshake's record, or with an alert when the other side gives up at once.</summary>
    private void JudgeFirst(ReadOnlySpan<byte> bytes)
    {
        AlertHeard = AlertOf(bytes);
        if (bytes[0] is not (AlertType or HandshakeType))
        {
            Refusal = HelloRefusal.Plaintext;
            throw new TlsRefusedException(
                Refusal, "it does not speak TLS; configure TransportSecurity on every replica of the cluster");
        }
    }
}
