using System;
using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Releases;

/// <summary>Keeps the replicas of a typed group equal across releases of the application: executes the ledger's
/// entries, and pauses a replica that cannot have the group's state.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise.</remarks>
internal sealed partial class GroupReleases : IGroupStage, ISnapshotSection
{
    private readonly GroupContext _group;
    private readonly IReleasedMachine _machine;
    private readonly Applier _applier;
    private readonly GroupRuntime _runtime;
    private readonly ReleaseOutbox _outbox;
    private readonly ReleaseNegotiation _negotiation;
    private readonly StateComparison _comparison;
    private readonly RebuildRequests _rebuilds;
    private readonly ResultCheck _results;
    private readonly RestingSnapshots? _resting;
    private readonly int _version;
    private readonly SkippedEntries _skipped;
    private readonly CommandFaults _faults;
    private readonly SkipWindow _window;
    private readonly TableMove _move;
    private ReleaseLedger _ledger = new();

    /// <summary>A snapshot should cover this index soon, so that a replay need not pass it again; 0 if none.</summary>
    private ulong _snapshotAfter;

    internal GroupReleases(GroupRuntime runtime, IReleasedMachine machine, SkippedEntries skipped, ReplayRecord replay)
    {
        GroupContext group = runtime.Context;
        (_runtime, _group, _machine, _applier) = (runtime, group, machine, runtime.Applier);
        _version = machine.Version;
        _skipped = skipped;
        _faults = new CommandFaults(group, machine, skipped, Pause);
        Calls = machine.Rows is null ? null : new(group, skipped.Marker);
        Gate = machine.Attach(
            text => group.Report(LogEvent.CommandFailed, text), _faults.Skips, group.Options.ProposalsMax);
        _outbox = new ReleaseOutbox(group, runtime.Driver);
        (_window, _move) = (new(group, _applier, skipped, _outbox), new(runtime, machine, _outbox));
        _negotiation = new(group, machine, Gate, _outbox, _move, MayAnyonePropose, AcceptsSecret);
        var outcomes = new RecentOutcomes(machine, replay.Outcomes);
        _comparison = new(group, _outbox, _applier.Store is null && replay.Path is not null ? replay : null);
        _results = new ResultCheck(runtime, outcomes, replay, _outbox, _negotiation, _comparison, Pause);
        (machine.Outcomes, _applier.Gate) = group.Options.DigestEvery == 0 ? default : (outcomes, _results);
        _results.Start(skipped);
        _resting = _applier.Store is null ? new(group, runtime.Snapshots, machine, _comparison) : null;
        runtime.DelaysStop = _resting is null ? null : () => _resting.DelaysStop(Announcement);
        _rebuilds = new RebuildRequests(group, runtime.Snapshots, _outbox, runtime.Driver);
        _snapshotAfter = _skipped.LastIndex;
        (_applier.Releases, _applier.Sessions.Rewritten) = (this, new(machine, Gate.Respell));
        _applier.Stages = _applier.Stages.With(this);
        if (group.Options.Replaces is { } faulted)
        {
            _ = Rebuild(faulted.Frontiers.Committed);
        }
    }

    /// <summary>Set if the batch that was taken last raises the application version.</summary>
    private VersionRise? Rise { get; set; }

    private FailedRises Rises => _negotiation.Rises;

    /// <summary>That of this start; null if there is none yet.</summary>
    private LedgerMember? Announcement => _negotiation.IsAnnounced ? _ledger.Find(_group.Shard.Replica) : null;

    /// <summary>Any thread.</summary>
    internal CommandGate Gate { get; }

    /// <summary>Null unless commands run only at the leader.</summary>
    internal CallMarker? Calls { get; }

    /// <summary>Any thread: the replica has just started, and a higher version may follow at once.</summary>
    internal bool MayRaiseVersion => !Gate.IsOpen && _negotiation.Version > _machine.Rules.Version;

    public bool Screens => true;

    /// <summary>Any thread.</summary>
    internal int DeclaredVersion => _version;

    /// <summary>Any thread.</summary>
    internal int ActiveVersion => _negotiation.VersionOfState(_ledger.Version);

    /// <summary>Any thread.</summary>
    internal bool IsServing => _negotiation.IsCaughtUp && _group.Pause is null;

    /// <summary>Any thread: a state is compared before it is copied. With HotStuff, a quorum signs it instead.
    /// </summary>
    internal bool ChecksSource =>
        _ledger.IsStrict && _group.Options is { Protocol.CertifiesSnapshots: false, DigestEvery: not 0 };

    /// <summary>Any thread.</summary>
    internal bool IsHashing => _comparison.IsHashing;

    /// <summary>This replica has run every command up to this index, and skipped none.</summary>
    internal ulong RanIndex => ulong.Max(_group.RanIndex, ulong.Min(_skipped.FirstIndex - 1, _group.Frontiers.Applied));

    public long Deadline => _outbox.Deadline;

    /// <inheritdoc cref="RebuildRequests.Open"/>
    internal Dictionary<uint, ulong> Rebuilds => _rebuilds.Open;

    /// <summary>Any thread. Null unless the state machine is typed.</summary>
    internal static GroupReleases? Of(GroupRuntime runtime) => runtime.Stages.Find<GroupReleases>();

    /// <summary>Replicas pause at a command that they cannot read, so none may reach the log.</summary>
    public ReadOnlySpan<byte> Screen(ReadOnlySpan<byte> command, scoped in EntryIdentity identity, out Refusal refusal)
    {
        refusal = _group.Pause?.Refusal ?? (identity.Kind == EntryFlags.SessionControl ? default : _move.Refusal);
        if (refusal.Code != RefusalCode.None || identity.Kind == EntryFlags.SessionControl)
        {
            return command;
        }

        // Once commands run only at the leader, it rejects what it cannot read. An empty one would be a sweep.
        if (_applier.Sessions.Rows is RowMachine { HasBegun: true } && !command.IsEmpty && !Gate.HasOtherReaders)
        {
            return command;
        }

        ReadOnlySpan<byte> screened = Gate.Screen(command, out refusal);
        if (screened != command && identity.Kind != EntryFlags.None)
        {
            _applier.Sessions.Rewritten!.Add(identity, command, screened);
        }

        return screened;
    }

    /// <summary>An entry about releases forms a batch of its own, unless the replica pauses or stops at it.</summary>
    public ReadOnlySpan<byte> Take(ReadOnlySpan<byte> records, bool arePlain, scoped ref int count)
    {
        Rise = null;
        _results.FollowMembers();
        if (_applier.Store is { HasOutlivedLog: true })
        {
            _ = Rebuild(_applier.ResumeIndex, "because its database is from an earlier data directory or snapshot");
            WakeUp();
            count = 0;
            return default;
        }

        records = _window.Take(records, _ledger, ref count);
        if (arePlain)
        {
            _comparison.Count(count);
            return records;
        }

        int length = 0;
        int commands = 0;
        for (count = 0; length < records.Length; count++)
        {
            ReadOnlySpan<byte> rest = records[length..];
            var flags = (EntryFlags)RecordHeader.Read(rest).Flags;
            bool isControl = (flags & EntryFlags.Key) == EntryFlags.SessionControl;
            if (isControl && ReleaseEntry.IsIn(rest, out Entry entry)
                && !_results.MayJoinBatch(entry.Payload, RecordHeader.IndexOf(rest)))
            {
                if (count == 0 && TryExecute(entry, RecordHeader.IndexOf(rest), RecordHeader.TermOf(rest)))
                {
                    (count, length) = (1, RecordHeader.SizeAt(rest, out _));
                }

                break;
            }

            if ((flags & EntryFlags.Executed) != 0 && _machine.Rows is null)
            {
                _faults.MeetResult(RecordHeader.IndexOf(rest), isNext: count == 0);
                break;
            }

            commands += isControl || (flags & EntryFlags.OwnMask) != 0 ? 0 : 1;
            length += RecordHeader.SizeAt(rest, out _);
        }

        _comparison.Count(commands);
        return records[..length];
    }

    public void Executing()
    {
        if (Rise is { } rise)
        {
            _machine.Raise(rise);
        }
    }

    public void Executed(ulong last)
    {
        _skipped.Executed(last);
        _comparison.TakeUncaptured()?.Capture(_applier.Sessions.DigestWithoutReplies);
        _results.Executed();
    }

    public void Applied()
    {
        if (Rise is { } rise)
        {
            Rises.Finish(rise, _ledger, _negotiation.IsCaughtUp);
            _ = _results.PauseIfUnsupported();
            Publish();
        }
    }

    public bool TryHandle(Exception error, ulong lastIndex) => _faults.TryHandle(error, Rise, lastIndex);

    public ReadOnlyMemory<byte> Capture() => _ledger.Capture();

    public bool TryRestore(ReadOnlySpan<byte> section, ulong index, Exception? error)
    {
        if (ReleaseLedger.Read(section) is not { } ledger)
        {
            return false;
        }

        bool isHealed = index >= _group.Pause?.SnapshotIndexMin;
        _results.Restored(isHealed);
        if (isHealed)
        {
            _group.Pause = null;
            _group.ClearProblem(LogEvent.ReplicaPaused);
            Divergence.Clear(_group);
            _group.Report(LogEvent.RepairCompleted, $"the state was rebuilt from a peer's snapshot at index {index}");
            _negotiation.Rebuilt(index);
        }

        _ledger = ledger;
        ulong copiedAt = _group.Options.Protocol.CertifiesSnapshots ? 0 : _group.CopiedAt;
        _comparison.Restored(ledger, copiedAt, _applier.Store?.HasSkippedSnapshot == true);
        Publish();
        if (ActiveVersion > _version)
        {
            Pause(ledger.RaisedAt, index + 1, Rises.Unsupported(ActiveVersion, ledger.RaisedAt));
        }
        else if (error is not null)
        {
            Pause(index + 1, index + 1, $"its snapshot cannot be restored, so it waits for a peer's: {error.Message}");
        }

        return true;
    }

    public bool BeforeProposals()
    {
        _outbox.BeginTurn(mayAppend: !(_group.Shard.IsLogFull && _runtime.IsLeader));
        _results.Step();
        if (_group.IsClosing)
        {
            return _outbox.HasProposed;
        }

        _runtime.Driver.RequestLevel(FeatureLevels.Secrets);
        _negotiation.AnnounceIfMoving();
        _rebuilds.Step(_ledger);
        if (_group.Pause is { } pause)
        {
            Gate.Refuse(pause.Refusal, isFinal: false);
            _negotiation.Withdraw(_ledger);
            return _outbox.HasProposed;
        }

        _negotiation.Step(_ledger, _comparison.HasData);
        _window.Step(_ledger, _negotiation.IsAnnounced ? _negotiation.Members : []);
        if (_ledger.IsStrict && _negotiation.IsAnnounced && Gate.IsOpen)
        {
            _comparison.Propose(_ledger, _negotiation.Members, _rebuilds.HeldSince, _results.IsMixed);
        }

        _resting?.TakeIfIdle(Announcement, _outbox);
        if (_runtime.Snapshots.Signed?.Agreement is { } agreement)
        {
            _negotiation.EqualizeSnapshots(agreement, _ledger);
        }

        _snapshotAfter = ulong.Max(_snapshotAfter, _negotiation.TakeRise());
        if (_snapshotAfter != 0 && Gate.IsOpen && _group.Frontiers.Applied >= _snapshotAfter)
        {
            _rebuilds.EnsureSnapshot(_snapshotAfter);
            _snapshotAfter = 0;
        }

        return _outbox.HasProposed;
    }

    /// <summary>Any thread: calls <see cref="Rebuild"/> in the group's next turn.</summary>
    internal Task<ulong> RebuildAsync()
    {
        var done = new TaskCompletionSource<ulong>(TaskCreationOptions.RunContinuationsAsynchronously);
        _runtime.Inbox.Post(
            () => done.SetResult(Rebuild(_group.Frontiers.Committed)),
            reason => done.SetException(new InvalidOperationException($"The rebuild did not start: {reason}")));
        return done.Task;
    }

    /// <summary>Pauses until a peer's snapshot has replaced the state. Returns the lowest index that will do.</summary>
    /// <param name="committed">No later entry has reached the state machine.</param>
    internal ulong Rebuild(ulong committed, string reason = "as requested")
    {
        ulong index = ulong.Max(committed + 1, _group.Pause?.SnapshotIndexMin ?? 0);
        _group.Pause = new ApplyPause(index, index) { IsRequested = true };
        _group.SetProblem(LogEvent.ReplicaPaused, $"this replica has paused to be rebuilt from a peer, {reason}");
        return index;
    }

    /// <inheritdoc cref="StateComparison.CompareAfter"/>
    internal void CompareAfter(ulong index) => _comparison.CompareAfter(index);

    /// <inheritdoc cref="StateComparison.ReportedAfter"/>
    internal LedgerMember[] ReportedAfter(ulong index) => _comparison.ReportedAfter(index);

    public void Stop(Refusal refusal)
    {
        Gate.Refuse(refusal, isFinal: true);
        _comparison.Cancel();
        _skipped.Marker.Close(isInUse: _applier.IsRunning);
        _results.Close();
    }

    /// <returns>False if the replica has paused or stopped, and must not apply the entry.</returns>
    private bool TryExecute(in Entry record, ulong index, ulong term)
    {
        if (ReleaseEntry.Read(record.Payload) is not { } entry || !Counts(entry, record.Origin.Replica))
        {
            return true;
        }

        if (entry.Action == ReleaseAction.Raise)
        {
            return TryRaise(entry, new CommandContext(index, term, record.Stamp) { ApplicationVersion = entry.Value });
        }

        if (entry.Action >= ReleaseAction.Confirm)
        {
            return _results.TryPass(entry, index);
        }

        if (entry.Action == ReleaseAction.Announce)
        {
            _results.Announced(entry, index);
        }

        _ledger.Execute(entry, index);
        _comparison.TrackCopy(_ledger);
        switch (entry.Action)
        {
            case ReleaseAction.Announce when entry.Value == 0:
                _rebuilds.Close(entry.Replica);
                break;
            case ReleaseAction.Activate when _ledger.IsUnverified:
            case ReleaseAction.EndSkip:
                // A replay of older entries would compare their replies' bytes with a later release's, or need a token.
                _snapshotAfter = ulong.Max(_snapshotAfter, index);
                break;
            case ReleaseAction.Activate:
                SnapshotDatabaseAfter(index);
                break;
            case ReleaseAction.Compare:
                _comparison.Begin(index, record.Stamp, _negotiation.IsCaughtUp && index >= _applier.ResumeIndex);
                break;
            case ReleaseAction.Report when index > _applier.ResumeIndex:
                return TryContinue(_comparison.Verify(_ledger, _negotiation.IsCaughtUp, _rebuilds.IsHolding), index);
            case ReleaseAction.Report:
                _comparison.RecallDispute(_ledger);
                break;
            case ReleaseAction.Rebuild when _negotiation.IsCaughtUp:
                _rebuilds.Received(entry, index, ChecksSource, _comparison.IsDisputed);
                break;
        }

        Publish();
        return true;
    }

    private bool TryRaise(ReleaseEntry entry, CommandContext context)
    {
        if (_skipped.TrySkipAlone(context))
        {
            _ledger.SkipRaise(context.Index);
        }
        else if (_negotiation.VersionOfState(entry.Value) > _version && !_results.VotesOnRises)
        {
            Pause(
                context.Index,
                context.Index,
                $"{Rises.Unsupported(entry.Value, context.Index)}. Only if entering it failed on every replica, "
                + _faults.SkipAdvice(context));
        }
        else if (new VersionRise(_ledger.Version, context) is var rise && _faults.TryEnter(rise))
        {
            SnapshotDatabaseAfter(context.Index);
            Rise = rise;
            _applier.MarkRise(Rise);
            _ledger.Execute(entry, context.Index);
            Rises.Begin();
        }

        Publish();
        return _group.Pause is null && _group.Fault is null;
    }

    /// <summary>A lost database is then rebuilt from a snapshot, and not by a later release's schema and migrations.
    /// </summary>
    private void SnapshotDatabaseAfter(ulong index) =>
        _snapshotAfter = _applier.Store is null ? _snapshotAfter : ulong.Max(_snapshotAfter, index);

    private bool TryContinue(string? divergence, ulong index)
    {
        if (divergence is null)
        {
            _comparison.PublishReports(_ledger);
            WakeUp();
        }
        else if (_group.Options.Rebuild)
        {
            Pause(index, index, $"{divergence}; it is being rebuilt from a peer");
        }
        else
        {
            Divergence.Stop(
                _group,
                $"this replica of group '{_group.Name}' has stopped because {divergence}. Nothing was deleted, and a "
                + "restart may not clear this. Find what is not deterministic or what a release has changed, then "
                + $"start this replica once with {_group.Options.RebuildAdvice}");
        }

        return divergence is null;
    }

    private void Pause(ulong index, ulong snapshotIndexMin, string reason) =>
        Pause(index, snapshotIndexMin, asksPeers: false, reason);

    private void Pause(ulong index, ulong snapshotIndexMin, bool asksPeers, string reason)
    {
        ulong stored = _applier.Store is { IsOpen: true } store ? store.ResumeIndex : 0;
        _group.Pause = _group.Pause is { IsRequested: true } requested
            ? requested
            : new ApplyPause(index, ulong.Max(snapshotIndexMin, stored + 1)) { IsRequested = asksPeers };
        _group.SetProblem(LogEvent.ReplicaPaused, $"this replica has paused, and only replicates: {reason}");
        WakeUp();
    }

    /// <summary>Passes the ledger's state on. No thread is inside the state machine.</summary>
    private void Publish()
    {
        _machine.Rules = new ApplyRules(_ledger.IsStrict, _ledger.Version, _ledger.IsSorted)
        {
            Secret = _ledger.Secret,
            IsNewGroup = _group.IsNew == true,
            KeepsOldSql = _ledger.MayHaveOldEngine,
            SortsReplies = !_ledger.MayHaveOldEngine && _group.Options.Keys is not null,
            HasUnsignedReplies = _group.Options.Keys is null,
        };
        (_applier.Sessions.IsStrict, _applier.Sessions.StartsKeyClock) = (_ledger.IsStrict, _ledger.Secret is not null);
        _applier.Sessions.RepliesKeptAfter = _ledger.RepliesKeptAfter;
        _negotiation.LedgerChanged(_ledger);
        _window.LedgerChanged(_ledger);
        _results.LedgerChanged(_ledger);
        WakeUp();
    }

    /// <summary>Entries are applied after <see cref="BeforeProposals"/>, so it needs another turn.</summary>
    private void WakeUp()
    {
        _group.Control.Signal();
        _group.Shard.TurnAgain = true;
    }
}
