using System;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Guarantees;
using CoreEngine.Protocol;
using CoreEngine.Threading;

namespace CoreEngine.Reads;

/// <summary>
/// Batches each turn's reads into a few requests to the protocol core, and releases them once their read index is
/// applied. <see cref="Read"/> describes the levels.
/// </summary>
/// <remarks>Shard's thread only. Batches in flight are bounded here, and reads by the group's queue.</remarks>
internal sealed class ReadScheduler(ShardContext shard, GroupContext group)
{
    /// <summary>Beyond this many in flight, batches are paced, so that the rest last for a long round trip.</summary>
    private const int UnpacedBatches = 64;
    private const int BatchesMax = 160;
    private const long PaceNs = 10_000_000;
    private const int ImmediateMax = 32 * 1024;

    private static readonly int Classes = Enum.GetValues<ReadClass>().Length;

    private readonly List<ReadBatch> _batches = [];
    private readonly List<(IReadRequest Request, Refusal Refusal)> _now = [];
    private IndexedReads? _indexed;

    /// <summary>The reads that found every batch in use. They wait here, where their deadlines are seen.</summary>
    private ReadBatch? _backlog;
    private ulong _nextId;
    private RefreshSchedule? _refreshes;
    private bool _isRefreshing;

    internal ReadInbox Inbox { get; } = new();

    /// <summary>Nothing can become ready, so an idle group needs no memory for queries.</summary>
    internal bool IsEmpty => _batches.Count == 0 && _indexed is null && _now.Count == 0 && Backlogged == 0;

    /// <summary>Whether any read is waiting.</summary>
    internal bool IsWaiting =>
        _batches.Count - (_isRefreshing ? 1 : 0) > 0 || _indexed?.Count > 0 || _now.Count > 0 || Backlogged > 0;

    /// <summary>Whether <see cref="Drain"/> can take reads. The loop must not poll for others, or it would
    /// spin.</summary>
    internal bool CanDrain => (Inbox.HasQueued || (Backlogged > 0 && HasFreeBatch)) && _now.Count < ImmediateMax;

    /// <summary>When the next turn is needed. Monotonic nanoseconds.</summary>
    internal long Deadline => long.Min(
        long.Min(_indexed?.DeadlineNs ?? long.MaxValue, CallerDeadlineNs),
        long.Min(long.Min(ApplyDeadlineNs, RefreshDueNs), BacklogDueNs));

    /// <summary>Whether a batch is waiting for a leader, which each turn must check for.</summary>
    internal bool IsHeld
    {
        get
        {
            foreach (ReadBatch batch in _batches)
            {
                if (!batch.IsRequested && !batch.HasResult)
                {
                    return true;
                }
            }

            return false;
        }
    }

    /// <summary>When the oldest read here arrived; long.MaxValue for none. Those in the backlog came later.</summary>
    internal long OldestSinceNs => IsEmpty ? long.MaxValue : long.Min(
        ArrivalOf(_batches.FirstRead()),
        long.Min(ArrivalOf(_indexed?.Oldest), ArrivalOf(_now.Count > 0 ? _now[0].Request : null)));

    // Created on first use: most groups of a large shard serve no reads.
    internal StaleReads Stale => field ??= new(group);

    private long RefreshDueNs => _isRefreshing || _refreshes is null ? long.MaxValue : _refreshes.DueNs;

    private bool HasFreeBatch => shard.Now >= NextBatchNs;

    private long BacklogDueNs => Backlogged > 0 ? NextBatchNs : long.MaxValue;

    private long NextBatchNs => _batches.Count < UnpacedBatches ? shard.Now
        : _batches.Count < BatchesMax ? _batches[^1].WaitsSince + PaceNs
        : long.MaxValue;

    private int Backlogged => _backlog?.Count ?? 0;

    private Stack<ReadBatch> FreeBatches => field ??= new();

    private ReadBatch?[] OpenBatches => field ??= new ReadBatch?[Classes];

    /// <summary>
    /// When the oldest batch with a read index times out. A partitioned or removed replica may never apply that index.
    /// </summary>
    private long ApplyDeadlineNs
    {
        get
        {
            foreach (ReadBatch batch in _batches)
            {
                if (batch.HasResult)
                {
                    return batch.WaitsSince + shard.ProposalTimeoutNs;
                }
            }

            return long.MaxValue;
        }
    }

    /// <summary>The earliest deadline of a read in a batch or in the backlog.</summary>
    private long CallerDeadlineNs
    {
        get
        {
            long deadlineNs = _backlog?.DeadlineNs ?? long.MaxValue;
            foreach (ReadBatch batch in _batches)
            {
                deadlineNs = long.Min(deadlineNs, batch.DeadlineNs);
            }

            return deadlineNs;
        }
    }

    /// <summary>When a read was dequeued; long.MaxValue for null. Monotonic nanoseconds.</summary>
    internal long ArrivalOf(IReadRequest? read) =>
        read is null ? long.MaxValue : read.DeadlineNs - TimeoutOf(read.Level);

    /// <summary>Dequeues reads into batches. Returns true if there were any.</summary>
    internal bool Drain()
    {
        if (!CanDrain)
        {
            return false;
        }

        bool mayBatch = HasFreeBatch;
        while (mayBatch && _backlog is not null && _backlog.TryTake(out IReadRequest? waiting))
        {
            Classify(waiting, waiting.Level, mayBatch);
        }

        while (Inbox.TryDequeue(out IReadRequest? request))
        {
            Read read = request!.Level;
            request.DeadlineNs = shard.Now + TimeoutOf(read);
            if (read.Level == ReadLevel.Stale || read.HasStaleFallback)
            {
                _refreshes ??= new(ShardContext.Nanoseconds(shard.Options.Heartbeat));
                _refreshes.NoteRead(read, shard.Now);
            }

            Classify(request, read, mayBatch);
        }

        // Only reads dequeued in the same turn share a batch: a later one may need a later round.
        Array.Clear(OpenBatches);
        return true;
    }

    /// <summary>Requests read indexes for new batches. Like proposals, batches wait for a leader.</summary>
    internal void RequestHeld()
    {
        RefreshIfDue();
        long expiredBefore = shard.Now - group.LeaderlessTimeoutNs;
        for (int i = 0; i < _batches.Count; i++)
        {
            ReadBatch batch = _batches[i];
            if (!batch.IsRequested && !batch.HasResult && (HasLeaderFor(batch) || batch.WaitsSince <= expiredBefore))
            {
                batch.IsRequested = true;
                batch.RequestedTerm = group.Core.Status.Term;
                batch.RequestedNs = shard.Now;
                group.Core.Read(batch.Id, group.Outputs, batch.Kind);
            }
        }
    }

    /// <summary>Processes the core's read results of this turn.</summary>
    internal void ReceiveResults()
    {
        foreach (ref readonly ReadOutcome outcome in group.Outputs.Reads)
        {
            ReadBatch? batch = _batches.WithId(outcome.ReadId);
            if (batch is null || TryHoldAgain(batch, outcome.Refusal.Code))
            {
                continue;
            }

            batch.HasResult = true;
            batch.Index = outcome.Index;
            batch.Proof = outcome.Proof;
            batch.Refusal = BootstrapWait.Annotate(group, outcome.Refusal);
            if (batch.IsGranted && outcome.LimboLast > 0)
            {
                DeferTouched(batch, outcome.LimboLast);
            }
            else if (batch.IsGranted && outcome.Proof.Proof == ReadProof.QuorumBarrier)
            {
                Stale.Record(outcome.Proof, batch.RequestedNs);
            }

            if (batch.Class == ReadClass.Refresh)
            {
                _isRefreshing = false;
                _batches.Remove(batch);
                FreeBatches.Push(batch);
            }
        }
    }

    /// <summary>Moves the reads whose point is applied, or refused, to <paramref name="ready"/>.</summary>
    internal bool TryTakeReady(List<ReadyRead> ready)
    {
        foreach ((IReadRequest request, Refusal refusal) in _now)
        {
            ready.Add(refusal == default ? Immediate(request) : new ReadyRead(request, ReadResult.Refused(refusal)));
        }

        _now.Clear();
        _indexed?.TakeReady(group, group.HasLeft ? long.MaxValue : shard.Now, ready);
        ulong applied = group.Frontiers.Applied;
        for (int i = _batches.Count - 1; i >= 0; i--)
        {
            ReadBatch batch = _batches[i];
            bool isLate = batch.HasResult && batch.IsGranted
                && shard.Now - batch.WaitsSince >= shard.ProposalTimeoutNs;
            if (isLate && batch.Index > applied + SlackOf(batch, applied))
            {
                batch.Refusal = new Refusal(RefusalCode.NotReached, applied, batch.Index);
            }

            bool isDue = batch.HasResult
                && (!batch.IsGranted || batch.Index <= applied + SlackOf(batch, applied));
            if (isDue)
            {
                MoveTo(ready, batch);
            }

            Expire(batch, ready);
            if (batch.IsAbandoned)
            {
                _batches.RemoveAt(i);
                FreeBatches.Push(batch);
            }
        }

        Expire(_backlog, ready);
        Stale.FallBackRefused(ready, shard.Now);
        DisputedReads.Refuse(group, ready);
        return ready.Count > 0;
    }

    /// <summary>
    /// Rechecks a read against the current clock after it has run, so that a paused process cannot reply under an
    /// expired lease or understate the state's age (Raft S50).
    /// </summary>
    internal void CheckAgain(in ReadyRead read)
    {
        ReadResult point;
        switch (read.Point.Certificate.Proof)
        {
            case ReadProof.Lease when !group.HoldsLease(shard.FreshNow()):
                point = Stale.FallBack(read.Request, LeaseLost().Refusal, shard.FreshNow()).Point;
                break;
            case ReadProof.ClosedTimestamp:
                point = Stale.Recheck(read, shard.FreshNow());
                break;
            case ReadProof.None when read.Point.IsDegraded:
                point = Stale.FallBack(read.Request, read.Point.DegradedBy, shard.FreshNow()).Point;
                break;
            default:
                return;
        }

        read.Request.Relabel(point);
        shard.Counters.ReadsDegraded += point.IsDegraded ? 1 : 0;
    }

    /// <summary>The group stopped or stalled: every read that waits here or in the queue is refused.</summary>
    internal void DrainRefused(in Refusal refusal, Completions completions)
    {
        var point = ReadResult.Refused(refusal);
        foreach (ReadBatch batch in _batches)
        {
            batch.Refuse(group.Machine, point, completions);
        }

        _backlog?.Refuse(group.Machine, point, completions);
        foreach ((IReadRequest request, _) in _now)
        {
            request.Run(group.Machine, point);
            completions.Add(request, request.Mode);
        }

        _batches.Clear();
        _now.Clear();
        _isRefreshing = false;
        _refreshes = null;
        _indexed?.Refuse(group, point, completions);
        while (Inbox.TryDequeue(out IReadRequest? request))
        {
            request!.Run(group.Machine, point);
            completions.Add(request, request.Mode);
        }
    }

    private long TimeoutOf(in Read read) =>
        read.TimeoutNs != 0 ? read.TimeoutNs : long.Max(shard.ProposalTimeoutNs, shard.LeaderlessTimeoutNs);

    private bool HasLeaderFor(ReadBatch batch) =>
        group.Core.Status is { Leader: not 0 } status && status.Term != batch.RequestedTerm;

    /// <summary>Reads that a change of leader has interrupted wait for the next leader, as new ones would.</summary>
    private bool TryHoldAgain(ReadBatch batch, RefusalCode code)
    {
        bool isHeld = code is RefusalCode.NoLeader or RefusalCode.NotLeader
            && batch.Class is not (ReadClass.Refresh or ReadClass.Lease)
            && shard.Now - batch.WaitsSince < group.LeaderlessTimeoutNs;
        if (isHeld)
        {
            // The same leader may become reachable again, unless it has reported that it no longer leads.
            (batch.IsRequested, batch.RequestedTerm) =
                (false, code == RefusalCode.NotLeader ? batch.RequestedTerm : null);
        }

        return isHeld;
    }

    private ReadResult LeaseLost() =>
        ReadResult.Refused(new Refusal(RefusalCode.LeaseNotHeld, group.Core.Status.Leader));

    private ulong SlackOf(ReadBatch batch, ulong applied) =>
        batch.Class == ReadClass.Entries && !group.IsReplaying
        && (batch.SlackAgeNs == Recency.AnyAge || Stale.IsWithin(batch.SlackAgeNs, shard.Now))
            ? ulong.Min(batch.Slack, ulong.MaxValue - applied)
            : 0;

    private void Classify(IReadRequest request, in Read read, bool mayBatch)
    {
        if (read.Level is ReadLevel.AtLeast or ReadLevel.AsOf || (read.Level == ReadLevel.Local && group.IsReplaying))
        {
            AddIndexed(request, read);
        }
        else if (read.Level == ReadLevel.Local
            || (read.Level == ReadLevel.Stale && Stale.IsWithin(read.MaxAgeNs, shard.Now)))
        {
            _now.Add((request, default));
        }
        else if (mayBatch)
        {
            Open(ClassOf(read), shard.Now).Add(request, read);
        }
        else if (Backlogged < ReadInbox.Capacity)
        {
            (_backlog ??= new()).Add(request);
        }
        else
        {
            _now.Add((request, new Refusal(RefusalCode.QueueFull, ReadInbox.Capacity)));
        }
    }

    private void AddIndexed(IReadRequest request, in Read read)
    {
        bool needsNoLeader = read.Level == ReadLevel.Local
            && (group.ServedFrom <= group.Frontiers.Committed || group.Configuration.Members.Length == 1);
        long deadlineNs = read.TimeoutNs != 0 || needsNoLeader ? request.DeadlineNs
            : long.Max(shard.Now + group.LeaderlessTimeoutNs, read.Level == ReadLevel.Local ? group.EmptyUntilNs : 0);
        if (IndexedReads.IsLost(group, read))
        {
            _now.Add((request, new Refusal(RefusalCode.NoHistory, read.Amount)));
        }
        else if (!(_indexed ??= new()).TryAdd(request, deadlineNs))
        {
            // Tokens from the future must not crowd out those that need no wait.
            bool isReached = read.Amount <= group.Frontiers.Applied;
            _now.Add((request, isReached ? default : new Refusal(RefusalCode.QueueFull, (ulong)_indexed.Count)));
        }
    }

    /// <summary>On a leader without a lease, a single-key lease read uses the stronger quorum round.</summary>
    private ReadClass ClassOf(in Read read)
    {
        if (Stale.ReliesOnWrongClock(read))
        {
            return ReadClass.Barrier;
        }

        bool isPerKey = read.HasKey && group.Machine is IKeyedMachine;
        return read.Level == ReadLevel.Stale ? ReadClass.Stale
            : read.Level == ReadLevel.StaleEntries ? ReadClass.Entries
            : read.Level != ReadLevel.Lease ? isPerKey ? ReadClass.Key : ReadClass.Barrier
            : isPerKey && group.Core.Status.Role == Role.Leader && !group.HoldsLease(shard.Now) ? ReadClass.Key
            : ReadClass.Lease;
    }

    private void RefreshIfDue()
    {
        if (shard.Now < RefreshDueNs)
        {
            return;
        }

        bool isWanted = _refreshes!.TryAdvance(shard.Now);
        if (isWanted && group.Core.Status.Leader != 0 && HasFreeBatch)
        {
            _isRefreshing = true;
            _ = Make(ReadClass.Refresh, shard.Now);
        }
    }

    private void MoveTo(List<ReadyRead> ready, ReadBatch batch)
    {
        ulong applied = group.Frontiers.Applied;
        while (batch.TryTake(out IReadRequest? request))
        {
            // A bounded-staleness read is decided by the state's age, even if its barrier failed.
            Read read = request.Level;
            ready.Add(batch.Class == ReadClass.Stale ? Immediate(request)
                : !batch.IsGranted ? new ReadyRead(request, ReadResult.Refused(batch.Refusal))
                : read.MaxAgeNs != 0 && batch.Class != ReadClass.Barrier
                    ? Stale.ByAge(request, read.MaxAgeNs, shard.Now, (uint)read.Amount)
                : batch.Class == ReadClass.Lease && !group.HoldsLease(shard.Now)
                    ? new ReadyRead(request, LeaseLost())
                    : new ReadyRead(request, ReadProofs.Granted(group, batch, read, applied)));
        }
    }

    /// <summary>Decides a read that needs no read index.</summary>
    private ReadyRead Immediate(IReadRequest request) => request.Level.Level switch
    {
        ReadLevel.Local => new(request, Stale.Local(shard.Now)),
        ReadLevel.Stale => Stale.ByAge(request, request.Level.MaxAgeNs, shard.Now),
        _ => new(request, IndexedReads.ResultOf(group, request.Level, group.Frontiers.Applied)),
    };

    /// <summary>Ends the reads of a batch whose own deadline has passed. The others keep waiting.</summary>
    private void Expire(ReadBatch? batch, List<ReadyRead> ready)
    {
        if (batch is null || shard.Now < batch.DeadlineNs)
        {
            return;
        }

        batch.DeadlineNs = long.MaxValue;
        for (int left = batch.Count; left > 0 && batch.TryTake(out IReadRequest? request); left--)
        {
            if (shard.Now < request.DeadlineNs)
            {
                batch.Add(request);
                continue;
            }

            ready.Add(request.Level.Level == ReadLevel.Stale
                ? Immediate(request)
                : new ReadyRead(request, ReadResult.Refused(batch.Overdue(group, TimeoutOf(request.Level)))));
        }
    }

    /// <summary>Defers reads whose key an undecided entry may touch until the leader's no-op commits.</summary>
    private void DeferTouched(ReadBatch batch, ulong limboLast)
    {
        var machine = (IKeyedMachine)group.Machine;
        ReadBatch? deferred = null;
        for (int left = batch.Count; left > 0 && batch.TryTake(out IReadRequest? request); left--)
        {
            if (LimboRegion.MayTouch(group.Suffix, batch.Index + 1, limboLast, machine, request.Level.Key))
            {
                deferred ??= Make(ReadClass.Barrier, shard.Now);
                deferred.Add(request);
            }
            else
            {
                batch.Add(request);
            }
        }

        batch.IsPerKey = true;
    }

    private ReadBatch Open(ReadClass kind, long nowNs) => OpenBatches[(int)kind] ??= Make(kind, nowNs);

    private ReadBatch Make(ReadClass kind, long nowNs)
    {
        ReadBatch batch = FreeBatches.Count > 0 ? FreeBatches.Pop() : new ReadBatch();
        batch.Reset(++_nextId, kind, nowNs);
        _batches.Add(batch);
        return batch;
    }
}
