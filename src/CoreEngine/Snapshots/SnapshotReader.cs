using System;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using PipeRead = System.IO.Pipelines.ReadResult;

namespace CoreEngine.Snapshots;

/// <summary>The reader given to <see cref="IStateMachine.RestoreAsync"/>. Only the engine ends the stream.</summary>
internal sealed class SnapshotReader(PipeReader inner, StreamCancellation cancellation) : PipeReader
{
    /// <summary>The exception with which the application completed the reader, if any.</summary>
    internal Exception? Error { get; private set; }

    public override void AdvanceTo(SequencePosition consumed) => inner.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        inner.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => inner.CancelPendingRead();

    public override void Complete(Exception? exception = null) => Error ??= exception;

    public override ValueTask<PipeRead> ReadAsync(CancellationToken cancellationToken = default)
    {
        cancellation.ThrowIfRequested();
        return inner.ReadAsync(cancellationToken);
    }

    public override bool TryRead(out PipeRead result)
    {
        cancellation.ThrowIfRequested();
        return inner.TryRead(out result);
    }

    protected override ValueTask<PipeRead> ReadAtLeastAsyncCore(int minimumSize, CancellationToken cancellationToken)
    {
        cancellation.ThrowIfRequested();
        return inner.ReadAtLeastAsync(minimumSize, cancellationToken);
    }
}
