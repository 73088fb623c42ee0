using System;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Tests.Support;

/// <summary>A state machine whose snapshots a test writes and disposes. They cannot be restored.</summary>
internal sealed class ViewMachine(Action<PipeWriter> write, Action? dispose = null) : IStateMachine
{
    public bool InlineSafe => true;

    public ulong StateDigest => 0;

    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
    }

    public ISnapshot Capture() => new View(write, dispose);

    public ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    private sealed class View(Action<PipeWriter> write, Action? dispose) : ISnapshot, IDisposable
    {
        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
        {
            write(writer);
            await YieldAsync();
            _ = await writer.FlushAsync(cancellationToken);
        }

        public void Dispose() => dispose?.Invoke();
    }
}
