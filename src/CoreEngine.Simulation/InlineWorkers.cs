using System.Collections.Generic;
using System.Threading;
using CoreEngine.Threading;

namespace CoreEngine.Simulation;

/// <summary>Runs handed-over work in the world's own thread, after the turn.</summary>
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

        // Under a caller's context the continuations of a host's stream would run on threads of their own.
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
