using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.IO;

/// <summary>Gives the thread pool another thread for each of its own that blocks in a call. Thread-safe.</summary>
/// <remarks>A client needs the pool to receive the reply that such a call waits for. The pool adds only a few threads
/// a second by itself, so a burst of blocking calls would time out. A replica completes them without the pool.
/// </remarks>
internal static class PoolRelief
{
    private const int ThreadsMax = 1024;

    /// <summary>Guards the fields after it.</summary>
    private static readonly Lock Gate = new();
    private static int _blocked;

    /// <summary>The application's own minimum, and the one that this class has set last.</summary>
    private static int _usual;
    private static int _raised = -1;

    /// <summary>Set once this process runs a client.</summary>
    internal static bool IsNeeded { get; set; }

    /// <summary>Blocks until the task has completed, or returns at once if the pool needs no relief.</summary>
    internal static void Wait(Task task)
    {
        if (!IsNeeded || task.IsCompleted || !Thread.CurrentThread.IsThreadPoolThread)
        {
            return;
        }

        Count(1);
        try
        {
            task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing).GetAwaiter().GetResult();
        }
        finally
        {
            Count(-1);
        }
    }

    private static void Count(int change)
    {
        lock (Gate)
        {
            ThreadPool.GetMinThreads(out int minimum, out int completion);
            _usual = minimum == _raised ? _usual : minimum;
            _blocked += change;
            int wanted = _usual + int.Min(_blocked, ThreadsMax);

            // The runtime refuses if its configuration fixes the minimum, or above the application's maximum.
            _raised = ThreadPool.SetMinThreads(wanted, completion) ? wanted : minimum;
        }
    }
}
