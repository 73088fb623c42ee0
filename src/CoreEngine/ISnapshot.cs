using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine;

/// <summary>A point-in-time view of a state machine, written while later commands are applied.</summary>
/// <remarks>
/// Made by <see cref="IStateMachine.Capture"/>. The engine calls <see cref="WriteAsync"/> at most once. Whatever the
/// outcome, it then disposes a view that is <see cref="System.IDisposable"/> or <see cref="System.IAsyncDisposable"/>;
/// an exception from disposal is only logged. Until then the view must not change, whatever the machine applies: by
/// copy-on-write, by versions, or by a copy.
/// </remarks>
public interface ISnapshot
{
    /// <summary>Writes the whole state on a worker thread, concurrently with
    /// <see cref="IStateMachine.Apply"/>.</summary>
    /// <remarks>The snapshot counts only if the returned task succeeds, so do not swallow errors. An exception is
    /// logged, the partial snapshot is discarded and the log is kept; the engine tries again after a second, doubling
    /// the delay up to ten minutes. While this method blocks, the group keeps running, but takes and installs no other
    /// snapshot.</remarks>
    /// <param name="writer">Takes the bytes until the task ends; flush often, since each flush waits while the disk is
    /// behind. Completing it, or disposing a stream around it, has no effect. Completing it with an exception is the
    /// same as throwing.</param>
    /// <param name="cancellationToken">Fires when the snapshot is not wanted any more. Further writes throw.</param>
    ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken);
}
