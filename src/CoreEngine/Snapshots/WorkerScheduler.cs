using System;
using System.IO.Pipelines;
using System.Threading;
using CoreEngine.Threading;

namespace CoreEngine.Snapshots;

/// <summary>Runs a pipe's continuations on the shard's workers, which the simulator runs in order.</summary>
internal sealed class WorkerScheduler(IWorkers workers) : PipeScheduler
{
    public override void Schedule(Action<object?> action, object? state) => workers.Run(new Item(action, state));

    /// <summary>A pipe whose writer pauses at a size and resumes on a worker, as its reader does by default.</summary>
    internal Pipe CreatePipe(int pauseBytes, PipeScheduler? reader = null) => new(new PipeOptions(
        readerScheduler: reader ?? this,
        writerScheduler: this,
        pauseWriterThreshold: pauseBytes,
        resumeWriterThreshold: pauseBytes / 2,
        useSynchronizationContext: false));

    private sealed class Item(Action<object?> action, object? state) : IThreadPoolWorkItem
    {
        public void Execute() => action(state);
    }
}
