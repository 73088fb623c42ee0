using System.Threading;

namespace CoreEngine.Threading;

/// <summary>Runs work off the shard's thread: callers' continuations and state machines that are not inline.</summary>
/// <remarks>
/// Production uses the thread pool. The simulator runs the work on its one thread, in a seeded order.
/// </remarks>
internal interface IWorkers
{
    /// <summary>Runs the item once, soon, on another thread. Allocates nothing.</summary>
    void Run(IThreadPoolWorkItem item);
}

/// <summary>The process's thread pool.</summary>
internal sealed class PoolWorkers : IWorkers
{
    internal static readonly PoolWorkers Instance = new();

    public void Run(IThreadPoolWorkItem item) => ThreadPool.UnsafeQueueUserWorkItem(item, preferLocal: false);
}
