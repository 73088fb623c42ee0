using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO;

namespace CoreEngine.Hosting.SignalR;

/// <summary>The messages that wait for one peer, in batches of which one is in flight. Thread-safe.</summary>
/// <remarks>A sender waits for its batch, unless the peer is silent: it has let a call wait for too long, and has not
/// replied since.</remarks>
/// <param name="peer">The replica.</param>
/// <param name="bootId">Tells this process's sequences from an earlier one's.</param>
/// <param name="send">Copies and delivers a batch. The reply has a byte for each envelope, which is 1 if it found its
/// target. It is empty for a batch that the peer has had before.</param>
/// <param name="monitor">Counts and logs the drops.</param>
internal sealed class PeerOutbox(
    uint peer, uint bootId, Func<ReadOnlyMemory<byte>, Task<CallResult>> send, ServiceMonitor monitor)
{
    /// <summary>The sender's boot ID and the batch's sequence.</summary>
    internal const int HeaderBytes = 12;
    internal const int QueueBytesMax = 2 * HubEnvelope.BytesMax;
    internal const int WaitMsMin = 1000;

    /// <summary>Nothing paces the senders of a silent peer. They must leave space for those after its return.</summary>
    private const int SilentBytesMax = QueueBytesMax / 2;
    private const int WaitMsMax = 5000;
    private const int OverheadBytes = 64;

    /// <summary>A broken connection is dialled again within this time.</summary>
    private const int RedialMs = 250;
    private const int RetryMs = 20;

    /// <summary>Keeps a batch's copies off the large object heap, unless a backlog calls for fewer round trips.
    /// </summary>
    private const int SmallBatchBytes = 80 * 1024;

    private readonly Queue<Batch> _queue = new();
    private readonly Lock _gate = new();

    /// <summary>The last batch, while it takes more envelopes.</summary>
    private Batch? _open;
    private int _bytes;
    private bool _isSending;
    private bool _isSilent;

    /// <summary>A loss that has yet to be reported, and how many batches must leave before that.</summary>
    private (long AtMs, int Batches)? _loss;

    // Only the task that sends uses these.
    private readonly ArrayBufferWriter<byte> _request = new();
    private long _sequence;
    private long _waitMs = WaitMsMin;

    /// <summary>When the repeats of the present outage end. Null while calls arrive.</summary>
    private long? _retriesEndMs;

    internal uint Peer => peer;

    /// <summary>After a loss, gets the time up to which the peer's clients may have missed a message.</summary>
    /// <remarks>It waits for the batches that were queued then. A client that reconnects before those arrive would get
    /// old messages after its reload, and then the gap.</remarks>
    internal Action<long>? OnLoss { get; init; }

    internal bool IsSending => Volatile.Read(ref _isSending);

    /// <summary>Sends no message. Completes like one, after all that were added before.</summary>
    /// <param name="dialMs">How long to wait for a missing connection.</param>
    internal Task FlushAsync(int dialMs = 0)
    {
        lock (_gate)
        {
            Batch batch = BatchFor(0);
            batch.DialEndMs = long.Max(batch.DialEndMs, Ambient.TickCount + dialMs);
            return Start(batch);
        }
    }

    /// <returns>Whether the peer has the message's target; null if it did not say.</returns>
    internal Task<bool?> AskAsync(byte[][] parts)
    {
        var found = new TaskCompletionSource<bool?>(TaskCreationOptions.RunContinuationsAsynchronously);
        _ = SendAsync(parts, found);
        return found.Task;
    }

    /// <summary>Queues a message before it returns.</summary>
    /// <returns>Completes once the peer has accepted it, is unreachable or is silent.</returns>
    /// <exception cref="IOException">The peer answers, and its queue is full all the same.</exception>
    internal Task SendAsync(byte[][] parts, TaskCompletionSource<bool?>? found = null)
    {
        int bytes = 0;
        foreach (byte[] part in parts)
        {
            bytes += part.Length + OverheadBytes;
        }

        bool isAwaited;
        int limit;
        lock (_gate)
        {
            limit = _isSilent ? SilentBytesMax : QueueBytesMax;
            if (_bytes + bytes <= limit)
            {
                return Start(Append(parts, found));
            }

            isAwaited = !_isSilent && found is null;
            _loss = found is null ? (Ambient.TickCount, _queue.Count) : _loss;
        }

        found?.SetResult(null);
        string problem = $"drops messages for replica {peer}, because {limit >> 20} MiB wait for it";
        monitor.Count("dropped");
        monitor.Warn(problem);
        return !isAwaited ? Task.CompletedTask : Task.FromException(new IOException(
            $"The backplane {problem}. Other instances may have this one. Await each send before the next."));
    }

    private Batch Append(byte[][] parts, TaskCompletionSource<bool?>? found)
    {
        Batch batch = BatchFor(parts[0].Length);
        foreach (byte[] part in parts)
        {
            batch = BatchFor(part.Length);
            batch.Envelopes.Add(part);
            batch.Bytes += part.Length;
            batch.SentAtMs = found is null ? Ambient.TickCount : batch.SentAtMs;
            _bytes += part.Length + OverheadBytes;
        }

        batch.Messages++;
        if (found is not null)
        {
            (batch.Questions ??= []).Add((batch.Envelopes.Count - 1, found));
        }

        return batch;
    }

    private Batch BatchFor(int bytes)
    {
        int limit = _bytes > EnvelopeParts.PartBytes ? EnvelopeParts.PartBytes : SmallBatchBytes;
        if (_open is null || (_open.Bytes > 0 && _open.Bytes + bytes > limit))
        {
            _open = new Batch();
            _queue.Enqueue(_open);
        }

        return _open;
    }

    private Task Start(Batch batch)
    {
        if (!_isSending)
        {
            _isSending = true;
            _ = Task.Run(SendAllAsync);
        }

        return _isSilent ? Task.CompletedTask : batch.Task;
    }

    private async Task SendAllAsync()
    {
        while (Next() is { } batch)
        {
            CallResult result = await DeliverAsync(batch).ConfigureAwait(false);
            Report(batch, result);
            lock (_gate)
            {
                TrackLoss(batch, isDelivered: result.Status == CallStatus.Replied);
                _bytes -= _queue.Dequeue().Bytes + (batch.Envelopes.Count * OverheadBytes);
            }

            _ = batch.TrySetResult();
        }
    }

    private void TrackLoss(Batch batch, bool isDelivered)
    {
        if (!isDelivered && batch.SentAtMs is { } sentAtMs)
        {
            _loss = (long.Max(sentAtMs, _loss?.AtMs ?? sentAtMs), _queue.Count);
        }

        if (_loss is (long atMs, int batches))
        {
            atMs = isDelivered && batch.SentAtMs is not null ? Ambient.TickCount : atMs;
            _loss = batches > 1 ? (atMs, batches - 1) : null;
            (_loss is null ? OnLoss : null)?.Invoke(atMs);
        }
    }

    private Batch? Next()
    {
        lock (_gate)
        {
            // Empty batches find out when a silent peer is back, so that the next sender waits for it again.
            if (_isSilent && _queue.Count == 0)
            {
                _queue.Enqueue(new Batch());
            }

            _isSending = _queue.TryPeek(out Batch? next);
            _open = _open == next ? null : _open;
            return next;
        }
    }

    /// <summary>A repeat has the same sequence, so the peer takes the batch at most once.</summary>
    private async Task<CallResult> DeliverAsync(Batch batch)
    {
        _request.ResetWrittenCount();
        Span<byte> header = _request.GetSpan(HeaderBytes + batch.Bytes);
        BinaryPrimitives.WriteUInt32LittleEndian(header, bootId);
        BinaryPrimitives.WriteInt64LittleEndian(header[sizeof(uint)..], ++_sequence);
        _request.Advance(HeaderBytes);
        foreach (byte[] envelope in batch.Envelopes)
        {
            _request.Write(envelope);
        }

        while (true)
        {
            CallResult result = await CallAsync().ConfigureAwait(false);
            bool isLost = result.Status is CallStatus.Unreachable or CallStatus.Unknown or CallStatus.Overloaded;
            _retriesEndMs = isLost ? _retriesEndMs ?? (Ambient.TickCount + RedialMs) : null;
            if (_retriesEndMs is not { } endMs || Ambient.TickCount >= long.Max(endMs, batch.DialEndMs))
            {
                return result;
            }

            await Ambient.Delay(RetryMs).ConfigureAwait(false);
        }
    }

    /// <summary>A slow peer gets twice the time of its last reply, so that it paces senders and loses nothing.
    /// </summary>
    private async Task<CallResult> CallAsync()
    {
        long startMs = Ambient.TickCount;
        Task<CallResult> call = send(_request.WrittenMemory);
        await ((Task)call).WaitAsync(TimeSpan.FromMilliseconds(_waitMs), Ambient.Time)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        bool isLate = !call.IsCompleted;
        if (isLate)
        {
            ReleaseSenders();
        }

        CallResult result = await call.ConfigureAwait(false);
        bool hasReplied = result.Status == CallStatus.Replied;
        _waitMs = hasReplied ? long.Clamp(2 * (Ambient.TickCount - startMs), WaitMsMin, WaitMsMax) : WaitMsMin;
        lock (_gate)
        {
            _isSilent = isLate && !hasReplied;
        }

        return result;
    }

    private void ReleaseSenders()
    {
        lock (_gate)
        {
            (_isSilent, _open) = (true, null);
            foreach (Batch batch in _queue)
            {
                _ = batch.TrySetResult();
            }
        }
    }

    private void Report(Batch batch, CallResult result)
    {
        bool isDelivered = result.Status == CallStatus.Replied;
        bool hasAnswers = isDelivered && result.Reply.Length == batch.Envelopes.Count;
        foreach ((int index, TaskCompletionSource<bool?> found) in batch.Questions ?? [])
        {
            found.SetResult(hasAnswers ? result.Reply.Span[index] == 1 : null);
        }

        if (batch.Messages > 0)
        {
            monitor.Count(isDelivered ? "sent" : "dropped", batch.Messages);
        }

        if (!isDelivered && batch.Envelopes.Count > 0)
        {
            // Health names an unreachable replica already, and only for as long as it is.
            string cause = result.Status == CallStatus.NoHandler ? "it has no backplane yet" : $"{result.Error}";
            bool isUp = result.Status is not (CallStatus.Unreachable or CallStatus.NoHandler);
            WarnLater($"drops messages for replica {peer}: {cause}", affectsHealth: isUp);
        }
    }

    /// <summary>The application's logger may throw, or wait for a message of its own that needs this outbox.</summary>
    private void WarnLater(string text, bool affectsHealth = true) =>
        _ = Task.Run(() => monitor.Warn(text, affectsHealth: affectsHealth));

    /// <summary>Its task is what its senders wait for.</summary>
    private sealed class Batch() : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        internal readonly List<byte[]> Envelopes = [];
        internal int Bytes;

        /// <summary>Those whose last envelope is here.</summary>
        internal int Messages;
        internal long DialEndMs;

        /// <summary>Of the last message whose loss its sender would not notice.</summary>
        internal long? SentAtMs;
        internal List<(int Index, TaskCompletionSource<bool?> Found)>? Questions;
    }
}
