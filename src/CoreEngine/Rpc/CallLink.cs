using System;
using System.Collections.Concurrent;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Rpc;

/// <summary>The calls and replies on one connection to a peer. A reconnection gets a new instance.</summary>
/// <remarks>
/// Frames share the bulk lane with log entries. They wait here while a window of bytes is unacknowledged, so they can
/// neither fill the lane's buffer nor delay an entry by more than that window and one frame.
/// Shard's thread only, except <see cref="CallAsync"/> and <see cref="Reply"/>.
/// </remarks>
/// <param name="wake">Makes the shard call <see cref="Flush"/>.</param>
internal sealed class CallLink(ShardContext shard, uint peer, Action wake)
{
    internal const int WindowBytes = 512 * 1024;

    private const int CreditEveryBytes = WindowBytes / 4;

    /// <summary>Charged per frame, so that the byte limits bound the number of frames too.</summary>
    private const int OverheadBytes = 256;

    // Limits on the shared queue. Requests leave space for replies, and replies for errors.
    private const int RequestBytesMax = 16 * 1024 * 1024;
    private const int ReplyBytesMax = 2 * RequestBytesMax;
    private const int ErrorBytesMax = ReplyBytesMax + (1024 * 1024);

    private readonly ConcurrentQueue<Frame> _queue = new();
    private readonly ConcurrentDictionary<ulong, PendingCall> _pending = new();
    private readonly Quota _queuedBytes = new();
    private readonly Quota _calls = new();
    private int _isClosed;

    // Positions in the two streams of frames, in bytes.
    private ulong _sent;
    private ulong _acknowledged;
    private ulong _received;
    private ulong _credited;

    private bool IsClosed => Volatile.Read(ref _isClosed) != 0;

    internal async Task<CallResult> CallAsync(ulong id, byte[] body, int timeoutMs, CancellationToken cancellationToken)
    {
        if (!_calls.TryTake(1, CallHandlers.CallsMax))
        {
            return CallResult.Failure(
                CallStatus.Overloaded, $"{CallHandlers.CallsMax} calls to replica {peer} are already in flight");
        }

        try
        {
            var call = new PendingCall();
            _pending[id] = call;

            // Close sets its flag before it reads the table, so one of the two sees the other.
            Interlocked.MemoryBarrier();
            if (IsClosed)
            {
                Abort(call);
            }
            else if (!TryQueue(id, body, call, RequestBytesMax))
            {
                call.Abort(CallStatus.Overloaded, $"the send queue for replica {peer} filled up");
            }

            return await call.WaitAsync(timeoutMs, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _ = _pending.TryRemove(id, out _);
            _calls.Release(1);
        }
    }

    /// <summary>Queues a reply. If not even an error fits in the queue, the caller times out.</summary>
    internal void Reply(ulong id, CallResult result)
    {
        if (result.Status == CallStatus.Replied
            && TryQueue(id, CallBody.Reply((byte)result.Status, result.Reply.Span), null, ReplyBytesMax))
        {
            return;
        }

        CallStatus status = result.Status == CallStatus.Replied ? CallStatus.Unknown : result.Status;
        byte[] error = Encoding.UTF8.GetBytes(result.Error ?? "the reply was dropped because the send queue is full");
        _ = TryQueue(id, CallBody.Reply((byte)status, error), null, ErrorBytesMax);
    }

    /// <summary>Accounts for a frame, and completes the call if it is a reply.</summary>
    internal void Receive(in FrameHeader header, in CallBody body)
    {
        if (body.Kind == CallKind.Credit)
        {
            _acknowledged = ulong.Clamp(header.Sequence, _acknowledged, _sent);
            return;
        }

        _received = header.Sequence;
        if (body.Kind == CallKind.Reply && _pending.TryGetValue(header.Correlation, out PendingCall? call))
        {
            // A status from a newer build may mean that the handler ran.
            CallStatus status = Enum.IsDefined((CallStatus)body.Status) ? (CallStatus)body.Status : CallStatus.Unknown;
            call.Complete(status == CallStatus.Replied
                ? new CallResult { Status = status, Reply = body.Payload.ToArray() }
                : CallResult.Failure(status, Encoding.UTF8.GetString(body.Payload)));
        }
    }

    /// <summary>Sends credit, and the queued frames that the window allows.</summary>
    /// <returns>False if the transport had no room, and the flush must be repeated.</returns>
    internal bool Flush()
    {
        if (unchecked(_received - _credited) >= CreditEveryBytes)
        {
            if (!TrySend(Lane.Control, _received, 0, CallBody.Credit))
            {
                return false;
            }

            _credited = _received;
        }

        while (_sent - _acknowledged < WindowBytes && _queue.TryPeek(out Frame next))
        {
            int cost = next.Body.Length + OverheadBytes;
            if (next.Call?.TryMarkSent() != false)
            {
                if (!TrySend(Lane.Bulk, _sent + (ulong)cost, next.Id, next.Body))
                {
                    return false;
                }

                _sent += (ulong)cost;
            }

            _ = _queue.TryDequeue(out _);
            _queuedBytes.Release(cost);
        }

        return true;
    }

    internal void Close()
    {
        _ = Interlocked.Exchange(ref _isClosed, 1);
        foreach ((_, PendingCall call) in _pending)
        {
            Abort(call);
        }

        _queue.Clear();
    }

    private void Abort(PendingCall call) =>
        call.Abort(CallStatus.Unreachable, $"the connection to replica {peer} closed");

    private bool TryQueue(ulong id, byte[] body, PendingCall? call, int limit)
    {
        if (!_queuedBytes.TryTake(body.Length + OverheadBytes, limit))
        {
            return false;
        }

        _queue.Enqueue(new Frame(id, body, call));
        wake();
        return true;
    }

    private bool TrySend(Lane lane, ulong position, ulong id, ReadOnlySpan<byte> body)
    {
        // Builds without calls pass the frame to group 0, if it is open, which rejects term 0 before anything else.
        var header = new FrameHeader((byte)MessageType.Call, 0, 0, shard.Replica, peer, 0, position, id);
        bool isSent = shard.Transport.TrySend(peer, lane, header, body, default);
        shard.FlushNeeded |= isSent;
        return isSent;
    }

    /// <param name="Call">Null for a reply.</param>
    private readonly record struct Frame(ulong Id, byte[] Body, PendingCall? Call);
}
