using System;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Snapshots;

/// <summary>The writer given to <see cref="ISnapshot.WriteAsync"/>. Notifies the shard of every flush.</summary>
/// <remarks>The application cannot end the stream: <c>using</c> completes a writer even while an exception unwinds,
/// and half a snapshot would pass for a whole one.</remarks>
internal sealed class SnapshotWriter(PipeWriter inner, StreamCancellation cancellation, Action flushed) : PipeWriter
{
    /// <summary>The exception with which the application completed the writer, if any.</summary>
    internal Exception? Error { get; private set; }

    public override bool CanGetUnflushedBytes => inner.CanGetUnflushedBytes;

    public override long UnflushedBytes => inner.UnflushedBytes;

    public override void Advance(int bytes) => inner.Advance(bytes);

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        cancellation.ThrowIfRequested();
        return inner.GetMemory(sizeHint);
    }

    public override Span<byte> GetSpan(int sizeHint = 0)
    {
        cancellation.ThrowIfRequested();
        return inner.GetSpan(sizeHint);
    }

    public override void CancelPendingFlush() => inner.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => Error ??= exception;

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        cancellation.ThrowIfRequested();
        ValueTask<FlushResult> result = inner.FlushAsync(cancellationToken);
        flushed();
        return result;
    }
}
