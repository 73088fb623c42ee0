using System;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Snapshots;

/// <summary>Captures what a replica knows to be committed, for a backup that writes no snapshot.</summary>
/// <remarks>It is created and stepped on the shard's thread.</remarks>
internal sealed class StateExport(GroupContext group, Applier applier) : IThreadPoolWorkItem, IDisposable
{
    private const int PauseBytes = 512 * 1024;

    private readonly ulong _committed = group.Frontiers.Committed;
    private readonly TaskCompletionSource<Refusal> _captured = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Pipe _pipe =
        new WorkerScheduler(group.Shard.Workers).CreatePipe(PauseBytes, new WorkerScheduler(PoolWorkers.Current));
    private ReadOnlyMemory<byte> _releases;
    private bool _hasBegun;
    private volatile bool _isDisposed;

    /// <summary>Completes with the default once the members below are set.</summary>
    internal Task<Refusal> Captured => _captured.Task;

    internal (ulong Index, ulong Term, ulong Stamp) Position { get; private set; }

    internal SnapshotProducer? Producer { get; private set; }

    /// <summary>Encodes the sections that precede the state machine's.</summary>
    internal ChunkEncoder Sections { get; } = ChunkEncoder.For(group.Options.Snapshots, null, isHashed: false);

    internal PipeReader Machine => _pipe.Reader;

    /// <summary>It excludes snapshots until it is disposed, and not only while it captures.</summary>
    internal bool IsExclusive => group.Machine is not IJournaledViews;

    internal bool HoldsApply => _hasBegun && !Captured.IsCompleted;

    internal bool IsOver => _isDisposed && (Producer is null || Captured.IsCompleted);

    /// <summary>Any thread: the backup no longer reads the view.</summary>
    public void Dispose()
    {
        _isDisposed = true;
        group.Control.RequestArrived();
    }

    /// <returns>True while the state machine is reserved.</returns>
    internal bool Step()
    {
        if (Producer is not null || Captured.IsCompleted)
        {
            return IsExclusive ? _hasBegun : HoldsApply;
        }

        if (group.Pause is { } pause)
        {
            _captured.SetResult(pause.Refusal);
            return false;
        }

        bool isApplied = group.Frontiers.Applied >= _committed;
        if (applier.IsStalled || (isApplied && applier.IsResuming))
        {
            // A store that is ahead of the log has no matching sessions until peers have supplied those entries.
            _captured.SetResult(applier.IsStalled ? applier.BusyRefusal() : new Refusal(RefusalCode.NoLeader));
            return _hasBegun;
        }

        _hasBegun = isApplied;
        if (_hasBegun && applier.IsIdle)
        {
            Begin();
        }

        return _hasBegun;
    }

    /// <summary>Ends the application's writer, and refuses a backup that still waits for the capture.</summary>
    internal void Cancel()
    {
        Producer?.Cancel();
        _ = _captured.TrySetResult(new Refusal(RefusalCode.GroupFaulted));
    }

    public void Execute()
    {
        Exception? error = Producer!.Capture();
        Sections.Add(applier.Sessions.Capture());
        Sections.Add(SnapshotSection.Releases, _releases);
        _ = _captured.TrySetResult(new Refusal(
            error is not null ? RefusalCode.SnapshotFailed : Producer.HasView ? default : RefusalCode.NoSnapshots));
        group.Control.RequestArrived();
    }

    private void Begin()
    {
        ulong index = group.Frontiers.Applied;
        Position = (index, group.Suffix.TermAt(index), group.CommitProof.Stamp);
        _releases = applier.Releases?.Capture() ?? default;
        Producer = new SnapshotProducer(group.Shard, group, _pipe.Writer, static () => { });
        if (applier.IsInline)
        {
            group.InlineSince = group.Shard.Now;
            Execute();
            group.InlineSince = 0;
        }
        else
        {
            group.Shard.Workers.Run(this);
        }
    }
}
