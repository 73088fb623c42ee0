using System;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO;

namespace CoreEngine.Snapshots;

/// <summary>Runs the application's side of a snapshot: captures a view, writes it into a pipe and disposes it.
/// </summary>
/// <remarks>The pipe completes without an error only if all of the writing succeeded.</remarks>
internal sealed class SnapshotProducer : IThreadPoolWorkItem
{
    private readonly ShardContext _shard;
    private readonly GroupContext _group;
    private readonly PipeWriter _pipe;
    private readonly Action _flushed;
    private readonly StreamCancellation _cancellation;
    private ISnapshot? _view;
    private bool _isWritten;

    /// <summary>The shard's thread. <see cref="Capture"/> must follow.</summary>
    internal SnapshotProducer(ShardContext shard, GroupContext group, PipeWriter pipe, Action flushed)
    {
        _shard = shard;
        _group = group;
        _pipe = pipe;
        _flushed = flushed;
        _cancellation = new StreamCancellation(shard, group);
        shard.Calls.Begin(this, "Capture, ISnapshot.WriteAsync or the disposal of a snapshot", group);
    }

    internal bool HasView => _view is not null;

    /// <summary>The state digest at the capture.</summary>
    internal ulong Digest { get; private set; }

    /// <summary>What the capture or the writing threw, if anything.</summary>
    internal Exception? Error { get; private set; }

    /// <summary>Captures the state machine, and starts writing on a worker.</summary>
    /// <returns>What the state machine threw, if anything.</returns>
    internal Exception? Capture()
    {
        Exception? error = null;
        try
        {
            _cancellation.ThrowIfRequested();
            _view = _group.Machine.Capture();
            Digest = _group.Machine.StateDigest;
        }
        catch (Exception thrown)
        {
            // The application's state machine may throw anything; the snapshot fails with that error.
            Error = error = thrown;
            _cancellation.Request();
        }

        _shard.Workers.RunLong(this);
        return error;
    }

    /// <summary>Also ends a writer that ignores its token.</summary>
    internal void Cancel()
    {
        _cancellation.Request();
        _pipe.CancelPendingFlush();
    }

    public void Execute() => _ = RunAsync();

    private async Task RunAsync()
    {
        if (_view is not null && !_isWritten)
        {
            (Error, _isWritten) = (await WriteAsync(_view).ConfigureAwait(false), true);
            if (_view is IDisposable)
            {
                // Writing ends on the thread pool, and closing a database's view can take long.
                _shard.Workers.RunLong(this);
                return;
            }
        }

        if (_view is not null)
        {
            await DisposeViewAsync().ConfigureAwait(false);
            await _pipe.CompleteAsync(Error).ConfigureAwait(false);
            _flushed();
        }

        _shard.Calls.End(this);
    }

    private async Task<Exception?> WriteAsync(ISnapshot view)
    {
        try
        {
            _cancellation.ThrowIfRequested();
            var writer = new SnapshotWriter(_pipe, _cancellation, _flushed);
            await view.WriteAsync(writer, _cancellation.Token).ConfigureAwait(false);
            return writer.Error;
        }
        catch (Exception error)
        {
            // The application's stream may throw anything; the pipe's reader gets the error.
            return error;
        }
    }

    private async Task DisposeViewAsync()
    {
        try
        {
            if (_view is IDisposable disposable)
            {
                disposable.Dispose();
            }
            else if (_view is IAsyncDisposable asyncDisposable)
            {
                await asyncDisposable.DisposeAsync().ConfigureAwait(false);
            }
        }
        catch (Exception error)
        {
            // Application code: the error is logged, and the snapshot is unaffected.
            _group.Report(LogEvent.CallbackFailed, $"disposing a snapshot view threw: {error.Message}");
        }
    }
}
