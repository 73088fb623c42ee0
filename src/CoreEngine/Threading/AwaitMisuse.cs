using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using CoreEngine.IO;

namespace CoreEngine.Threading;

/// <summary>Reports misuse of a pooled ValueTask to the caller that misused it, and to nobody else.</summary>
internal static class AwaitMisuse
{
    [DoesNotReturn]
    internal static void ThrowPending() => throw new InvalidOperationException(
        "The call has not completed and may still take effect. Await the ValueTask exactly once; to block on it or "
        + "share it, call AsTask() first.");

    [DoesNotReturn]
    internal static void ThrowConsumed() => throw new InvalidOperationException(
        "The result was already consumed. Await the ValueTask exactly once; to share it, call AsTask() first.");

    /// <summary>Resumes a second waiter at once, so that it gets its exception from GetResult. An exception from
    /// OnCompleted would be rethrown on the thread pool and end the process.</summary>
    internal static void Reject(Action<object?> continuation, object? state) =>
        ThreadPool.QueueUserWorkItem(continuation, state, preferLocal: Ambient.IsSimulated);
}
