using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Threading;

namespace CoreEngine.Feed;

/// <summary>Hands a group's applied entries to its feed consumers. It exists once the group has had one.</summary>
/// <remarks>
/// While there are consumers, the shard copies newly applied records into batches that they share, and wakes those
/// that wait at most once per <see cref="WakeIntervalNs"/>. A consumer that lags gets its own copy from the log's cache
/// or the disk. The shard keeps nothing for a consumer but its pending request.
/// </remarks>
internal sealed class GroupFeed(GroupRuntime runtime, GroupContext group, FeedBudget budget) : IGroupStage
{
    internal const int ConsumersMax = 4096;

    private const long WakeIntervalNs = 10_000_000;
    private const int WakeBytes = 2 * 1024 * 1024;
    private const long IdleNs = 1_000_000_000;

    /// <summary>Guards the following fields, of which only the shard writes the last three.</summary>
    private readonly Lock _lock = new();
    private readonly RecentBatches _recent = new();
    private readonly List<Waiter> _waiters = [];

    /// <summary>Weak, so that an enumerator that was never disposed loses its place when it is collected.</summary>
    private readonly HashSet<WeakReference<FeedEnumerator>> _consumers = [];
    private bool _wasRead;
    private Refusal _stopped;
    private bool _isCopying;
    private ulong _copied;

    /// <summary>The round of the <see cref="QuorumWatch"/> that runs for the waiting consumers, or null.</summary>
    private Task<Refusal>? _confirmation;

    private ulong _appliedAtRound;
    private FeedLoad? _load;
    private bool _hasRequest;
    private ulong _announced;
    private long _unannouncedBytes;
    private long _wakeAt;
    private long _idleAt = long.MaxValue;

    internal FeedOrigin Origin { get; } = FeedOrigin.Of(group);

    internal FeedSnapshots Snapshots { get; } = new(group, budget);

    internal IWorkers Workers => group.Shard.Workers;

    /// <summary>A disk read is in flight or waits to start, so the group takes part in every turn.</summary>
    public bool IsBusy => _load is not null || Snapshots.IsBusy;

    /// <summary>Monotonic nanoseconds.</summary>
    public long Deadline => long.Min(HasUnannounced ? _wakeAt : long.MaxValue, long.Min(_idleAt, Snapshots.Deadline));

    /// <summary>Shard's thread.</summary>
    internal FeedOrigin CurrentOrigin => Origin with { ConfigEpoch = group.CommitProof.ConfigEpoch };

    /// <summary>The applied records that the log's cache must keep because they wait to fill a batch.</summary>
    public int KeptBytes => _isCopying ? FeedBatch.BytesMax : 0;

    private bool HasUnannounced => _isCopying && group.Frontiers.Applied > _announced;

    /// <summary>Any thread. Null until the group has had a consumer.</summary>
    internal static GroupFeed? Of(GroupRuntime runtime) => runtime.Stages.Find<GroupFeed>();

    /// <summary>Any thread.</summary>
    internal static GroupFeed Open(GroupRuntime runtime) =>
        runtime.Stages.GetOrAdd(() => new GroupFeed(runtime, runtime.Context, runtime.Loop.Service<FeedBudget>()));

    /// <summary>Any thread: the consumers, and the applied entries that the slowest has yet to read.</summary>
    internal (int Consumers, long Lag) Measure()
    {
        ulong applied = group.View.Read().Frontiers.Applied;
        lock (_lock)
        {
            _ = _consumers.RemoveWhere(IsCollected);
            long? lag = _consumers.Max(it => it.TryGetTarget(out FeedEnumerator? one) ? one.Lag(applied) : (long?)null);
            return (_consumers.Count, lag ?? 0);
        }
    }

    /// <summary>Any thread: gives a consumer a place, which it keeps until it leaves.</summary>
    /// <exception cref="FeedException">All places are taken.</exception>
    internal void Join(WeakReference<FeedEnumerator> place)
    {
        lock (_lock)
        {
            if (_consumers.Count == ConsumersMax && _consumers.RemoveWhere(IsCollected) == 0)
            {
                throw new FeedException(new Refusal(RefusalCode.TooManyFeedConsumers, ConsumersMax));
            }

            _ = _consumers.Add(place);
        }
    }

    /// <summary>Any thread.</summary>
    internal void Leave(WeakReference<FeedEnumerator>? place)
    {
        lock (_lock)
        {
            _ = place is not null && _consumers.Remove(place);
        }
    }

    /// <summary>Any thread: runs an action in the next turn, in which the group takes part.</summary>
    /// <param name="action">Runs on the shard's thread.</param>
    /// <param name="refuse">Runs instead if the group has stopped.</param>
    internal void Post(Action action, Action<Refusal>? refuse = null) => runtime.Loop.Requests.Add(
        () =>
        {
            group.Control.Signal();
            if (group.IsStopped(out Refusal refusal))
            {
                refuse?.Invoke(refusal);
                return;
            }

            action();
        },
        () => refuse?.Invoke(new Refusal(RefusalCode.Closing)));

    /// <summary>Any thread: computes a result on the shard's thread.</summary>
    internal ValueTask<T?> CallAsync<T>(Func<T> call, CancellationToken cancellationToken)
    {
        var done = new FeedCompletion<T>(Workers);
        Post(() => done.Complete(call()), done.Refuse);
        return done.WaitAsync(cancellationToken);
    }

    /// <summary>Any thread: waits until the entry after an index is applied.</summary>
    /// <param name="needsQuorum">The wait fails if a quorum does not confirm that nothing newer is committed.</param>
    /// <returns>A batch that holds it, or null if it has been trimmed or cannot be read.</returns>
    internal async ValueTask<FeedBatch?> ReadAsync(ulong after, bool needsQuorum, CancellationToken cancellationToken)
    {
        Waiter waiter;
        bool needsShard;
        lock (_lock)
        {
            _wasRead = true;
            if (_recent.Take(after) is { } batch)
            {
                return batch;
            }

            if (_stopped.Code != RefusalCode.None)
            {
                throw new FeedException(_stopped);
            }

            needsShard = !_isCopying || after < _copied || group.HasLeft;
            _waiters.Add(waiter = new Waiter(after, needsQuorum, new(Workers)) { IsAtEnd = !needsShard });
            needsShard |= needsQuorum && _confirmation is null;
        }

        if (needsShard)
        {
            Post(() => _hasRequest = true, Refuse);
        }

        try
        {
            return await waiter.Done.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            lock (_lock)
            {
                _ = _waiters.Remove(waiter);
            }

            throw;
        }
    }

    /// <summary>Shard's thread: checks a position against the committed log.</summary>
    /// <returns>NoHistory if it is from an earlier history and trimmed, so that only a snapshot is safe.</returns>
    internal (Refusal Refusal, ulong Committed) Check(FeedPosition position)
    {
        (LogSuffix log, ulong committed) = (group.Suffix, group.Frontiers.Committed);
        if (group.Configuration.Find(group.Shard.Replica) is { Kind: MemberKind.Witness })
        {
            return (new Refusal(RefusalCode.WitnessServesNothing), committed);
        }

        if (position.Index > committed)
        {
            var notReached = new Refusal(RefusalCode.NotReached, group.Frontiers.Applied, position.Index);
            return (group.HasLeft ? group.Removal : notReached, committed);
        }

        // Terms never fall, which is all that is known about trimmed entries.
        ulong term = log.TermAt(ulong.Max(position.Index, log.BaseIndex));
        RefusalCode code = position.Term == 0 || position.Term == term ? RefusalCode.None
            : position.Index >= log.BaseIndex || position.Term > term ? RefusalCode.ForeignFeedPosition
            : HistoryTerms.MayPrecede(position.Term, term) ? RefusalCode.None
            : RefusalCode.NoHistory;
        return (new Refusal(code, position.Index), committed);
    }

    /// <summary>Runs after the applier and before snapshots can trim. Returns true if any work was done.</summary>
    public bool AfterApply()
    {
        long now = group.Shard.Now;
        if (_confirmation?.IsCompleted ?? _hasRequest)
        {
            Confirm();
        }

        bool isWakeDue = Copy(now);
        FeedLoad? loaded = _load?.TryFinish() == true ? _load : null;
        bool any = isWakeDue || _hasRequest || loaded is not null;
        if (any)
        {
            (_hasRequest, _idleAt) = (false, long.Min(_idleAt, now + IdleNs));
            _load = loaded is null ? _load : null;
            Serve(isWakeDue, loaded);
        }
        else if (group.HasLeft)
        {
            Serve(false, null);
        }

        // The count is read without the lock; a stale value only delays the release.
        if (now >= _idleAt || (_isCopying && _consumers.Count == 0))
        {
            ReleaseIfIdle(now);
        }

        return Snapshots.Step() || any;
    }

    /// <summary>After a failed round, refuses the consumers that have all that is applied here. Starts the next round
    /// if any still waits.</summary>
    private void Confirm()
    {
        Refusal refusal = _confirmation?.GetAwaiter().GetResult() ?? default;

        // A replica that works off a backlog has a quorum, and keeps delivering.
        bool isCatchingUp = refusal.Code == RefusalCode.NotReached && group.Frontiers.Applied > _appliedAtRound;
        _appliedAtRound = group.Frontiers.Applied;
        lock (_lock)
        {
            if (refusal.Code != RefusalCode.None && !isCatchingUp)
            {
                _waiters.FindAll(IsStale).ForEach(waiter => waiter.Done.Refuse(refusal));
                _ = _waiters.RemoveAll(IsStale);
            }

            _confirmation = _waiters.Exists(static it => it.NeedsQuorum) ? QuorumWatch.ConfirmAsync(runtime) : null;
        }

        bool IsStale(Waiter waiter) => waiter.NeedsQuorum && waiter.After >= group.Frontiers.Applied;
    }

    /// <summary>Copies applied entries while there are consumers. Returns true if they must be woken.</summary>
    private bool Copy(long now)
    {
        if (_hasRequest && !_isCopying)
        {
            lock (_lock)
            {
                (_isCopying, _copied, _announced, _wakeAt) = (true, group.Frontiers.Applied, 0, now);
            }
        }

        bool isWakeDue = HasUnannounced && (now >= _wakeAt || _unannouncedBytes >= WakeBytes);
        if (_isCopying)
        {
            CopyApplied(isEverything: isWakeDue || runtime.Applier.Snapshots.IsBusy);
        }

        if (isWakeDue)
        {
            (_announced, _unannouncedBytes, _wakeAt) = (_copied, 0, now + WakeIntervalNs);
        }

        return isWakeDue;
    }

    /// <summary>The group has stopped.</summary>
    public void Stop(Refusal refusal)
    {
        _load?.Close();
        _load = null;
        Snapshots.Stop(refusal);
        Refuse(refusal);
    }

    private static bool IsCollected(WeakReference<FeedEnumerator> place) => !place.TryGetTarget(out _);

    private void Refuse(Refusal refusal)
    {
        Waiter[] waiters;
        lock (_lock)
        {
            (_stopped, waiters) = (refusal, [.. _waiters]);
            _waiters.Clear();
            _recent.Clear();
        }

        foreach (Waiter waiter in waiters)
        {
            waiter.Done.Refuse(refusal);
        }
    }

    private void CopyApplied(bool isEverything)
    {
        (LogSuffix log, ulong applied) = (group.Suffix, group.Frontiers.Applied);
        while (_copied < applied && (isEverything || _copied + 1 < log.FirstCached
            || log.BytesAfter(_copied) - log.BytesAfter(applied) >= FeedBatch.BytesMax))
        {
            // Entries that are not in memory are skipped here, and read on request.
            FeedBatch? batch = TryCopyCached(_copied, applied);
            _unannouncedBytes += batch?.Bytes ?? 0;
            lock (_lock)
            {
                _copied = batch?.Last ?? applied;
                if (batch is not null)
                {
                    _recent.Add(batch, _consumers.Count);
                }
            }
        }
    }

    private FeedBatch? TryCopyCached(ulong after, ulong last)
    {
        last = ulong.Min(last, group.Suffix.Holes.ReadableAfter(after));
        return group.Suffix.TryRange(after + 1, last, int.MaxValue, FeedBatch.BytesMax, out SuffixRange range)
            ? Copy(group.Suffix.Bytes(range), after + (ulong)range.Count)
            : null;
    }

    private FeedBatch Copy(ReadOnlySpan<byte> records, ulong last)
    {
        Invariant.Holds(last <= group.Frontiers.Applied);
        return new FeedBatch(records, last, runtime.Applier, CurrentOrigin);
    }

    private void Serve(bool isWakeDue, FeedLoad? loaded)
    {
        List<(Waiter Waiter, FeedBatch? Batch)> served = [];
        lock (_lock)
        {
            int kept = 0;
            for (int i = 0; i < _waiters.Count; i++)
            {
                Waiter waiter = _waiters[i];
                waiter.IsAtEnd = waiter.After >= _copied || (waiter.IsAtEnd && !isWakeDue);
                if (group.HasLeft && waiter.After >= group.Frontiers.Applied)
                {
                    waiter.Done.Refuse(group.Removal);
                }
                else if (!waiter.IsAtEnd && TryRead(waiter.After, loaded, out FeedBatch? batch))
                {
                    served.Add((waiter, batch));
                }
                else
                {
                    _waiters[kept++] = waiter;
                }
            }

            _waiters.RemoveRange(kept, _waiters.Count - kept);
        }

        foreach ((Waiter waiter, FeedBatch? batch) in served)
        {
            waiter.Done.Complete(batch);
        }
    }

    /// <returns>False if the caller must wait for the disk.</returns>
    private bool TryRead(ulong after, FeedLoad? loaded, out FeedBatch? batch)
    {
        bool isLoaded = loaded?.After == after;
        batch = isLoaded ? loaded!.Result : _recent.Take(after) ?? TryCopyCached(after, _copied);
        ulong last = ulong.Min(_copied, group.Suffix.Holes.ReadableAfter(after));

        // Recovery counts the first entry as trimmed once there is a snapshot, although it may still be on the disk.
        bool isTrimmed = after < group.Frontiers.Trimmed && group.Frontiers.Trimmed > 1;
        if (batch is not null || isLoaded || last == after || isTrimmed)
        {
            return true;
        }

        _load ??= new FeedLoad(group, budget, after, last, Copy);
        return false;
    }

    private void ReleaseIfIdle(long now)
    {
        lock (_lock)
        {
            _wasRead &= _consumers.Count > 0;
            _idleAt = _wasRead ? now + IdleNs : long.MaxValue;
            if (!_wasRead)
            {
                _recent.Clear();
                _isCopying = _waiters.Count > 0;
            }

            _wasRead = false;
        }
    }

    private sealed class Waiter(ulong after, bool needsQuorum, FeedCompletion<FeedBatch> done)
    {
        internal ulong After => after;

        internal bool NeedsQuorum => needsQuorum;

        internal FeedCompletion<FeedBatch> Done => done;

        /// <summary>It waits for new entries, and is served only at the next wake-up.</summary>
        internal bool IsAtEnd { get; set; }
    }
}
