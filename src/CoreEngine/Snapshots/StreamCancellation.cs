using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO;

namespace CoreEngine.Snapshots;

/// <summary>Cancels the application's side of a snapshot stream. The token fires on a worker, because its callbacks
/// are application code.</summary>
[SuppressMessage("Design", "CA1001", Justification = "the source has no timer, and the application may keep its token")]
internal sealed class StreamCancellation(ShardContext shard, GroupContext group) : IThreadPoolWorkItem
{
    private readonly CancellationTokenSource _source = new();
    private bool _isRequested;

    internal CancellationToken Token => _source.Token;

    internal void Request()
    {
        if (!Interlocked.Exchange(ref _isRequested, true))
        {
            shard.Calls.Begin(this, "a cancellation callback", group);
            shard.Workers.Run(this);
        }
    }

    internal void ThrowIfRequested()
    {
        if (Volatile.Read(ref _isRequested))
        {
            throw new OperationCanceledException("The engine has cancelled this snapshot operation.", Token);
        }
    }

    public void Execute()
    {
        try
        {
            _source.Cancel();
        }
        catch (AggregateException error)
        {
            group.Report(LogEvent.CallbackFailed, $"a cancellation callback threw: {error.Message}");
        }

        shard.Calls.End(this);
    }
}
