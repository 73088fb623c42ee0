using System;
using System.IO.Pipelines;
using System.Threading;
using CoreEngine.Threading;

namespace CoreEngine.Snapshots;

/// <summary>Runs a pipe's continuations on the shard's workers, which the simulator runs in order.</summary>
internal sealed class WorkerScheduler(IWorkers workers) : PipeScheduler
{
    public override void Schedule(Action<object?> action, object? state) => workers.Run(new Item(action, state));

    private sealed class Item(Action<object?> action, object? state) : IThreadPoolWorkItem
    {
        public void Execute() => action(state);
    }
}
