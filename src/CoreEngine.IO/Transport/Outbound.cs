using System;
using System.Buffers;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>One connection's send queue: a bounded pipe that the shard drains while the socket has space.</summary>
/// <remarks>
/// The pipe's reader has one owner at a time, recorded in <see cref="_owner"/>. The shard takes ownership to flush
/// without blocking, and passes it to the send thread, which may block, if the socket fills. So most frames cross no
/// thread. When the connection ends, the send thread keeps ownership permanently. <see cref="TryWrite"/> and
/// <see cref="Flush"/> belong to the shard's thread.
/// </remarks>
internal sealed class Outbound(TransportState state, SocketPort port, int bytesMax, Pipe pipe)
{
    private const int Free = 0;
    private const int WithShard = 1;
    private const int WithSender = 2;
    private const int Retired = 3;

    /// <summary>A flush stops sending on the shard's thread after this much; the send thread takes the rest.</summary>
    private const int InlineBytesMax = 1024 * 1024;

    private readonly Pipe _pipe = pipe;
    private readonly TransportState _state = state;
    private readonly Signal _signal = new();
    private readonly int _bytesMax = bytesMax;

    /// <summary>Written by the shard, not yet flushed. Shard's thread only.</summary>
    private long _staged;

    /// <summary>Bytes flushed but not yet sent. Staged + unsent &lt;= bytesMax. Updated atomically.</summary>
    private long _unsent;

    private int _owner;
    private volatile bool _closed;

    /// <summary>The port being written. Only the owner changes it.</summary>
    private volatile SocketPort _port = port;

    /// <summary>The port that the owner must move to next, or null.</summary>
    private volatile SocketPort? _next;

    /// <summary>Bytes sent on all ports, for the <see cref="MovePoint"/>. Owner only.</summary>
    private ulong _sent;

    /// <summary>Unsent bytes, for tests and metrics. Any thread.</summary>
    internal long QueuedBytes => Volatile.Read(ref _staged) + Volatile.Read(ref _unsent);

    internal SocketPort Port => _port;

    /// <summary>Queues a frame; false if it does not fit or the connection has ended.</summary>
    internal bool TryWrite(in FrameWriter frame, in FrameHeader header, ulong clusterHash)
    {
        if (_closed || _staged + Volatile.Read(ref _unsent) + frame.FrameBytes > _bytesMax)
        {
            return false;
        }

        frame.WriteTo(_pipe.Writer, header, clusterHash);
        _staged += frame.FrameBytes;
        return true;
    }

    /// <summary>Sends queued bytes without blocking, and leaves the rest to the send thread.</summary>
    /// <returns>False when the connection has ended.</returns>
    internal bool Flush()
    {
        if (_staged == 0)
        {
            return true;
        }

        // Count the bytes before publishing them, so that the send thread never makes the count negative.
        Interlocked.Add(ref _unsent, _staged);
        _staged = 0;
        Invariant.Holds(Volatile.Read(ref _unsent) <= _bytesMax);
        ValueTask<FlushResult> flushed = _pipe.Writer.FlushAsync();
        Invariant.Holds(flushed.IsCompletedSuccessfully);

        if (Interlocked.CompareExchange(ref _owner, WithShard, Free) != Free)
        {
            // The send thread owns the pipe, and checks it again after releasing it.
            return !_closed;
        }

        int sent = Drain(wait: false);
        if (sent == 0)
        {
            Interlocked.Increment(ref _state.Counters.SendsDeferred);
            Interlocked.Exchange(ref _owner, WithSender);
            _signal.Set();
            return true;
        }

        Interlocked.Exchange(ref _owner, Free);
        if (_closed || _next is not null)
        {
            _signal.Set();
        }

        return sent > 0;
    }

    /// <summary>The send thread's loop. When it returns, no thread will send on the port again.</summary>
    internal void RunSender(Action broken)
    {
        while (true)
        {
            _signal.Wait();
            bool isOwner = Volatile.Read(ref _owner) == WithSender
                || (_next is not null && Interlocked.CompareExchange(ref _owner, WithSender, Free) == Free);
            if (isOwner && !SendAll())
            {
                broken();
            }

            if (_closed && TryRetire())
            {
                return;
            }
        }
    }

    /// <summary>Continues the byte stream on another port. Any thread; one move at a time.</summary>
    internal void MoveTo(SocketPort port)
    {
        Invariant.Holds(_next is null);
        _next = port;
        _signal.Set();
    }

    /// <summary>Lets <see cref="RunSender"/> return. From any thread, after the port was shut down.</summary>
    internal void Close()
    {
        _closed = true;
        _signal.Set();
    }

    /// <summary>Sends until the pipe is empty, then releases ownership.</summary>
    /// <returns>False if the connection broke; ownership is then kept.</returns>
    private bool SendAll()
    {
        do
        {
            if (Drain(wait: true) < 0)
            {
                return false;
            }

            Interlocked.Exchange(ref _owner, Free);
        }
        while ((Volatile.Read(ref _unsent) > 0 || _next is not null)
            && Interlocked.CompareExchange(ref _owner, WithSender, Free) == Free);
        return true;
    }

    /// <summary>Takes ownership permanently. Fails while the shard has it; the shard signals on leaving.</summary>
    private bool TryRetire()
    {
        if (Volatile.Read(ref _owner) == WithSender)
        {
            Volatile.Write(ref _owner, Retired);
            return true;
        }

        return Interlocked.CompareExchange(ref _owner, Retired, Free) == Free;
    }

    /// <summary>Moves the pipe's bytes into the socket.</summary>
    /// <param name="wait">False on the shard's thread: stop when the socket is full or enough was sent.</param>
    /// <returns>1: the pipe is empty; 0: there is more to send; -1: the connection has ended.</returns>
    private int Drain(bool wait)
    {
        PipeReader reader = _pipe.Reader;
        long moved = 0;
        while (wait || moved < InlineBytesMax)
        {
            // First send any ciphertext left over from an earlier send.
            int pushed = _port.Push(wait);
            if (pushed <= 0)
            {
                return pushed;
            }

            if (_next is { } next)
            {
                if (!TryMove(next))
                {
                    return -1;
                }

                continue;
            }

            if (!reader.TryRead(out ReadResult result))
            {
                return 1;
            }

            ReadOnlySequence<byte> buffer = result.Buffer;
            ReadOnlyMemory<byte> first = FirstSegment(buffer);
            int count = first.IsEmpty ? 0 : wait ? _port.SendBlocking(first) : _port.SendNow(first);
            int taken = int.Max(count, 0);
            bool empty = taken == buffer.Length;
            SequencePosition sent = buffer.GetPosition(taken);

            // Mark only the sent bytes as examined, so that the next read returns the rest at once.
            reader.AdvanceTo(sent, sent);
            Interlocked.Add(ref _unsent, -taken);
            _sent += (ulong)taken;
            moved += taken;
            if (count <= 0 || (empty && !_port.IsPending))
            {
                return empty ? 1 : count;
            }
        }

        return 0;
    }

    /// <summary>Half-closes the old port and sends the move point on the new one.</summary>
    private bool TryMove(SocketPort next)
    {
        SocketPort old = _port;
        old.EndSending();
        _port = next;
        _next = null;
        _state.Leave(old);
        return MovePoint.TrySend(next, _sent);
    }

    /// <summary>The sequence's first non-empty segment.</summary>
    private static ReadOnlyMemory<byte> FirstSegment(in ReadOnlySequence<byte> buffer)
    {
        foreach (ReadOnlyMemory<byte> segment in buffer)
        {
            if (!segment.IsEmpty)
            {
                return segment;
            }
        }

        return default;
    }
}
