using System;
using System.Threading;
using CoreEngine.IO;

namespace CoreEngine.Threading;

/// <summary>Runs work off the shard's thread: callers' continuations and state machines that are not inline.</summary>
/// <remarks>
/// Production uses the thread pool. The simulator runs the work on its one thread, in a seeded order.
/// </remarks>
internal interface IWorkers
{
    /// <summary>Runs the item once, soon, on another thread. Allocates nothing.</summary>
    void Run(IThreadPoolWorkItem item);

    /// <summary>Runs one of the few jobs of a turn, for which waking the thread pool would cost too much.</summary>
    void RunAlone(IThreadPoolWorkItem item) => Run(item);

    /// <summary>Runs work that may take seconds, such as a pass over a whole state.</summary>
    void RunLong(IThreadPoolWorkItem item) => Run(item);
}

/// <summary>The process's thread pool, and a few threads that all engines share.</summary>
internal sealed class PoolWorkers : IWorkers
{
    private const int ThreadsMax = 16;

    private static readonly PoolWorkers Instance = new();

    private readonly ApplyThreads _apply = new(int.Clamp(Environment.ProcessorCount, 4, ThreadsMax));
    private int _threads;

    internal static IWorkers Current => Ambient.IsSimulated ? SimulatedWorkers.Instance : Instance;

    public void Run(IThreadPoolWorkItem item) => ThreadPool.UnsafeQueueUserWorkItem(item, preferLocal: false);

    public void RunAlone(IThreadPoolWorkItem item)
    {
        if (!_apply.TryRun(item))
        {
            Run(item);
        }
    }

    /// <summary>Uses a thread of its own, because the pool may have only one for each core, and commands and callers
    /// would wait for it. Beyond a limit, the work shares the pool.</summary>
    public void RunLong(IThreadPoolWorkItem item)
    {
        if (Interlocked.Increment(ref _threads) > ThreadsMax || !TryStartThread("coreengine-state", Work))
        {
            _ = Interlocked.Decrement(ref _threads);
            Run(item);
        }

        void Work()
        {
            item.Execute();
            _ = Interlocked.Decrement(ref _threads);
        }
    }

    internal static bool TryStartThread(string name, Action work)
    {
        try
        {
            Ambient.StartThread(name, () =>
            {
                work();
                return false;
            });
            return true;
        }
        catch (Exception error) when (error is OutOfMemoryException or ThreadStartException)
        {
            // The process is at its limit of threads or file descriptors.
            return false;
        }
    }

    /// <summary>A simulation collects the work in its threads' local queues.</summary>
    private sealed class SimulatedWorkers : IWorkers
    {
        internal static readonly SimulatedWorkers Instance = new();

        public void Run(IThreadPoolWorkItem item) => ThreadPool.UnsafeQueueUserWorkItem(item, preferLocal: true);
    }
}
