using System;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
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
    private const int BatchesMax = 64;
    private const int ImmediateMax = 32 * 1024;
    private const int RefreshHeartbeats = 20;

    private static readonly int Classes = Enum.GetValues<ReadClass>().Length;

    private readonly List<ReadBatch> _batches = [];
    private readonly List<(IReadRequest Request, Refusal Refusal)> _now = [];
    private readonly long _heartbeatNs = ShardContext.Nanoseconds(shard.Options.Heartbeat);
    private IndexedReads? _indexed;
    private ulong _nextId;
    private long _refreshUntil = long.MinValue;
    private long _refreshAt = long.MaxValue;
    private bool _isRefreshing;

    internal ReadInbox Inbox { get; } = new();

    /// <summary>Nothing can become ready, so an idle group needs no memory for queries.</summary>
    internal bool IsEmpty => _batches.Count == 0 && _indexed is null && _now.Count == 0;

    /// <summary>Whether any read is waiting.</summary>
    internal bool IsWaiting => _batches.Count - (_isRefreshing ? 1 : 0) > 0 || _indexed?.Count > 0 || _now.Count > 0;

    /// <summary>False while reads must stay in the queue. The loop must not poll for them, or it would spin.</summary>
    internal bool HasSpace => _batches.Count < BatchesMax && _now.Count < ImmediateMax;

    /// <summary>When the next turn is needed. Monotonic nanoseconds.</summary>
    internal long Deadline => long.Min(
        _indexed?.DeadlineNs ?? long.MaxValue, long.Min(ApplyDeadlineNs, _isRefreshing ? long.MaxValue : _refreshAt));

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

    // Created on first use: most groups of a large shard serve no reads.
    private FreshnessTracker Freshness => field ??= new(group.Options.Lease?.Clock ?? ClockBound.Default);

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

    /// <summary>Dequeues reads into batches. Returns true if there were any.</summary>
    internal bool Drain()
    {
        if (!Inbox.HasQueued || !HasSpace)
        {
            return false;
        }

        while (Inbox.TryDequeue(out IReadRequest? request))
        {
            Classify(request!);
        }

        // Only reads dequeued in the same turn share a batch: a later one may need a later round.
        Array.Clear(OpenBatches);
        return true;
    }

    /// <summary>Requests read indexes for new batches. Like proposals, batches wait for a leader.</summary>
    internal void RequestHeld()
    {
        RefreshIfDue();
        long expiredBefore = shard.Now - shard.LeaderlessTimeoutNs;
        for (int i = 0; i < _batches.Count; i++)
        {
            ReadBatch batch = _batches[i];
            if (!batch.IsRequested && !batch.HasResult && (HasLeaderFor(batch) || batch.WaitsSince <= expiredBefore))
            {
                batch.IsRequested = true;
                batch.RequestedTerm = group.Core.Status.Term;
                batch.RequestedNs = shard.Now;
                group.Core.Read(batch.Id, group.Outputs, KindOf(batch.Class));
            }
        }
    }

    /// <summary>Processes the core's read results of this turn.</summary>
    internal void ReceiveResults()
    {
        foreach (ref readonly ReadOutcome outcome in group.Outputs.Reads)
        {
            ReadBatch? batch = Find(outcome.ReadId);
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
                Freshness.Record(outcome.Proof, batch.RequestedNs);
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
            ready.Add(refusal.Code != RefusalCode.None ? new ReadyRead(request, ReadResult.Refused(refusal))
                : request.Level.Level == ReadLevel.Stale ? CompleteStale(request)
                : new ReadyRead(request, ReadProofs.Local(group, AgeOf(shard.Now))));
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

            bool isDue = batch.HasResult && batch.Class != ReadClass.Refresh
                && (!batch.IsGranted || batch.Index <= applied + SlackOf(batch, applied));
            if (isDue)
            {
                MoveTo(ready, batch);
                _batches.RemoveAt(i);
                FreeBatches.Push(batch);
            }
        }

        return ready.Count > 0;
    }

    /// <summary>
    /// Rechecks a read against the current clock after it has run, so that a paused process cannot reply under an
    /// expired lease or understate the state's age (Raft S50).
    /// </summary>
    internal void CheckAgain(in ReadyRead read)
    {
        if (!read.Point.IsGranted)
        {
            return;
        }

        switch (read.Point.Certificate.Proof)
        {
            case ReadProof.Lease when !group.HoldsLease(shard.FreshNow()):
                read.Request.Run(group.Machine, LeaseLost());
                break;
            case ReadProof.ClosedTimestamp:
                long ageNs = Freshness.AgeNs(read.CurrentNs, shard.FreshNow());
                bool isFresh = (ulong)ageNs <= read.Request.Level.Amount;
                read.Request.Relabel(
                    isFresh ? ReadProofs.Aged(read.Point, ageNs) : ReadProofs.TooOld(ageNs, read.Request.Level));
                break;
            default:
                break;
        }
    }

    /// <summary>The group stopped or stalled: every read that waits here or in the queue is refused.</summary>
    internal void DrainRefused(in Refusal refusal, Completions completions)
    {
        var point = ReadResult.Refused(refusal);
        foreach (ReadBatch batch in _batches)
        {
            while (batch.TryTake(out IReadRequest? request))
            {
                request.Run(group.Machine, point);
                completions.Add(request);
            }
        }

        foreach ((IReadRequest request, _) in _now)
        {
            request.Run(group.Machine, point);
            completions.Add(request);
        }

        _batches.Clear();
        _now.Clear();
        _isRefreshing = false;
        _refreshAt = long.MaxValue;
        _refreshUntil = long.MinValue;
        _indexed?.Refuse(group, point, completions);
        while (Inbox.TryDequeue(out IReadRequest? request))
        {
            request!.Run(group.Machine, point);
            completions.Add(request);
        }
    }

    private static ReadKind KindOf(ReadClass kind) => kind switch
    {
        ReadClass.Lease => ReadKind.Lease,
        ReadClass.Key => ReadKind.Key,
        _ => ReadKind.Barrier,
    };

    private bool HasLeaderFor(ReadBatch batch) =>
        group.Core.Status is { Leader: not 0 } status && status.Term != batch.RequestedTerm;

    /// <summary>Reads that a change of leader has interrupted wait for the next leader, as new ones would.</summary>
    private bool TryHoldAgain(ReadBatch batch, RefusalCode code)
    {
        bool isHeld = code is RefusalCode.NoLeader or RefusalCode.NotLeader
            && batch.Class is not (ReadClass.Refresh or ReadClass.Lease)
            && shard.Now - batch.WaitsSince < shard.LeaderlessTimeoutNs;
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

    private static ulong SlackOf(ReadBatch batch, ulong applied) =>
        batch.Class == ReadClass.Entries ? ulong.Min(batch.Slack, ulong.MaxValue - applied) : 0;

    private void Classify(IReadRequest request)
    {
        Read read = request.Level;
        switch (read.Level)
        {
            case ReadLevel.Local:
                _now.Add((request, default));
                break;
            case ReadLevel.AtLeast or ReadLevel.AsOf when IndexedReads.IsLost(group, read):
                _now.Add((request, new Refusal(RefusalCode.NoHistory, read.Amount)));
                break;
            case ReadLevel.AtLeast or ReadLevel.AsOf:
                long timeoutNs = read.TimeoutNs != 0 ? read.TimeoutNs : shard.LeaderlessTimeoutNs;
                if (!(_indexed ??= new()).TryAdd(request, shard.Now + timeoutNs))
                {
                    _now.Add((request, new Refusal(RefusalCode.QueueFull, (ulong)_indexed.Count)));
                }

                break;
            case ReadLevel.Stale:
                ClassifyStale(request);
                break;
            case ReadLevel.StaleEntries:
                ReadBatch lax = Open(ReadClass.Entries, shard.Now);
                lax.Slack = ulong.Min(lax.Slack, read.Amount);
                lax.Add(request);
                break;
            default:
                Open(ClassOf(read), shard.Now).Add(request);
                break;
        }
    }

    /// <summary>On a leader without a lease, a single-key lease read uses the stronger quorum round.</summary>
    private ReadClass ClassOf(in Read read)
    {
        bool isPerKey = read.HasKey && group.Machine is IKeyedMachine;
        return read.Level != ReadLevel.Lease ? isPerKey ? ReadClass.Key : ReadClass.Barrier
            : isPerKey && group.Core.Status.Role == Role.Leader && !group.HoldsLease(shard.Now) ? ReadClass.Key
            : ReadClass.Lease;
    }

    private void ClassifyStale(IReadRequest request)
    {
        if (_refreshUntil < shard.Now)
        {
            _refreshAt = shard.Now + _heartbeatNs;
        }

        _refreshUntil = shard.Now + (RefreshHeartbeats * _heartbeatNs);
        if (TryStale(request, out _))
        {
            _now.Add((request, default));
        }
        else
        {
            Open(ReadClass.Stale, shard.Now).Add(request);
        }
    }

    /// <summary>Serves a bounded-staleness read if the state is known to be recent enough.</summary>
    private bool TryStale(IReadRequest request, out ReadyRead ready)
    {
        ready = default;
        if (!Freshness.TryFind(group.Frontiers.Applied, out ReadCertificate proof, out long currentNs))
        {
            return false;
        }

        long ageNs = Freshness.AgeNs(currentNs, shard.Now);
        if ((ulong)ageNs > request.Level.Amount)
        {
            return false;
        }

        ready = new ReadyRead(request, ReadProofs.Stale(group, proof, ageNs), currentNs);
        return true;
    }

    private TimeSpan? AgeOf(long nowNs) =>
        Freshness.TryFind(group.Frontiers.Applied, out _, out long currentNs)
            ? TimeSpan.FromTicks((Freshness.AgeNs(currentNs, nowNs) / 100) + 1)
            : null;

    /// <summary>Refreshes the state's known age once per heartbeat while bounded-staleness reads arrive.</summary>
    private void RefreshIfDue()
    {
        if (shard.Now < _refreshAt || _isRefreshing)
        {
            return;
        }

        _refreshAt = shard.Now < _refreshUntil ? shard.Now + _heartbeatNs : long.MaxValue;
        if (_refreshAt != long.MaxValue && group.Core.Status.Leader != 0 && HasSpace)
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
            ready.Add(batch.Class == ReadClass.Stale ? CompleteStale(request)
                : !batch.IsGranted ? new ReadyRead(request, ReadResult.Refused(batch.Refusal))
                : batch.Class == ReadClass.Lease && !group.HoldsLease(shard.Now)
                    ? new ReadyRead(request, LeaseLost())
                    : new ReadyRead(request, ReadProofs.Granted(group, batch, request.Level, applied)));
        }
    }

    /// <summary>Grants or refuses a bounded-staleness read by the state's age, even if its barrier failed.</summary>
    private ReadyRead CompleteStale(IReadRequest request)
    {
        if (TryStale(request, out ReadyRead ready))
        {
            return ready;
        }

        bool isKnown = Freshness.TryFind(group.Frontiers.Applied, out _, out long currentNs);
        long ageNs = isKnown ? Freshness.AgeNs(currentNs, shard.Now) : 0;
        return new ReadyRead(request, ReadProofs.TooOld(ageNs, request.Level));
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

    private ReadBatch? Find(ulong id)
    {
        foreach (ReadBatch batch in _batches)
        {
            if (batch.Id == id)
            {
                return batch;
            }
        }

        return null;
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
