using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Rpc;

/// <summary>The registered handlers. Admits requests and runs them on the thread pool. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "the token source has no timer, and handlers outlive the engine")]
internal sealed class CallHandlers
{
    /// <summary>Per calling replica.</summary>
    internal const int CallsMax = 1024;
    private const int RequestBytesMax = 16 * 1024 * 1024;
    private const int ErrorCharsMax = 1024;

    private readonly ConcurrentDictionary<string, Registration> _handlers = new(StringComparer.Ordinal);

    /// <summary>Kept across reconnections, as the handlers that they count keep running.</summary>
    private readonly ConcurrentDictionary<uint, (Quota Calls, Quota Bytes)> _quotas = new();
    private readonly CancellationTokenSource _stopped = new();

    internal bool IsStopped => _stopped.IsCancellationRequested;

    internal IDisposable Register(string name, CallHandler handler)
    {
        var registration = new Registration(this, name, handler);
        return _handlers.TryAdd(name, registration)
            ? registration
            : throw new ArgumentException(
                $"A handler named '{name}' is already registered. Dispose it first, or use another name.",
                nameof(name));
    }

    /// <summary>Starts a request's handler, or refuses it. Never runs application code on this thread.</summary>
    internal void Dispatch(uint caller, in CallBody request, Action<CallResult> reply)
    {
        string name = Encoding.UTF8.GetString(request.Name);
        if (!_handlers.TryGetValue(name, out Registration? registration))
        {
            reply(CallResult.Failure(CallStatus.NoHandler, $"the replica has no handler named '{name}'"));
            return;
        }

        (Quota calls, Quota bytes) = _quotas.GetOrAdd(caller, static _ => (new Quota(), new Quota()));
        bool hasSlot = calls.TryTake(1, CallsMax);
        if (!hasSlot || !bytes.TryTake(request.Payload.Length, RequestBytesMax))
        {
            calls.Release(hasSlot ? 1 : 0);
            reply(CallResult.Failure(
                CallStatus.Overloaded, $"the replica is handling too many calls from replica {caller}"));
            return;
        }

        _ = ServeAsync(request.Payload.ToArray(), request.TimeoutMs);

        async Task ServeAsync(byte[] payload, int timeoutMs)
        {
            CallResult result = await RunAsync(registration, caller, payload, timeoutMs).ConfigureAwait(false);
            calls.Release(1);
            bytes.Release(payload.Length);
            reply(result);
        }
    }

    /// <summary>Cancels running handlers. Their callbacks run on the thread pool.</summary>
    internal void Stop() => _ = _stopped.CancelAsync();

    private async Task<CallResult> RunAsync(Registration registration, uint caller, byte[] request, int timeoutMs)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(_stopped.Token);
        Ambient.CancelAfter(timeout, TimeSpan.FromMilliseconds(timeoutMs));
        try
        {
            // Yielding keeps the application's reply and exception objects off the shard's thread too.
            ReadOnlyMemory<byte> reply = await registration.StartAsync(caller, request, timeout.Token)
                .ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            return reply.Length <= CallBody.PayloadBytesMax
                ? new CallResult { Status = CallStatus.Replied, Reply = reply.ToArray() }
                : CallResult.Failure(
                    CallStatus.HandlerFailed,
                    $"the reply has {reply.Length} bytes; the limit is {CallBody.PayloadBytesMax}");
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            return CallResult.Failure(CallStatus.Unknown, "the handler was cancelled by the timeout or a shutdown");
        }
        catch (Exception error)
        {
            // Application code: the error goes to the calling replica.
            string text = $"the handler threw {error.GetType().Name}: {error.Message}";
            return CallResult.Failure(CallStatus.HandlerFailed, text[..int.Min(text.Length, ErrorCharsMax)]);
        }
    }

    private sealed class Registration(CallHandlers owner, string name, CallHandler handler) : IDisposable
    {
        /// <summary>Limits the threads that a blocking handler can take, because state machines share the pool.
        /// </summary>
        private readonly TaskScheduler _scheduler = new ConcurrentExclusiveSchedulerPair(
            TaskScheduler.Default, int.Max(4, Environment.ProcessorCount)).ConcurrentScheduler;

        public void Dispose() => owner._handlers.TryRemove(KeyValuePair.Create(name, this));

        internal Task<ReadOnlyMemory<byte>> StartAsync(uint caller, byte[] request, CancellationToken token) =>
            Task.Factory.StartNew(
                () => handler(caller, request, token).AsTask(),
                token,
                TaskCreationOptions.HideScheduler | TaskCreationOptions.DenyChildAttach,
                _scheduler).Unwrap();
    }
}
