using System;
using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.IO.Transport;

/// <summary>
/// One connection's input: a receive thread fills a bounded pipe, and the shard parses frames from it.
/// </summary>
/// <remarks>
/// The receive thread blocks while the pipe is full, and TCP flow control then stops the peer. An idle turn costs the
/// shard one read of <see cref="Waiting"/>. That and <see cref="TryRead"/> belong to the shard's thread.
/// </remarks>
internal sealed class Inbound
{
    private const int ReceiveBytesMin = 4096;

    private readonly TransportState _state;
    private readonly Pipe _pipe;
    private readonly FrameRules _rules;
    private readonly Signal _resumed = new();
    private readonly Action _resume;

    /// <summary>The unparsed part of the pipe's last read result. Valid while <see cref="_held"/>.</summary>
    private ReadOnlySequence<byte> _window;
    private byte[] _scratch = [];
    private bool _held;

    /// <summary>Set after a bad frame; all later input is ignored.</summary>
    private bool _poisoned;

    /// <summary>1 if bytes were flushed to the pipe since the shard last cleared this flag.</summary>
    private int _arrived;
    private volatile bool _closed;

    internal Inbound(TransportState state, Pipe pipe)
    {
        _state = state;
        _rules = FrameRules.ForMessages(state.ClusterHash);
        _resume = _resumed.Set;
        _pipe = pipe;
    }

    /// <summary>Bytes received on all ports, for the <see cref="MovePoint"/>. The receive thread writes it.</summary>
    internal ulong Received { get; private set; }

    /// <summary>Whether <see cref="TryRead"/> may make progress.</summary>
    internal bool Waiting => (_held || Volatile.Read(ref _arrived) != 0) && !_poisoned;

    /// <summary>The receive thread's loop: copies from the socket to the pipe until either side closes.</summary>
    internal void RunReceiver(SocketPort port)
    {
        PipeWriter writer = _pipe.Writer;
        while (!_closed)
        {
            Memory<byte> target = writer.GetMemory(ReceiveBytesMin);
            int count = port.Receive(target);
            if (count == 0)
            {
                return;
            }

            Received += (ulong)count;
            writer.Advance(count);
            ValueTask<FlushResult> flushing = writer.FlushAsync();

            // Publish the bytes, set the flag, then wake, so that a shard that clears the flag sees the bytes.
            Interlocked.Exchange(ref _arrived, 1);
            _state.Options.Wake();
            if (WaitFor(flushing).IsCanceled)
            {
                return;
            }
        }
    }

    /// <summary>Lets <see cref="RunReceiver"/> return. From any thread, after the port was shut down.</summary>
    internal void Close()
    {
        _closed = true;
        _pipe.Writer.CancelPendingFlush();
    }

    /// <summary>Ignores all further input, after a bad frame. Shard's thread only.</summary>
    internal void Poison() => _poisoned = true;

    /// <summary>Takes the next frame.</summary>
    /// <param name="body">Valid until the next call.</param>
    internal FrameStatus TryRead(out FrameHeader header, out ReadOnlySpan<byte> body, out FrameFault fault)
    {
        while (true)
        {
            if (_held)
            {
                FrameReader frames = new(_window, _rules, ref _scratch);
                FrameStatus status = frames.TryRead(out header, out body, out fault);
                if (status != FrameStatus.NeedMore)
                {
                    _window = frames.Rest;
                    return status;
                }

                // At most a partial frame remains. Mark it as examined, so that the next read needs more bytes.
                _pipe.Reader.AdvanceTo(_window.Start, _window.End);
                _held = false;
                _window = default;
            }

            header = default;
            body = default;
            fault = FrameFault.None;
            if (Volatile.Read(ref _arrived) == 0)
            {
                return FrameStatus.NeedMore;
            }

            Interlocked.Exchange(ref _arrived, 0);
            if (!_pipe.Reader.TryRead(out ReadResult result))
            {
                return FrameStatus.NeedMore;
            }

            _window = result.Buffer;
            _held = true;
        }
    }

    private FlushResult WaitFor(ValueTask<FlushResult> flushing)
    {
        ValueTaskAwaiter<FlushResult> awaiter = flushing.GetAwaiter();
        if (!awaiter.IsCompleted)
        {
            Interlocked.Increment(ref _state.Counters.ReceivesPaused);
            awaiter.UnsafeOnCompleted(_resume);
            _resumed.Wait();
        }

        return awaiter.GetResult();
    }
}
