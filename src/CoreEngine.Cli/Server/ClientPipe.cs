using System;
using System.Buffers;
using System.IO.Pipelines;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using PipeRead = System.IO.Pipelines.ReadResult;

namespace CoreEngine.Cli.Server;

/// <summary>One connection's input and output. Reads ahead while replies cannot be sent, because many clients send a
/// whole pipeline before they read.</summary>
/// <remarks>For one task at a time.</remarks>
internal sealed class ClientPipe(Socket socket, ClientLogin login, TransferPermit permit, MemoryBudget memory)
{
    /// <summary>A closing connection discards input until it pauses this long, but no longer than the total.</summary>
    private const int LingerPauseMs = 100;
    private const int LingerTotalMs = 2000;

    /// <summary>A client that is reading unblocks the send within this time, and so costs no memory.</summary>
    private static readonly TimeSpan ReadAheadDelay = TimeSpan.FromMilliseconds(100);

    private readonly PipeReader _input = PipeReader.Create(
        login.Stream, new StreamPipeReaderOptions(bufferSize: ServerLimits.InputBytes, leaveOpen: true));

    /// <summary>The input that is not consumed yet. It starts with the bytes that the session is parsing.</summary>
    private ReadOnlySequence<byte> _held;
    private long _parsingBytes;

    /// <summary>The bytes that the pipe kept when it was last advanced. They count against the shared limit.</summary>
    private long _keptBytes;

    /// <summary>A read that began while a send was blocked, and can outlast it.</summary>
    private Task<PipeRead>? _ahead;
    private bool _isCompleted;
    private bool _isCanceled;

    internal PipeWriter Output { get; } = PipeWriter.Create(login.Stream, new StreamPipeWriterOptions(leaveOpen: true));

    /// <summary>Input was discarded at the limit, so the last bytes from <see cref="ReadAsync"/> are invalid.</summary>
    internal bool IsOverrun { get; private set; }

    /// <summary>The client has closed its side, and the session has been given all of its input.</summary>
    internal bool IsAtEnd => _isCompleted && _held.Length == _parsingBytes;

    internal bool HasInput => _held.Length > _parsingBytes || _ahead?.IsCompleted == true || socket.Available > 0;

    /// <summary>Any thread: ends the current or next wait for input.</summary>
    internal void CancelRead() => _input.CancelPendingRead();

    /// <summary>Returns the next bytes, which are valid until the next call.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    internal async ValueTask<ReadOnlySequence<byte>> ReadAsync()
    {
        _held = _held.Slice(_parsingBytes);
        Advance();
        if (_held.IsEmpty && !_isCompleted && !_isCanceled)
        {
            Take(await permit.WatchAsync(_ahead is null ? _input.ReadAsync() : new(_ahead)));
        }

        (_parsingBytes, _isCanceled) = (long.Min(_held.Length, ServerLimits.InputBytes), false);
        return _held.Slice(0, _parsingBytes);
    }

    /// <summary>Ends when <see cref="ReadAsync"/> would not wait. Its last bytes become invalid.</summary>
    internal Task WaitForInputAsync()
    {
        (_held, _parsingBytes) = (_held.Slice(_parsingBytes), 0);
        Advance();
        return _held.IsEmpty && !_isCompleted && !_isCanceled
            ? _ahead ??= _input.ReadAsync().AsTask()
            : Task.CompletedTask;
    }

    internal ValueTask FlushAsync()
    {
        ValueTask<FlushResult> flush = permit.WatchAsync(Output.FlushAsync());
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
        socket.Shutdown(SocketShutdown.Send);
        using var total = new CancellationTokenSource(LingerTotalMs);
        using var pause = CancellationTokenSource.CreateLinkedTokenSource(total.Token);
        CancellationTokenRegistration registration = pause.Token.Register(CancelRead);
        while (!_isCompleted && (!pause.IsCancellationRequested || _ahead is not null))
        {
            pause.CancelAfter(LingerPauseMs);
            Discard();
            Take(await (_ahead is null ? _input.ReadAsync() : new(_ahead)));
        }

        await registration.DisposeAsync();
        await _input.CompleteAsync();
        await Output.CompleteAsync();
    }

    /// <summary>Returns this connection's share of the limit.</summary>
    internal void Release() => memory.HoldInput(0, ref _keptBytes);

    private async Task ReadAheadAsync(Task flush)
    {
        await flush.WaitAsync(ReadAheadDelay).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (!flush.IsCompleted && !_isCompleted && login.Access != Access.None)
        {
            // A client that is blocked in sending can read the error only after it has sent everything.
            if (IsOverrun)
            {
                Discard();
            }

            Advance();
            if (_ahead is null && !IsOverrun && memory.IsInputFull)
            {
                await flush.WaitAsync(ServerLimits.StallTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                IsOverrun = !flush.IsCompleted && memory.IsInputFull && socket.Available > 0;
            }
            else if (await Task.WhenAny(flush, _ahead ??= _input.ReadAsync().AsTask()) == _ahead)
            {
                Take(await _ahead);
            }
        }

        await flush;
    }

    private void Discard()
    {
        (_held, _parsingBytes) = (_held.Slice(_held.End), 0);
        Advance();
    }

    /// <summary>Frees the consumed input, unless a read is in flight.</summary>
    private void Advance()
    {
        if (_ahead is null)
        {
            memory.HoldInput(_held.Length, ref _keptBytes);
            _input.AdvanceTo(_held.Start, _held.End);
            _held = _keptBytes == 0 ? default : _held;
        }
    }

    private void Take(in PipeRead read)
    {
        // The result repeats what was consumed while the read was in flight.
        _held = read.Buffer.Slice(_keptBytes - _held.Length);
        (_ahead, _isCompleted) = (null, read.IsCompleted);
        _isCanceled |= read.IsCanceled;
    }
}
