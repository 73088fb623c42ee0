using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.Protocol.Releases;
using CoreEngine.Typed;

namespace CoreEngine.Releases;

/// <summary>Captures a state machine at a comparison, and hashes the view on a worker while commands continue.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "the source has no timer, and a worker may still use its token")]
internal sealed class StateProbe(GroupContext group, ulong index, Action<StateReport> record) : IThreadPoolWorkItem
{
    private readonly CancellationTokenSource _stopped = new();
    private IComparableState? _view;
    private ulong _digest;
    private volatile StateReport? _report;

    internal ulong Index => index;

    /// <summary>Null until the work is done. The other results are set before it.</summary>
    internal StateReport? Report => _report;

    internal long Bytes { get; private set; }

    /// <summary>The size of the commands that the state machine had applied at the capture.</summary>
    internal long CommandBytes { get; private set; }

    /// <summary>Why the report has no hash although the state machine supports one, or was not recorded.</summary>
    internal Exception? Error { get; private set; }

    /// <summary>On the state machine's thread.</summary>
    internal void Capture(ulong sessionDigest)
    {
        _digest = unchecked(group.Machine.StateDigest * 0x9E3779B97F4A7C15) ^ sessionDigest;
        CommandBytes = ((IReleasedMachine)group.Machine).CommandBytes;
        group.Shard.Calls.Begin(this, "the hash of the state", group);
        Attempt(() => _view = ((IReleasedMachine)group.Machine).CaptureComparable());
        group.Shard.Workers.RunLong(this);
    }

    internal void Cancel() => _stopped.Cancel();

    public void Execute()
    {
        var report = new StateReport(_digest, 0, 0, IsConclusive: true);
        if (_view is not null)
        {
            Attempt(() =>
            {
                using var view = _view as IDisposable;
                StateSummary summary = _view.Hash(_stopped.Token);
                (report, Bytes) = (new(_digest, summary.Format + 1, summary.Hash, summary.IsConclusive), summary.Bytes);
            });
        }

        if (Error is null && !_stopped.IsCancellationRequested)
        {
            Attempt(() => record(report));
        }

        (_view, _report) = (null, report);
        group.Shard.Calls.End(this);
        group.Control.Signal();
        group.Shard.Calls.Wake(group.Shard.Ring);
    }

    private void Attempt(Action step)
    {
        try
        {
            step();
        }
        catch (Exception error)
        {
            // The application's serializer or database threw, or the disk failed. The shard's thread reports it.
            Error = error;
        }
    }
}
