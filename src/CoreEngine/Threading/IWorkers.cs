using System;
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

    /// <summary>Runs work that may take seconds, such as a pass over a whole state.</summary>
    void RunLong(IThreadPoolWorkItem item) => Run(item);
}

/// <summary>The process's thread pool.</summary>
internal sealed class PoolWorkers : IWorkers
{
    internal static readonly PoolWorkers Instance = new();

    private const int ThreadsMax = 16;

    private int _threads;

    public void Run(IThreadPoolWorkItem item) => ThreadPool.UnsafeQueueUserWorkItem(item, preferLocal: false);

    /// <summary>Uses a thread of its own, because the pool may have only one for each core, and commands and callers
    /// would wait for it. Beyond a limit, the work shares the pool.</summary>
    public void RunLong(IThreadPoolWorkItem item)
    {
        if (Interlocked.Increment(ref _threads) > ThreadsMax || !TryStart(item))
        {
            _ = Interlocked.Decrement(ref _threads);
            Run(item);
        }
    }

    private bool TryStart(IThreadPoolWorkItem item)
    {
        void Work()
        {
            item.Execute();
            _ = Interlocked.Decrement(ref _threads);
        }

        try
        {
            new Thread(Work) { IsBackground = true, Name = "coreengine-state" }.UnsafeStart();
            return true;
        }
        catch (Exception error) when (error is OutOfMemoryException or ThreadStartException)
        {
            // The process is at its limit of threads or file descriptors.
            return false;
        }
    }
}
