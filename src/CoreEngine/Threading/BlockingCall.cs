using System;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Threading;

/// <summary>Lets a thread block on a call while the thread pool is starved: the shard completes the task.</summary>
/// <remarks>Without a context, a call that ended just before it was awaited would continue on the pool.</remarks>
internal sealed class BlockingCall : SynchronizationContext
{
    private static readonly BlockingCall Instance = new();

    /// <summary>How to resume the call that this thread is making.</summary>
    internal static ResumeMode Mode => Current is BlockingCall ? ResumeMode.AtOnce : ResumeMode.Pool;

    public override void Post(SendOrPostCallback d, object? state) => d(state);

    /// <summary>Starts a read, or a proposal that names its durability. Block on the task: code that awaited it would
    /// run in the middle of the shard's turn.</summary>
    internal static async Task<T> Start<TState, T>(TState state, Func<TState, ValueTask<T>> call)
    {
        // An async method restores its caller's context when it yields.
        SetSynchronizationContext(Instance);
        return await call(state).ConfigureAwait(true);
    }
}
