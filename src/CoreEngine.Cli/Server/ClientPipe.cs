using System;
using System.Buffers;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Sockets;

namespace CoreEngine.Cli.Server;

/// <summary>One connection's input and output. Reads ahead while replies cannot be sent, because many clients send a
/// whole pipeline before they read.</summary>
/// <remarks>Loop's thread only.</remarks>
internal sealed class ClientPipe(LoopSocket socket, ClientLogin login, ServerState server, Wakeup wakeup)
{
    /// <summary>A closing connection discards input until it pauses this long, but no longer than the total.</summary>
    internal const int LingerPauseMs = 100;
    internal const int LingerTotalMs = 2000;

    /// <summary>Replies leave in sends of this size, which is that of the largest TLS record.</summary>
    private const int SendBytes = 16 * 1024;

    private const ConfigureAwaitOptions IgnoreTimeout =
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;

    /// <summary>A client that is reading unblocks the send within this time, and so costs no memory.</summary>
    private static readonly TimeSpan ReadAheadDelay = TimeSpan.FromMilliseconds(100);

    private readonly MemoryBudget _memory = server.Memory;
    private readonly TaskWatch _readWatch = new(wakeup);
    private readonly TaskWatch _flushWatch = new(wakeup);

    /// <summary>The input, from <see cref="_start"/> in the first chunk to <see cref="_end"/> in the last.</summary>
    private readonly Queue<byte[]> _chunks = [];
    private byte[] _last = [];
    private int _start;
    private int _end;

    /// <summary>The input that is not consumed yet. It starts with the bytes that the session is parsing.</summary>
    private long _heldBytes;
    private int _parsingBytes;

    /// <summary>The held bytes as last reported to the limit that all connections share.</summary>
    private long _countedBytes;

    /// <summary>Fills the rest of the last chunk. Valid while <see cref="_isReading"/> is set.</summary>
    private ValueTask<int> _read;
    private bool _isReading;
    private bool _isCompleted;
    private volatile bool _isCanceled;

    /// <summary>The loop's round in which the session last got input.</summary>
    private long _round = -1;

    internal PipeWriter Output { get; } =
        PipeWriter.Create(login.Stream, new StreamPipeWriterOptions(minimumBufferSize: SendBytes, leaveOpen: true));

    /// <summary>Input was discarded at the limit, so the bytes from <see cref="TryRead"/> are invalid.</summary>
    internal bool IsOverrun { get; private set; }

    /// <summary>The client has closed its side, and the session has been given all of its input.</summary>
    internal bool IsAtEnd => _isCompleted && _heldBytes == _parsingBytes;

    internal bool HasInput =>
        _heldBytes > _parsingBytes || (_isReading && _read.IsCompleted) || socket.Socket.Available > 0;

    /// <summary>Whether the connection can do nothing until its client sends or reads.</summary>
    internal bool IsWaitingForClient { get; private set; }

    internal long MovedBytes => socket.MovedBytes;

    internal void CloseStalled()
    {
        server.Log("stalled", "closing a client that stalled in a large command or reply while others need the memory");
        socket.Abort();
    }

    /// <summary>Any thread: ends the current or next wait for input.</summary>
    internal void CancelRead()
    {
        _isCanceled = true;
        wakeup.Set();
    }

    /// <summary>Returns the next bytes, which are valid until the next call: at most one chunk in a round.</summary>
    /// <returns>False if the caller must await the wake-up and try again.</returns>
    internal bool TryRead(out ReadOnlyMemory<byte> input)
    {
        input = default;
        bool isReady = Poll();
        IsWaitingForClient = !isReady;
        if (!isReady)
        {
            return false;
        }

        if (_round == socket.Loop.Round)
        {
            wakeup.Set();
            return false;
        }

        (_round, _isCanceled) = (socket.Loop.Round, false);
        if (_heldBytes > 0)
        {
            _parsingBytes = FirstBytes();
            input = new(_chunks.Peek(), _start, _parsingBytes);
        }

        return true;
    }

    /// <summary>Invalidates the last bytes from <see cref="TryRead"/>, and asks for more.</summary>
    /// <returns>True if there is input or the wait for it has ended. Otherwise the wake-up is set then.</returns>
    internal bool Poll()
    {
        Consume(_parsingBytes);
        Receive(mayStart: _heldBytes == 0);
        return _heldBytes > 0 || _isCompleted || _isCanceled;
    }

    internal ValueTask FlushAsync()
    {
        if (Output.UnflushedBytes == 0)
        {
            return default;
        }

        ValueTask<FlushResult> flush = Output.FlushAsync();
        if (!flush.IsCompleted)
        {
            return new(ReadAheadAsync(flush.AsTask()));
        }

        _ = flush.GetAwaiter().GetResult();
        return default;
    }

    /// <summary>Closing a socket with unread input resets it, which discards the replies not yet delivered.</summary>
    internal async Task CloseAsync()
    {
        await login.CloseTlsAsync();
        socket.Socket.Shutdown(SocketShutdown.Send);
        using var timer = new Timer(_ => wakeup.Set(), null, LingerPauseMs, LingerPauseMs / 2);
        long startMs = Environment.TickCount64;
        long inputMs = startMs;
        while (true)
        {
            Receive(mayStart: true);
            long nowMs = Environment.TickCount64;

            // A read gets its input only in the next round, and a round can be longer than the pause.
            inputMs = HasInput ? nowMs : inputMs;
            if (_isCompleted || nowMs - inputMs >= LingerPauseMs || nowMs - startMs >= LingerTotalMs)
            {
                break;
            }

            Discard();
            await NextRead();
        }

        await Output.CompleteAsync();
    }

    /// <summary>Returns this connection's buffers, and its share of the limit.</summary>
    internal void Release()
    {
        Discard();
        if (!_isReading && _chunks.TryDequeue(out byte[]? chunk))
        {
            ArrayPool<byte>.Shared.Return(chunk);
        }
    }

    private async Task ReadAheadAsync(Task<FlushResult> flush)
    {
        IsWaitingForClient = true;
        await WaitAsync(flush, ReadAheadDelay);
        while (!flush.IsCompleted && !_isCompleted && login.Access != Access.None)
        {
            // A client that is blocked in sending can read the error only after it has sent everything.
            if (IsOverrun)
            {
                Discard();
            }

            _memory.HoldInput(_heldBytes, ref _countedBytes);
            if (!_isReading && !IsOverrun && !_memory.MayReadAhead(_heldBytes))
            {
                await WaitAsync(flush, ServerLimits.StallTimeout);
                IsOverrun = !flush.IsCompleted && !_memory.MayReadAhead(_heldBytes) && socket.Socket.Available > 0;
            }
            else if (!_flushWatch.HasEnded(new ValueTask<FlushResult>(flush)))
            {
                Receive(mayStart: true);
                await NextRead();
            }
        }

        await flush;
        IsWaitingForClient = false;
    }

    private static async Task WaitAsync(Task flush, TimeSpan timeout) =>
        await flush.WaitAsync(timeout).ConfigureAwait(IgnoreTimeout);

    /// <summary>Waits for the read in flight or another wake-up. Without a read, it waits for the next round.</summary>
    private Wakeup NextRead()
    {
        if (!_isReading)
        {
            wakeup.Set();
        }

        return wakeup;
    }

    /// <summary>Takes the result of the read in flight, if it has one.</summary>
    /// <param name="mayStart">Starts a read first if none is in flight.</param>
    [SuppressMessage("Reliability", "CA2012", Justification = "It is kept until its result is read once.")]
    private void Receive(bool mayStart)
    {
        if (mayStart && !_isReading && !_isCompleted)
        {
            if (_chunks.Count == 0 || _end == _last.Length)
            {
                (_last, _end) = (ArrayPool<byte>.Shared.Rent(ServerLimits.InputBytes), 0);
                _chunks.Enqueue(_last);
            }

            _read = login.Stream.ReadAsync(_last.AsMemory(_end));
            _isReading = true;
        }

        if (_isReading && _readWatch.HasEnded(_read))
        {
            _isReading = false;
            int length = _read.Result;
            (_end, _heldBytes, _isCompleted) = (_end + length, _heldBytes + length, length == 0);
        }
    }

    private int FirstBytes() => (int)long.Min(_heldBytes, _chunks.Peek().Length - _start);

    private void Discard()
    {
        do
        {
            Consume(_heldBytes > 0 ? FirstBytes() : 0);
        }
        while (_heldBytes > 0);
    }

    /// <summary>Frees bytes of the first chunk.</summary>
    private void Consume(int length)
    {
        (_start, _heldBytes, _parsingBytes) = (_start + length, _heldBytes - length, 0);
        if (_heldBytes == 0 && !_isReading && _chunks.Count == 1)
        {
            (_start, _end) = (0, 0);
        }
        else if (length > 0 && _start == _chunks.Peek().Length)
        {
            ArrayPool<byte>.Shared.Return(_chunks.Dequeue());
            _start = 0;
        }

        _memory.HoldInput(_heldBytes, ref _countedBytes);
    }
}
