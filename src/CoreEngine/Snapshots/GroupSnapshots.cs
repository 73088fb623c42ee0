using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;

namespace CoreEngine.Snapshots;

/// <summary>Schedules the taking, transfer and restoring of one group's snapshots.</summary>
/// <remarks>Shard's thread only, except for <see cref="Request"/>. An idle group costs a few fields.</remarks>
internal sealed class GroupSnapshots(ShardContext shard, GroupContext group, Applier applier) : ISnapshotGate
{
    /// <summary>Further concurrent callers are refused. Requests are rare, and share one snapshot.</summary>
    internal const int WaitersMax = 64;

    /// <summary>Null until the first request, which keeps idle groups small.</summary>
    private SnapshotRequests? _requests;
    private ShardWaker? _waker;
    private SnapshotTaking? _taking;
    private SnapshotRestoring? _restoring;
    private SnapshotFile? _arrived;
    private bool _isFromPeer;
    private bool _isUnsupported;
    private bool _isRequested;
    private bool _isTrimHeld;
    private SnapshotSchedule _schedule;
    private SnapshotRetry _retry;

    /// <summary>Set once, when the group is assembled.</summary>
    internal ISnapshotTransfer Transfer { get; set; } = null!;

    /// <summary>Set once, if the group has keys.</summary>
    internal SignedSnapshots? Signed { get; set; }

    /// <summary>Null until a backup streams a view.</summary>
    internal StateExports? Exports { get; set; }

    internal StateSize Size { get; } = new(group.Machine as ITypedMachine);

    /// <summary>Null unless the group retains its log by age or size.</summary>
    internal LogRetention? Retention { get; } = LogRetention.For(shard, group, applier);

    /// <summary>A snapshot is being restored, or is about to be.</summary>
    internal bool IsInstalling => _arrived is not null || _restoring is not null;

    internal bool IsTaking => _taking is not null;

    /// <summary>A requested snapshot has been neither taken nor refused.</summary>
    internal bool IsRequested => _isRequested || HasNewRequest;

    /// <summary>False once the state machine has shown that it has no snapshots.</summary>
    internal bool IsSupported => !_isUnsupported;

    /// <summary>Capturing holds up commands, as a typed state in memory does, or as an earlier one did.</summary>
    internal bool IsCaptureSlow { get; set; } = group.Machine is ITypedMachine && applier.Store is null;

    /// <summary>The index of an unfinished <see cref="Reclaim"/> request; 0 if there is none.</summary>
    internal ulong ReclaimIndex { get; private set; }

    /// <summary>Blocks commands and queries while the state machine is being captured or restored.</summary>
    public bool HoldsApply => _restoring is not null || _taking is { HoldsApply: true }
        || Exports is { HoldsApply: true };

    /// <summary>A snapshot is due. Until it is captured, the applied index must not pass the durable index.</summary>
    public bool IsDue { get; private set; }

    /// <summary>Work is pending or in flight, so the group takes part in every turn.</summary>
    public bool IsBusy => _taking is not null || _restoring is not null || _arrived is not null
        || HasNewRequest || IsDue || Transfer.IsBusy || Signed?.IsBusy == true
        || (ReclaimIndex > 0 && !_isRequested) || Exports is { IsEmpty: false };

    /// <summary>The number of snapshots taken here that became durable.</summary>
    internal long Taken { get; private set; }

    /// <summary>The last snapshot taken here, or null.</summary>
    internal SnapshotFile? LastTaken { get; private set; }

    /// <summary>The number of snapshots restored into the state machine.</summary>
    internal long Restored { get; private set; }

    /// <summary>The number of restored snapshots that came from another replica.</summary>
    internal long Installed { get; private set; }

    private bool HasWholeState => group.Pause is null && applier.Sessions.Rows is not { IsBeginning: true };

    private bool CanCapture => applier.IsIdle && HasWholeState
        && group.Frontiers.Applied <= group.Frontiers.Durable
        && group.CommitProof.Index >= group.Frontiers.Applied;

    /// <summary>Members that must agree on a snapshot take it at the same index.</summary>
    private bool IsStaggered => IsCaptureSlow && Signed?.Agreement is null;

    private bool MaySchedule =>
        !IsDue && !_isUnsupported && _taking is null && _restoring is null && HasWholeState;

    /// <summary>When the group's snapshots next need a turn.</summary>
    internal long Deadline => long.Min(
        long.Min(MaySchedule ? _schedule.DeadlineFor(group.Options.Snapshots) : long.MaxValue, _retry.Deadline),
        long.Min(
            Transfer.Deadline, long.Min(Retention?.Deadline ?? long.MaxValue, _taking?.Deadline ?? long.MaxValue)));

    private SnapshotRequests Requests => LazyInitializer.EnsureInitialized(ref _requests, static () => new());

    private bool HasNewRequest => Volatile.Read(ref _requests) is { HasNew: true };

    /// <summary>Any thread: requests a snapshot now. The waiter is null if nobody needs the result.</summary>
    internal void Request(TaskCompletionSource<SnapshotResult>? waiter)
    {
        Requests.Add(waiter);
        group.Control.RequestArrived();
    }

    /// <summary>Trims up to an index even if members lag, after a new snapshot if one is needed and allowed.</summary>
    internal void Reclaim(ulong index, bool maySnapshot)
    {
        ReclaimIndex = index;
        _isRequested |= maySnapshot && index > (shard.Snapshots.Newest(group.Id)?.Manifest.Index ?? 0);
    }

    /// <summary>Schedules the snapshot that <see cref="Reclaim"/> will soon need on all members at once.</summary>
    internal void Anticipate(ulong index)
    {
        if (IsStaggered && MaySchedule && index > (shard.Snapshots.Newest(group.Id)?.Manifest.Index ?? 0))
        {
            _schedule.AwaitSlot(group);
            group.Control.Signal();
        }
    }

    /// <summary>Called after the state machine has applied these records.</summary>
    public void Applied(ReadOnlySpan<byte> records)
    {
        Retention?.Applied(records);
        group.RecordErasure(applier.Sessions.ErasedAt);
        _schedule.Applied(records.Length, shard.Now);
    }

    /// <summary>Restores the snapshot that recovery found, before any entry is applied.</summary>
    internal void BeginWith(SnapshotFile file) => _restoring = new(shard, group, applier.Store, Waker(), file)
    {
        MayLeaveToRebuild = group.Options.Rebuild || group.IsRebuilding,
    };

    /// <summary>Advances the pending work at the end of a turn. Returns true if any was done.</summary>
    internal bool Step()
    {
        // A state machine that threw in this turn holds half a batch and must not be captured.
        if (group.Fault is not null)
        {
            return false;
        }

        bool any = AcceptRequests();
        _isRequested |= _retry.TakeIfDue(shard.Now);
        RefuseIfBlocked();
        Retention?.Expire();
        any |= Transfer.Step();
        if (_restoring is not null)
        {
            return StepRestoring() | any;
        }

        if (_taking is not null)
        {
            return StepTaking() | any;
        }

        if (Exports?.Step() == true)
        {
            // An agreed snapshot is skipped meanwhile.
            Signed?.Agreement?.Point = 0;
            return any;
        }

        return (_arrived is not null ? Install() : StepIdle()) | any;
    }

    /// <summary>Trims what has been released, and begins a snapshot if one is due.</summary>
    private bool StepIdle()
    {
        _isRequested |= !_isUnsupported && !TrimRule.TryTrimLost(shard, group);
        TrimRule.TrimReleased(shard, group, Transfer, Retention, ref _isTrimHeld);
        IsDue = HasWholeState && IsWanted();
        bool any = Signed?.Agreement is { } agreement && BeginIfAgreed(agreement);
        if (ReclaimIndex > 0)
        {
            TrimRule.TrimThrough(shard, group, ReclaimIndex);
            ReclaimIndex = _isRequested ? ReclaimIndex : 0;
        }

        return (IsDue && CanCapture && TryBegin()) || any;
    }

    /// <summary>Cancels all work and refuses waiting callers, because the group is stopping.</summary>
    internal void Stop()
    {
        Transfer.Stop();
        _taking?.Cancel();
        _restoring?.Cancel();
        Exports?.Cancel();
        var refusal = new Refusal(group.IsClosing ? RefusalCode.Closing : RefusalCode.GroupFaulted);
        Requests.Close(refusal);
        Refuse(refusal);
    }

    /// <summary>Stops workers from waking the shard, which has shut down.</summary>
    internal void Mute() => _waker?.Mute();

    /// <summary>Installs a snapshot from another replica. It must be verified and durable.</summary>
    internal void Offer(SnapshotFile file) => _arrived = file;

    private ShardWaker Waker() => _waker ??= new ShardWaker(shard.Ring);

    /// <summary>Discards a corrupt snapshot and requests a new one. The group must be active in this turn.</summary>
    internal void ReplaceCorrupt(SnapshotFile corrupt)
    {
        group.Report(LogEvent.CorruptionFound, $"{corrupt.Name} is corrupt on this disk; taking a new snapshot");
        shard.Snapshots.Discard(corrupt);
        _isRequested = true;
    }

    private bool IsWanted()
    {
        if (_isUnsupported)
        {
            if (_isRequested)
            {
                Refuse(new Refusal(RefusalCode.NoSnapshots));
            }

            return false;
        }

        if (!(IsDue || _isRequested || _schedule.IsDue(group, IsStaggered)))
        {
            return false;
        }

        ulong newest = shard.Snapshots.Newest(group.Id)?.Manifest.Index ?? 0;
        if (group.Frontiers.Applied <= newest)
        {
            // The newest snapshot, perhaps a peer's, covers everything applied, so reset the triggers.
            _schedule = default;
            Size.ForgetAnnounced();
            if (_isRequested && newest > 0)
            {
                Complete(shard.Snapshots.Newest(group.Id)!);
            }

            return false;
        }

        return true;
    }

    /// <summary>Turns a due snapshot into a request to the group, and starts the one that it agrees on.</summary>
    private bool BeginIfAgreed(SnapshotAgreement agreement)
    {
        Refusal refusal = agreement.Want(IsDue);
        if (IsDue)
        {
            (IsDue, _isRequested, _schedule) = (false, true, default);
        }

        if (refusal.Code != RefusalCode.None)
        {
            _retry.Record(refusal, shard.Now);
            Refuse(refusal);
        }

        if (agreement.Point == 0 || !CanCapture)
        {
            return false;
        }

        Invariant.Holds(agreement.Point == group.Frontiers.Applied);
        if (agreement.Point > (shard.Snapshots.Newest(group.Id)?.Manifest.Index ?? 0) && TryBegin())
        {
            agreement.Begin();
        }

        agreement.Point = 0;
        return true;
    }

    private bool TryBegin()
    {
        if (applier.IsResuming
            || !group.Core.TryConfigurationAt(group.Frontiers.Applied, out ReadOnlyMemory<byte> configuration))
        {
            return false;
        }

        Size.Cover();
        IsDue = false;
        _schedule = default;
        _taking = new SnapshotTaking(shard, group, applier, Waker(), configuration, Signed)
        {
            Trailer = Retention?.Capture() ?? OutcomeTrailer.Capture(applier, group.Frontiers.Trimmed),
        };
        return true;
    }

    private bool StepTaking()
    {
        Signed?.Agreement?.Supersede(_arrived?.Manifest.Index ?? 0);
        bool any = _taking!.Step();
        if (!_taking.IsOver)
        {
            // A quorum was ready for the next snapshot without this replica, which skips it.
            Signed?.Agreement?.Point = 0;
            return any;
        }

        SnapshotTaking ended = _taking;
        _taking = null;
        IsCaptureSlow |= ended.WasCaptureSlow;
        Signed?.Agreement?.End();
        if (ended is { File: null, Refusal.Code: RefusalCode.None })
        {
            _isRequested = true;
            return true;
        }

        _retry.Record(ended.Refusal, shard.Now);
        if (ended.File is null)
        {
            _isUnsupported = ended.Refusal.Code == RefusalCode.NoSnapshots;
            Refuse(ended.Refusal);
            return true;
        }

        Taken++;
        LastTaken = ended.File;
        Size.Bytes = ended.File.Manifest.MachineBytes;
        shard.Counters.SnapshotBytesWritten += ended.File.Manifest.FileBytes;
        shard.Counters.SnapshotBytesCaptured += ended.File.Manifest.RawBytes;
        Trim(ended.File);
        Complete(ended.File);
        return true;
    }

    /// <summary>Trims the log as far as the snapshot, the members and the retention policy allow.</summary>
    private void Trim(SnapshotFile file)
    {
        Signed?.Published();
        _isTrimHeld = Transfer.OldestSent < file.Manifest.Index;
        TrimCertificate proof = TrimRule.Certify(shard, group, Transfer, Retention, file.Manifest);
        if (proof.IsValid && proof.Index > group.Frontiers.Trimmed)
        {
            group.Core.Trim(proof, group.Outputs);
        }
    }

    private bool Install()
    {
        if (!applier.IsIdle)
        {
            return false;
        }

        SnapshotFile file = _arrived!;
        _arrived = null;
        SnapshotManifest manifest = file.Manifest;
        ulong applied = group.Frontiers.Applied;
        if (manifest.Index <= applied || manifest.Index < group.Pause?.SnapshotIndexMin)
        {
            if (manifest.Index == Signed?.Agreement?.DownloadIndex)
            {
                _retry = default;
                group.ClearProblem(LogEvent.SnapshotFailed);
                Trim(file);
            }

            return true;
        }

        // If the log has unreadable entries in this range, restore the snapshot even though the log matches.
        bool isHeld = Transfer.TryFastForward(manifest.Certificate);
        if (isHeld && group.Pause is null && !group.Suffix.Holes.Touches(applied + 1, manifest.Index))
        {
            return true;
        }

        // The old key table and the snapshot's may not both fit in memory.
        applier.Sessions.Restore(null);
        (_isFromPeer, group.CopiedAt) = (true, manifest.Index);
        _restoring = new SnapshotRestoring(shard, group, applier.Store, Waker(), file);
        return true;
    }

    private bool StepRestoring()
    {
        _restoring = _restoring!.TryRepeat() ?? _restoring;
        bool any = _restoring.Step();
        if (!_restoring.IsOver)
        {
            return any;
        }

        SnapshotRestoring ended = _restoring;
        _restoring = null;
        if (group.Fault is not null)
        {
            return true;
        }

        Restored++;
        Installed += _isFromPeer ? 1 : 0;
        _schedule = default;
        SnapshotManifest manifest = ended.File.Manifest;
        Size.Cover();
        Size.Bytes = manifest.MachineBytes;
        applier.Sessions.Restore(ended.Sessions);
        bool isValid = ended.AreSessionsValid;
        isValid &= Signed?.TryRestore(ended.Checkpoints.Span, manifest.Index) ?? true;
        isValid &= applier.Releases?.TryRestore(ended.Releases.Span, manifest.Index, ended.MachineError) ?? true;
        isValid &= group.Core.Install(manifest.Certificate, ended.Configuration, group.Outputs);
        if (!isValid)
        {
            group.Control.Fail(new EngineFault(
                $"the snapshot {ended.File.Name} of group '{group.Name}' carries a configuration or sessions that are "
                + $"unreadable at feature level {shard.Options.FeatureLevel}; use a newer "
                + "build, or restore this replica from its peers",
                null));
            return true;
        }

        if (!group.CommitProof.IsValid || group.CommitProof.Index < manifest.Index)
        {
            group.CommitProof = manifest.Certificate.CommitAtSnapshot;
        }

        applier.Restored(manifest.Index);
        group.RecordErasure(applier.Sessions.ErasedAt);
        Retention?.Restored(ended.File);
        OutcomeTrailer.Restore(applier, ended.File);
        return true;
    }

    private void Complete(SnapshotFile file) => End(new SnapshotResult
    {
        Index = file.Manifest.Index,
        StateDigest = file.Manifest.StateDigest,
        Bytes = file.Manifest.FileBytes,
        Certificate = TrimRule.Certify(shard, group, Transfer, Retention, file.Manifest),
    });

    private void Refuse(Refusal refusal) => End(new SnapshotResult { Refusal = refusal });

    private bool AcceptRequests()
    {
        if (!HasNewRequest)
        {
            return false;
        }

        Requests.Accept(group.Frontiers.Applied);
        _isRequested = true;
        _isUnsupported &= !Requests.HasWaiters;
        return true;
    }

    /// <summary>Callers do not wait for a blocked state machine, or for a first leader that does not come.</summary>
    private void RefuseIfBlocked()
    {
        if (_requests is not { HasWaiters: true })
        {
            return;
        }

        long leaderless = group.View.Sample.LeaderlessSinceNs;
        if (applier.IsStalled)
        {
            Requests.Reply(new SnapshotResult { Refusal = applier.BusyRefusal() });
        }
        else if ((group.Frontiers.Applied == 0 || applier.IsResuming) && _restoring is null
            && leaderless != 0 && shard.Now - leaderless >= group.LeaderlessTimeoutNs)
        {
            Refuse(BootstrapWait.Annotate(group, new Refusal(RefusalCode.NoLeader)));
        }
    }

    private void End(in SnapshotResult result)
    {
        if (result.IsTaken || _isUnsupported)
        {
            group.ClearProblem(LogEvent.SnapshotFailed);
        }

        _requests?.Reply(result);
        _isRequested = _requests is { HasWaiters: true };
    }
}
