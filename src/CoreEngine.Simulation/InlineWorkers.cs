using System.Collections.Generic;
using System.Threading;
using CoreEngine.Threading;

namespace CoreEngine.Simulation;

/// <summary>Runs worker tasks on the simulation thread, after the turn.</summary>
internal sealed class InlineWorkers : IWorkers
{
    private readonly Queue<IThreadPoolWorkItem> _items = new();

    public void Run(IThreadPoolWorkItem item) => _items.Enqueue(item);

    internal bool RunAll()
    {
        if (_items.Count == 0)
        {
            return false;
        }

        // Under the caller's context, continuations of an application's stream would run on other threads.
        SynchronizationContext? outer = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        while (_items.TryDequeue(out IThreadPoolWorkItem? item))
        {
            item.Execute();
        }

        SynchronizationContext.SetSynchronizationContext(outer);
        return true;
    }
}
