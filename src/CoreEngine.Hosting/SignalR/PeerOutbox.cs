using System;
using System.Buffers;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO;

namespace CoreEngine.Hosting.SignalR;

/// <summary>The envelopes that wait for one peer. One batch is in flight, and none is repeated. Thread-safe.</summary>
/// <param name="peer">The replica.</param>
/// <param name="send">Delivers a batch. The reply has a byte for each envelope, which is 1 if it found its target.
/// </param>
/// <param name="monitor">Counts and logs the drops.</param>
internal sealed class PeerOutbox(uint peer, Func<ReadOnlyMemory<byte>, Task<CallResult>> send, ServiceMonitor monitor)
{
    private const int QueueBytesMax = 16 * 1024 * 1024;
    private const int OverheadBytes = 64;

    /// <summary>A peer that takes longer for a batch delays no sender.</summary>
    private const int PromptMs = 500;

    /// <summary>Keeps a batch's copies off the large object heap, unless a backlog calls for fewer round trips.
    /// </summary>
    private const int SmallBatchBytes = 64 * 1024;

    private readonly Queue<(byte[] Bytes, TaskCompletionSource<bool?>? Found)> _queue = new();
    private readonly List<TaskCompletionSource<bool?>?> _inFlight = [];
    private readonly ArrayBufferWriter<byte> _batch = new();
    private readonly Lock _gate = new();
    private int _bytes;
    private bool _isSending;
    private Task _call = Task.CompletedTask;
    private long _calledAtMs;
    private bool _wasSlow;

    internal uint Peer => peer;

    /// <summary>Completes when the queue is empty.</summary>
    internal Task Sending { get; private set; } = Task.CompletedTask;

    /// <returns>Whether the peer has the envelope's target; null if it did not say.</returns>
    internal Task<bool?> AskAsync(byte[] envelope)
    {
        var found = new TaskCompletionSource<bool?>(TaskCreationOptions.RunContinuationsAsynchronously);
        Add(envelope, found);
        return found.Task;
    }

    internal void Add(byte[] envelope, TaskCompletionSource<bool?>? found = null)
    {
        lock (_gate)
        {
            if (_bytes < QueueBytesMax)
            {
                _bytes += envelope.Length + OverheadBytes;
                _queue.Enqueue((envelope, found));
                if (!_isSending)
                {
                    _isSending = true;
                    _calledAtMs = Ambient.TickCount;
                    Sending = Task.Run(SendAllAsync);
                }

                return;
            }
        }

        found?.SetResult(null);
        monitor.Count("dropped");
        monitor.Warn($"drops messages for replica {peer}, because {QueueBytesMax >> 20} MiB wait for it");
    }

    /// <summary>Slows a burst down to the rate of a healthy peer, which would otherwise lose most of it.</summary>
    internal async Task PaceAsync()
    {
        while (Volatile.Read(ref _bytes) > QueueBytesMax / 2 && !_wasSlow
            && _calledAtMs + PromptMs - Ambient.TickCount is > 0 and var leftMs)
        {
            Task progress = _call.IsCompleted
                ? Ambient.Delay(1)
                : _call.WaitAsync(TimeSpan.FromMilliseconds(leftMs), Ambient.Time);
            await progress.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task SendAllAsync()
    {
        while (TryTakeBatch())
        {
            _calledAtMs = Ambient.TickCount;
            Task<CallResult> call = send(_batch.WrittenMemory);
            _call = call;
            CallResult result = await call.ConfigureAwait(false);
            _wasSlow = Ambient.TickCount - _calledAtMs > PromptMs;
            bool isDelivered = result.Reply.Length == _inFlight.Count;
            for (int i = 0; i < _inFlight.Count; i++)
            {
                _inFlight[i]?.SetResult(isDelivered ? result.Reply.Span[i] == 1 : null);
            }

            monitor.Count(isDelivered ? "sent" : "dropped", _inFlight.Count);
            if (!isDelivered)
            {
                // Health names an unreachable replica already, and only for as long as it is.
                string cause = result.Status == CallStatus.NoHandler ? "it has no backplane yet" : $"{result.Error}";
                bool isUp = result.Status is not (CallStatus.Unreachable or CallStatus.NoHandler);
                monitor.Warn($"drops messages for replica {peer}: {cause}", affectsHealth: isUp);
            }
        }
    }

    private bool TryTakeBatch()
    {
        lock (_gate)
        {
            _inFlight.Clear();
            _batch.ResetWrittenCount();
            int wanted = _bytes > 4 * SmallBatchBytes ? HubEnvelope.BytesMax : SmallBatchBytes;
            while (_batch.WrittenCount < wanted && _queue.TryPeek(out var next)
                && _batch.WrittenCount + next.Bytes.Length <= HubEnvelope.BytesMax)
            {
                _batch.Write(_queue.Dequeue().Bytes);
                _inFlight.Add(next.Found);
                _bytes -= next.Bytes.Length + OverheadBytes;
            }

            _isSending = _inFlight.Count > 0;
            return _isSending;
        }
    }
}
