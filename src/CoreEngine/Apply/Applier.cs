using System;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Releases;
using CoreEngine.Reads;
using CoreEngine.Storage;

namespace CoreEngine.Apply;

/// <summary>Applies committed entries in batches, runs queries between them, and completes their proposals.</summary>
/// <remarks>
/// An inline-safe state machine runs on the shard's thread and reads the entries in place. Any other runs on a worker
/// with a copy of the batch, one job at a time, so it never sees two threads.
/// </remarks>
internal sealed partial class Applier(
    ShardContext shard,
    GroupContext group,
    GroupProposals proposals,
    ReadScheduler reads,
    LogWindow window,
    ApplyMemoryPool memory) : IThreadPoolWorkItem
{
    private const int BatchBytesMax = 256 * 1024;
    private const int BatchesPerTurnMax = 8;
    private const int Idle = 0;
    private const int Running = 1;
    private const int Done = 2;

    private readonly BatchProgress _progress = new();
    private readonly StallClock _stall = new(group);
    private readonly IOffloadingMachine? _offloading =
        (group.Machine as ITypedMachine)?.Rows ?? group.Machine as IOffloadingMachine;
    private QueryBatch? _queries;
    private ApplyMemory? _memory;
    private int _copyLength;
    private ulong _first;
    private int _count;

    /// <summary>The batch's entry count if all its entries are commands without session or key; otherwise 0.</summary>
    private int _plain;
    private bool _repliesWanted;
    private bool _isHeld;
    private int _state;
    private Exception? _error;

    /// <summary>On a worker, the shard whose state machine this thread is running.</summary>
    [ThreadStatic]
    private static ShardContext? _inside;

    private bool? _isInline;

    /// <summary>Set once, when the group is assembled.</summary>
    internal ISnapshotGate Snapshots { get; set; } = null!;

    /// <inheritdoc cref="Snapshots"/>
    internal IApplyObserver Observer { get; set; } = null!;

    /// <summary>Set once, if the group has keys.</summary>
    internal OutcomeLog? Outcomes { get; set; }

    /// <summary>Set once, if the state machine is typed.</summary>
    internal ISnapshotSection? Releases { get; set; }

    /// <inheritdoc cref="Releases"/>
    internal IResultGate? Gate { get; set; }

    internal BatchStages Stages { get; set; } = new([]);

    /// <summary>Deduplicates commands before the state machine sees them.</summary>
    internal SessionStage Sessions { get; } = new() { Rows = (group.Machine as ITypedMachine)?.Rows };

    /// <summary>For the change feed. Null unless the state machine is typed, because no other can reject.</summary>
    internal IndexRuns? Rejected { get; } = group.Machine is ITypedMachine ? new() : null;

    /// <summary>Null unless the state machine has its own storage.</summary>
    internal PersistentStore? Store { get; } = group.Machine is IPersistentStateMachine own ? new(group, own) : null;

    /// <summary>Below this index the state is ahead of the log, and must not be read, captured or compared.</summary>
    internal ulong ResumeIndex => Store?.ResumeIndex ?? 0;

    internal bool IsResuming => group.Frontiers.Applied < ResumeIndex;

    private ProposalCompleter Completer => field ??= new ProposalCompleter(group, proposals, Sessions);

    /// <summary>The state machine's InlineSafe, as read in the first step.</summary>
    internal bool IsInline => _isInline == true;

    internal bool IsStalled => _stall.IsStalled;

    internal long StallDeadline => _stall.Deadline;

    /// <summary>Any thread, as an estimate.</summary>
    internal bool HasQueries => _queries?.Items.Count > 0;

    /// <summary>The first query with a worker whose caller still waits.</summary>
    internal IReadRequest? HeldQuery => _queries?.FirstAwaited(IsStalled);

    /// <summary>Applies and queries what it can now. Returns true if it did work or has more to do.</summary>
    internal bool Step()
    {
        if (_isInline is null && !TryReadInlineSafe())
        {
            return true;
        }

        if (group.Pause is { } pause)
        {
            _stall.MarkStalled();
            Queries.RefuseWaiting(pause.Refusal);
            return Volatile.Read(ref _state) == Done && FinishJob();
        }

        if (_stall.Tick(isBusy: BlocksQueries) is var hasBegun && IsStalled)
        {
            Queries.RefuseStalled(BusyRefusal(), hasBegun);
        }

        if (Snapshots.HoldsApply)
        {
            return Volatile.Read(ref _state) == Done && FinishJob();
        }

        return IsInline && IsIdle && !NeedsWorker ? StepInline() : StepOnWorker();
    }

    /// <summary>A worker is running the state machine, or the <see cref="Gate"/> holds its batch.</summary>
    internal bool IsRunning => Volatile.Read(ref _state) == Running || _isHeld;

    /// <summary>There is more to apply, and neither a worker nor a snapshot holds the state machine.</summary>
    internal bool HasMore => (group.Pause is null ? Next <= Last || Store is { HasWork: true } : !IsStalled)
        && !IsRunning && !Snapshots.HoldsApply;

    /// <summary>Queries run before the batch that was taken, so they must not see a version that it raises.</summary>
    private bool MayQuery => !(IsResuming && HasMore) && _progress.Rise is null && HasReads;

    private bool HasReads => !reads.IsEmpty || _queries is { HasPostponed: true };

    private QueryBatch Queries => _queries ??= new(group, reads, Sessions.Rows);

    private bool IsHalted => group.Fault is not null || group.Pause is not null;

    private bool NeedsWorker => _offloading?.NeedsWorker == true || Gate is { MayHold: true };

    private bool NeedsReplies => Outcomes is not null || proposals.Pending.Count + proposals.Forwarded > 0;

    private ulong Next => group.Frontiers.Applied + 1;

    /// <summary>
    /// The highest index that may be applied. Applying stops before a corrupt entry until it is repaired, and at the
    /// durable index while a snapshot is due, since a snapshot needs its entries to be durable.
    /// </summary>
    private ulong Last => ulong.Min(
        ulong.Min(group.Frontiers.Committed, group.Suffix.Holes.ReadableAfter(group.Frontiers.Applied)),
        Snapshots.IsDue ? group.Frontiers.Durable : Stages.Limit);

    /// <summary>The group stopped: queries held by a worker are refused, since it may never return.</summary>
    internal void Abandon(RefusalCode code)
    {
        Store?.Cancel();
        if (Volatile.Read(ref _state) == Done)
        {
            (_state, _isHeld) = (Idle, false);
            _queries?.Resume();
            ReturnMemory();
        }

        _queries?.Abandon(new Refusal(code), sparesRunning: false);
    }

    /// <summary>The shard's thread: no job is using the state machine or the session table.</summary>
    internal bool IsIdle => Volatile.Read(ref _state) == Idle;

    /// <summary>Any thread, at shutdown: makes the batch throw at its next entry.</summary>
    internal void Interrupt() => _progress.Interrupt();

    /// <summary>The batch that is being taken raises the application version.</summary>
    internal void MarkRise(VersionRise rise) => _progress.Rise = rise;

    internal Refusal BusyRefusal() => _stall.Refusal;

    /// <summary>Runs one job on a worker.</summary>
    public void Execute()
    {
        _inside = shard;
        if (Store is not null)
        {
            _ = Store.Held?.TryContinue() == true ? null : ExecuteAsync(Store);
            _inside = null;
            return;
        }

        try
        {
            _queries?.Run(mayPostpone: true);
            Apply(group.Fault is null ? _memory!.Copy.AsSpan(0, _copyLength) : default);
        }
        catch (Exception error)
        {
            // Handed to the shard's thread, which stops the group and names the entry.
            _error = error;
        }

        _inside = null;
        EndJob();
    }

    /// <summary>Whether this thread is a worker inside one of a shard's state machines.</summary>
    internal static bool IsInside(ShardContext owner) => _inside == owner;

    /// <summary>A snapshot has replaced the state up to an index.</summary>
    internal void Restored(ulong index)
    {
        Sessions.Rows?.Serve(null);
        Observer.Restored();
        Sessions.Suppressed.Reset(index);
        Rejected?.Reset(index);
        Completer.EndUnknown(index);
    }

    private void EndJob()
    {
        _queries?.CommandsEnded();
        shard.Calls.End(this);
        Volatile.Write(ref _state, Done);
        group.Control.Signal();
        shard.Calls.Wake(shard.Ring);
    }

    private bool TryReadInlineSafe()
    {
        try
        {
            _isInline = Store is null && (Sessions.Rows is not null || group.Machine.InlineSafe);
            return true;
        }
        catch (Exception error)
        {
            // Application code: only this group stops.
            group.Control.Fail(new EngineFault($"InlineSafe of group '{group.Name}' threw: {error.Message}", error));
            return false;
        }
    }

    private bool StepInline()
    {
        if (group.Frontiers.Applied == group.Frontiers.Committed && !reads.IsWaiting
            && _queries is not { HasPostponed: true })
        {
            return false;
        }

        group.InlineSince = shard.Now;
        _memory = memory.Rent();
        bool any = ApplyInline();
        if (!IsHalted && HasReads && Queries.Take())
        {
            _queries?.Run();
            _queries?.Resume();
            any = true;
        }

        ReturnMemory();
        group.InlineSince = 0;
        return any;
    }

    private bool ApplyInline()
    {
        bool any = false;
        for (int i = 0; i < BatchesPerTurnMax && !IsHalted && !NeedsWorker; i++)
        {
            ReadOnlySpan<byte> records = NextBatch();
            if (records.IsEmpty)
            {
                break;
            }

            any = true;
            _repliesWanted = NeedsReplies;
            try
            {
                Apply(records);
            }
            catch (Exception error)
            {
                // The application's state machine may throw anything; the group stops and names the index.
                Fail(error);
                return true;
            }

            Finish(records);
        }

        return any;
    }

    private bool StepOnWorker()
    {
        int state = Volatile.Read(ref _state);
        if (state == Running)
        {
            _queries?.HurryIf(Next <= Last);
            return false;
        }

        bool any = state == Done && FinishJob();
        if (IsHalted || !IsIdle)
        {
            return any;
        }

        if (any && (Snapshots.IsBusy || _offloading is not null))
        {
            // A slow state machine always has a next batch. Leave it idle for one turn, or no snapshot could begin.
            group.Control.Signal();
            return true;
        }

        return TryStartJob() || any;
    }

    private bool TryStartJob()
    {
        bool hadCommands = _copyLength > 0;
        ReadOnlySpan<byte> records = NextBatch();
        if (IsHalted)
        {
            return true;
        }

        bool queries = MayQuery && Queries.TakeBefore(!records.IsEmpty, hadCommands);
        Store?.Prepare(Queries.Items);
        if (records.IsEmpty && !queries && Store is not { HasWork: true })
        {
            return false;
        }

        _memory = memory.Rent();
        _memory.Take(records);
        _copyLength = records.Length;
        _repliesWanted = NeedsReplies;
        _offloading?.WorkerStarting();
        StartJob();
        return true;
    }

    private bool FinishJob()
    {
        _queries?.Resume();
        return Store?.Held is { IsWaiting: true } held ? TryResume(held) : TryFinishBatch();
    }

    private bool TryFinishBatch()
    {
        bool isReleased = _error is null && _copyLength > 0 && !(_isHeld && IsHalted)
            && Gate?.TryRelease(_first, _first + (ulong)_count - 1) != false;
        _isHeld = !isReleased && _error is null && _copyLength > 0 && !IsHalted;
        if (_isHeld)
        {
            return false;
        }

        _state = Idle;
        _offloading?.WorkerReturned();
        _stall.MarkFree();
        if (_error is not null)
        {
            Fail(_error);
            _error = null;
        }
        else if (isReleased)
        {
            Finish(_memory!.Copy.AsSpan(0, _copyLength));
        }

        ReturnMemory();
        return true;
    }

    /// <summary>The next contiguous committed entries, from memory or from the window read back from disk.</summary>
    private ReadOnlySpan<byte> NextBatch()
    {
        _count = 0;
        _plain = 0;
        _copyLength = 0;
        _progress.Rise = null;
        ulong next = Next;
        ulong last = Last;
        if (next > last || Store is { IsOpen: false })
        {
            return default;
        }

        _first = next;
        last = Store?.Held is null ? last : ulong.Min(last, next + CommandOutcome.Window - 1);
        ulong end = Observer.EndOfBatch(next, IsResuming ? ulong.Min(last, ResumeIndex) : last);
        if (next >= group.Suffix.FirstCached)
        {
            bool held = group.Suffix.TryRange(next, end, int.MaxValue, BatchBytesMax, out SuffixRange range);
            Invariant.Holds(held);
            _count = range.Count;
            _plain = next >= group.Suffix.FastPathFrom ? range.Count : 0;
            return Stages.Take(group.Suffix.Bytes(range), _plain > 0, ref _count);
        }

        if (window.TryRange(next, end, out ReadOnlySpan<byte> records, out int count))
        {
            _count = count;
            return Stages.Take(records, arePlain: false, ref _count);
        }

        window.Start(next, last);
        return default;
    }

    private void Apply(ReadOnlySpan<byte> records)
    {
        if (records.IsEmpty)
        {
            return;
        }

        _memory!.Replies.Clear();
        _progress.Index = _first;
        _progress.Restored = _memory!.Restored;
        Stages.Executing();
        Sessions.Apply(group.Machine, records, _progress, _memory!.Replies, _repliesWanted, int.Min(_plain, _count));
        Executed(records);
    }

    private void Executed(ReadOnlySpan<byte> records)
    {
        if (!records.IsEmpty && _first + (ulong)_count - 1 is var last && last >= ResumeIndex)
        {
            Observer.Executed(records, last);
            Stages.Executed(last);
        }
    }

    private void ReturnMemory()
    {
        memory.Return(_memory!);
        _memory = null;
    }

    private void Finish(ReadOnlySpan<byte> records)
    {
        ulong last = _first + (ulong)_count - 1;
        Sessions.Rows?.Serve(null);
        group.Core.Applied(last, group.Outputs);
        shard.Counters.Applied += _count;
        Sessions.RecordSuppressed(group.Frontiers.Trimmed);
        if (Rejected is not null)
        {
            Store?.ForgetUnmarked(Rejected);
            _memory!.Replies.RecordRejections(Rejected, group.Frontiers.Trimmed);
        }

        Outcomes?.Add(ulong.Max(_first, ResumeIndex + 1), last, _memory!.Replies);
        Snapshots.Applied(records);
        Completer.Complete(records, last, _memory!.Replies);
        Observer.Applied(records, last);
        Stages.Applied();
    }

    private void Fail(Exception error)
    {
        // A durable machine can fail while it opens, before any batch.
        if (Store?.Fault is null && _first > 0 && Stages.TryHandle(error, _first + (ulong)_count - 1))
        {
            return;
        }

        string where = Store is null ? "at" : "in the batch that starts at";
        group.Control.Fail(Store?.Fault ?? new EngineFault(
            $"the state machine of group '{group.Name}' threw {where} index {_progress.Index}: "
            + $"{error.Message.TrimEnd('.')}; the group has stopped here to prevent divergence; fix the cause and "
            + "restart", error));
    }
}
