using System;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.Threading;

/// <summary>A few threads for state machines, which sleep as soon as their job ends. Thread-safe.</summary>
/// <remarks>A thread of the pool spins after each job, which costs more than a lone write itself. There is no queue:
/// a job gets an idle thread or is refused, so it never waits behind one that blocks.</remarks>
internal sealed class ApplyThreads(int count)
{
    private readonly Worker[] _workers = Array.ConvertAll(new int[count], static _ => new Worker());

    /// <returns>False if every thread is busy, or none can be started.</returns>
    internal bool TryRun(IThreadPoolWorkItem item)
    {
        foreach (Worker worker in _workers)
        {
            if (worker.TryRun(item))
            {
                return true;
            }
        }

        return false;
    }

    private sealed class Worker
    {
        /// <summary>Its word counts the jobs handed over.</summary>
        private readonly Futex _jobs = new();

        /// <summary>Not null from the handover until the job has ended.</summary>
        private IThreadPoolWorkItem? _item;
        private bool _isStarted;

        internal bool TryRun(IThreadPoolWorkItem item)
        {
            if (Interlocked.CompareExchange(ref _item, item, null) is not null)
            {
                return false;
            }

            if (!_isStarted && !PoolWorkers.TryStartThread("coreengine-apply", Work))
            {
                Volatile.Write(ref _item, null);
                return false;
            }

            _isStarted = true;
            _ = Interlocked.Increment(ref _jobs.Word);
            _jobs.Wake(1);
            return true;
        }

        private void Work()
        {
            ExecutionContext empty = ExecutionContext.Capture()!;
            for (int done = 0; ; done = unchecked(done + 1))
            {
                while (Volatile.Read(ref _jobs.Word) == done)
                {
                    _jobs.Wait(done, timeoutNs: -1);
                }

                // As on the pool, a culture or async-local value that one job sets must not reach the next.
                ExecutionContext.Run(empty, static worker => ((Worker)worker!)._item!.Execute(), this);
                Volatile.Write(ref _item, null);
            }
        }
    }
}
