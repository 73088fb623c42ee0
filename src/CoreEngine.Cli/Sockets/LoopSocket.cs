using System;
using System.IO;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using System.Threading.Tasks.Sources;
using CoreEngine.Model;

namespace CoreEngine.Cli.Sockets;

/// <summary>A non-blocking socket as a stream, whose operations a <see cref="SocketLoop"/> completes.</summary>
/// <remarks>One read and one write may be in flight, from any thread; closing ends them, and tokens do not. All else is
/// for the loop's thread. In a round, the socket receives at most once and sends a bounded amount.</remarks>
internal sealed class LoopSocket : Stream
{
    private const int RoundBytesMax = 256 * 1024;

    private readonly Operation _read = new();
    private readonly Operation _write = new();
    private Memory<byte> _target;
    private ReadOnlyMemory<byte> _unsent;

    /// <summary>What the poller reports. Reading stays set between reads until it is reported in vain, so a client that
    /// waits for each reply costs no changes.</summary>
    private Readiness _watched;

    /// <summary>The poller has reported input since the last receive.</summary>
    private bool _isReadable;

    /// <summary>The bytes sent in <see cref="_round"/>.</summary>
    private int _sentBytes;
    private long _round;
    private long _totalSentBytes;

    /// <param name="socket">A connected socket, which this object now owns.</param>
    internal LoopSocket(Socket socket, SocketLoop loop)
    {
        (Socket, Loop) = (socket, loop);
        socket.Blocking = false;
    }

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => Seek(value, SeekOrigin.Begin); }

    internal Socket Socket { get; }

    internal SocketLoop Loop { get; }

    internal bool IsClosed { get; private set; }

    internal long ReceivedBytes { get; private set; }

    /// <summary>Asks the kernel. Null if it does not tell, or the socket is closed.</summary>
    internal TcpCounters? Counters => IsClosed ? null : TcpCounters.Of(Socket);

    /// <summary>The bytes received and delivered so far. The bytes sent are a poor measure: a full send buffer takes no
    /// more until the peer has read a large part of it.</summary>
    internal long MovedBytes => ReceivedBytes + (Counters?.AcknowledgedBytes ?? _totalSentBytes);

    private Readiness Wanted =>
        (_read.IsPending ? Readiness.Read : Readiness.None) | (_write.IsPending ? Readiness.Write : Readiness.None);

    /// <remarks>An empty buffer waits for input without taking any, as <c>SslStream</c> expects.</remarks>
    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (!Loop.IsCurrent)
        {
            return new(ReadOnLoopAsync(buffer));
        }

        ObjectDisposedException.ThrowIf(IsClosed, this);
        Invariant.Holds(!_read.IsPending);
        _target = buffer;
        if (TryReceive(out int length, out Exception? error))
        {
            return error is null ? new(length) : ValueTask.FromException<int>(error);
        }

        Watch(_watched | Readiness.Read);
        return new(_read, _read.Begin());
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (!Loop.IsCurrent)
        {
            return new(WriteOnLoopAsync(buffer));
        }

        ObjectDisposedException.ThrowIf(IsClosed, this);
        Invariant.Holds(!_write.IsPending);
        _unsent = buffer;
        if (TrySend(out Exception? error))
        {
            return error is null ? default : ValueTask.FromException(error);
        }

        Watch(_watched | Readiness.Write);
        return new(_write, _write.Begin());
    }

    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override void Flush()
    {
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    /// <summary>Any thread: closes the socket in the loop's next round.</summary>
    internal void Abort() => Loop.Post(static socket => ((LoopSocket)socket!).Dispose(), this);

    /// <summary>Continues the operations that the poller has reported as ready.</summary>
    internal void OnReady(Readiness ready)
    {
        if (IsClosed)
        {
            return;
        }

        Readiness unwanted = ready & ~Wanted;
        _isReadable |= (ready & Readiness.Read) != 0;
        Watch(_watched & ~unwanted);
        if (_read.IsPending && TryReceive(out int length, out Exception? error))
        {
            _read.End(length, error);
        }

        if ((ready & Readiness.Write) != 0 && _write.IsPending && TrySend(out error))
        {
            _write.End(0, error);
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (!IsClosed)
        {
            Invariant.Holds(Loop.IsCurrent);
            Watch(Readiness.None);
            IsClosed = true;
            Socket.Dispose();
            _read.Abort();
            _write.Abort();
        }

        base.Dispose(disposing);
    }

    private static IOException? ErrorOf(SocketError code) =>
        code is SocketError.Success or SocketError.WouldBlock ? null
        : new IOException($"The connection failed: {code}.", new SocketException((int)code));

    private async Task<int> ReadOnLoopAsync(Memory<byte> buffer)
    {
        await Loop.NextRound();
        return await ReadAsync(buffer);
    }

    private async Task WriteOnLoopAsync(ReadOnlyMemory<byte> buffer)
    {
        await Loop.NextRound();
        await WriteAsync(buffer);
    }

    /// <returns>False if the read must wait.</returns>
    private bool TryReceive(out int length, out Exception? error)
    {
        (length, error) = (0, null);
        if (!_isReadable || _target.IsEmpty)
        {
            return _isReadable;
        }

        _isReadable = false;
        length = Socket.Receive(_target.Span, SocketFlags.None, out SocketError code);
        ReceivedBytes += int.Max(0, length);
        error = ErrorOf(code);
        return code != SocketError.WouldBlock;
    }

    /// <returns>False if the write must wait.</returns>
    private bool TrySend(out Exception? error)
    {
        (_sentBytes, _round) = (_round == Loop.Round ? _sentBytes : 0, Loop.Round);
        SocketError code = SocketError.Success;
        while (!_unsent.IsEmpty && code == SocketError.Success && _sentBytes < RoundBytesMax)
        {
            ReadOnlySpan<byte> part = _unsent.Span[..int.Min(_unsent.Length, RoundBytesMax)];
            int length = int.Max(0, Socket.Send(part, SocketFlags.None, out code));
            _unsent = _unsent[length..];
            _sentBytes += length;
            _totalSentBytes += length;
        }

        error = ErrorOf(code);
        return _unsent.IsEmpty || error is not null;
    }

    private void Watch(Readiness wanted)
    {
        if (wanted != _watched)
        {
            Loop.Poller.Watch(this, _watched, wanted);
            _watched = wanted;
        }
    }

    /// <summary>The reusable task of a read or write that has to wait.</summary>
    private sealed class Operation : IValueTaskSource<int>, IValueTaskSource
    {
        private ManualResetValueTaskSourceCore<int> _core;

        internal bool IsPending { get; private set; }

        public int GetResult(short token) => _core.GetResult(token);

        void IValueTaskSource.GetResult(short token) => _core.GetResult(token);

        public ValueTaskSourceStatus GetStatus(short token) => _core.GetStatus(token);

        public void OnCompleted(
            Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
            _core.OnCompleted(continuation, state, token, flags);

        internal short Begin()
        {
            _core.Reset();
            IsPending = true;
            return _core.Version;
        }

        internal void End(int result, Exception? error)
        {
            IsPending = false;
            if (error is null)
            {
                _core.SetResult(result);
            }
            else
            {
                _core.SetException(error);
            }
        }

        internal void Abort()
        {
            if (IsPending)
            {
                End(0, ErrorOf(SocketError.OperationAborted));
            }
        }
    }
}
