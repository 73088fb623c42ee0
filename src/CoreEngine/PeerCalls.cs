using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Protocol.Wire;
using CoreEngine.Rpc;

namespace CoreEngine;

/// <summary>Handles a call from a replica, on the thread pool. Calls run concurrently and in no fixed order.</summary>
/// <param name="caller">The calling replica's ID.</param>
/// <param name="request">The request, which the handler owns.</param>
/// <param name="cancellationToken">Fires once the call's timeout has passed or the engine has stopped.</param>
/// <returns>The reply, of at most <see cref="PeerCalls.MaxMessageBytes"/>.</returns>
public delegate ValueTask<ReadOnlyMemory<byte>> CallHandler(
    uint caller, ReadOnlyMemory<byte> request, CancellationToken cancellationToken);

/// <summary>Request/response calls between replicas, over the engine's own connections. Thread-safe.</summary>
/// <remarks>A call runs at most once, and is neither replicated nor retried.</remarks>
public sealed class PeerCalls
{
    /// <summary>The size limit of a request and of a reply: 768 KiB.</summary>
    public const int MaxMessageBytes = CallBody.PayloadBytesMax;

    private readonly CallService _service;

    internal PeerCalls(CallService service) => _service = service;

    /// <summary>Makes a handler callable by every replica, including this one.</summary>
    /// <param name="name">From 1 to 128 bytes of UTF-8.</param>
    /// <param name="handler">It may throw or block. Disposing the engine does not wait for it.</param>
    /// <returns>Disposing it removes the handler. Calls that were already accepted continue.</returns>
    /// <exception cref="ArgumentException">The name is invalid or already registered.</exception>
    public IDisposable Register(string name, CallHandler handler)
    {
        ArgumentNullException.ThrowIfNull(handler);
        _ = Encode(name);
        _service.KeepPeersConnected();
        return _service.Handlers.Register(name, handler);
    }

    /// <summary>Calls a handler on a replica. It fails at once if the replica is not connected.</summary>
    /// <param name="replica">The replica's ID, which may be this engine's own.</param>
    /// <param name="name">The handler's name.</param>
    /// <param name="request">Copied before this method returns.</param>
    /// <param name="timeout">How long to wait for the reply. It must be positive, and is capped at 24 days.</param>
    /// <param name="cancellationToken">Stops the wait. The handler may still run.</param>
    /// <exception cref="ArgumentException">The name or timeout is invalid.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task<CallResult> CallAsync(
        uint replica,
        string name,
        ReadOnlyMemory<byte> request,
        TimeSpan timeout,
        CancellationToken cancellationToken = default)
    {
        byte[] encoded = Encode(name);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeout, TimeSpan.Zero);
        if (cancellationToken.IsCancellationRequested)
        {
            return Task.FromCanceled<CallResult>(cancellationToken);
        }

        if (request.Length > MaxMessageBytes)
        {
            return Task.FromResult(CallResult.Failure(
                CallStatus.TooLarge, $"the request has {request.Length} bytes; the limit is {MaxMessageBytes}"));
        }

        int timeoutMs = (int)Math.Ceiling(DurationLimits.Timeout(timeout).TotalMilliseconds);
        _service.KeepPeersConnected();
        return _service.CallAsync(
            replica, CallBody.Request(timeoutMs, encoded, request.Span), timeoutMs, cancellationToken);
    }

    private static byte[] Encode(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        byte[] bytes = StrictUtf8.GetBytes(name);
        return bytes.Length <= CallBody.NameBytesMax
            ? bytes
            : throw new ArgumentException(
                $"The name has {bytes.Length} bytes; the limit is {CallBody.NameBytesMax}.", nameof(name));
    }
}
