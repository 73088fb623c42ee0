using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Decides which effects a leader sends next, and when it retries or parks one. Time and chance are arguments.
/// </summary>
/// <remarks>A key is in at most one call at a time. Its next effect follows as soon as the sink has acknowledged the
/// previous one, without waiting for that acknowledgement to commit. The schedule cannot see where a sink sends a key,
/// so it sorts keys by their <see cref="Standing"/>, and limits the failures of each standing separately.</remarks>
internal sealed class DeliverySchedule(
    EffectBacklog backlog, OutboxOptions options, int batchSize, int concurrency, int callsMax, Prng random)
{
    private const int BatchBytesMax = 4 * 1024 * 1024;
    private const int AbandonedPerKeyMax = 2;
    private const int EarlyRetriesMax = 3;
    private const int RememberedKeysMax = 4096;
    private const int RememberedKeyCharsMax = 256;

    private readonly Dictionary<string, Lane> _lanes = new(StringComparer.Ordinal);
    private readonly PriorityQueue<Lane, TimeSpan> _timers = new();
    private readonly DeliveryQueue<Lane>[] _queues =
        [.. Enum.GetValues<Standing>().Select(_ => new DeliveryQueue<Lane>(options, batchSize, concurrency))];

    /// <summary>Keys that were healthy when they ran out of effects.</summary>
    private readonly HashSet<string> _remembered = new(StringComparer.Ordinal);
    private readonly CallSlots _slots = new(concurrency, callsMax, options.DeliveryTimeout);
    private int _turn;
    private long _successes;

    /// <summary>The sink has asked for no call before this time.</summary>
    private TimeSpan _heldUntil;

    private enum Standing
    {
        Healthy,
        Untried,

        /// <summary>Its latest call succeeded, but took more than a hundredth of the timeout.</summary>
        Slow,

        /// <summary>It has begun to fail, perhaps by chance.</summary>
        Retrying,
        Failing,
    }

    private enum LaneState
    {
        Idle,
        Ready,
        Waiting,

        /// <summary>In a call, or its parking is not committed yet.</summary>
        Busy,
    }

    /// <summary>What the group has yet to record. It holds at most two reports per pending effect.</summary>
    internal Queue<(string Key, DeliveryReport Report)> Reports { get; } = new();

    /// <summary>When <see cref="TakeBatch"/> could next return something, if nothing else happens.</summary>
    internal TimeSpan NextDue(TimeSpan now)
    {
        TimeSpan next = _timers.TryPeek(out _, out TimeSpan due) ? due : TimeSpan.MaxValue;
        for (int index = 0; index < _queues.Length; index++)
        {
            TimeSpan opens = CanCall((Standing)index, now) ? _queues[index].OpensAt
                : _queues[index].Keys.Count > 0 ? _slots.At(now).NextFree
                : TimeSpan.MaxValue;
            next = opens < next ? opens : next;
        }

        return new(long.Max(next.Ticks, long.Max(now.Ticks, _heldUntil.Ticks)));
    }

    /// <summary>Looks at a key again after the backlog has changed.</summary>
    internal void Refresh(string key, TimeSpan now)
    {
        if (!_lanes.TryGetValue(key, out Lane? lane))
        {
            _lanes.Add(key, lane = new Lane(key));
            lane.Standing = _remembered.Remove(key) ? Standing.Healthy : Standing.Untried;
        }

        if (lane is { State: LaneState.Busy } or { State: LaneState.Ready, Standing: not Standing.Failing })
        {
            return;
        }

        (StoredEffect? next, bool isEmpty) = backlog.Read(
            (pending, _) => (pending.After(key, lane.Delivered).FirstOrDefault(), pending.HeadOf(key) is null));
        if (lane.State != LaneState.Idle && ReferenceEquals(next, lane.Awaited))
        {
            return;
        }

        lane.Node?.List?.Remove(lane.Node);
        lane.State = LaneState.Idle;
        if (isEmpty)
        {
            Forget(lane);
        }
        else if (next is { Parking: null })
        {
            // An operator's retry does not wait behind the keys that keep failing.
            lane.Standing = lane.Standing == Standing.Failing ? Standing.Retrying : lane.Standing;
            MakeReady(lane);
        }
        else if (next is { Parking.IsRejected: false })
        {
            (lane.Standing, lane.Retries, lane.Failures) = (Standing.Failing, 0, 0);
            Wait(lane, next, now + (options.ParkedRetryInterval * Jitter()));
        }
    }

    /// <summary>Lets a key continue after its call, or after its parking has committed.</summary>
    internal void Release(string key, TimeSpan now)
    {
        _lanes[key].State = LaneState.Idle;
        Refresh(key, now);
    }

    /// <summary>Returns the effects for one call, with those of each key adjacent; or none.</summary>
    internal List<StoredEffect> TakeBatch(TimeSpan now)
    {
        WakeDueLanes(now);
        while (now >= _heldUntil && ChooseQueue(now) is { } queue)
        {
            if (Fill(queue, now) is { Count: > 0 } batch)
            {
                queue.Start(now, mayHang: queue == _queues[(int)Standing.Untried] && _slots.HasLateCall(now));
                _slots.Add(now, queue == _queues[(int)Standing.Healthy]);
                return batch;
            }
        }

        return [];
    }

    /// <param name="abandoned">The call, if it has ignored its cancellation and is still running.</param>
    internal void Complete(List<StoredEffect> batch, DeliveryResult result, Task? abandoned, TimeSpan now)
    {
        if (batch.Count == 0)
        {
            return;
        }

        TimeSpan elapsed = Account(batch, result, now);
        foreach (IGrouping<string, StoredEffect> run in batch.GroupBy(static effect => effect.Key))
        {
            Lane lane = _lanes[run.Key];
            if (abandoned is not null)
            {
                (lane.Abandoned ??= []).Add(abandoned);
            }

            if (result.Status == DeliveryStatus.Applied)
            {
                lane.Delivered = run.Last().Position;
                lane.Standing = elapsed > options.DeliveryTimeout / 100 ? Standing.Slow : Standing.Healthy;
                _slots.KeepsReserve |= lane.Standing == Standing.Healthy;
                Reports.Enqueue((lane.Key, new(lane.Delivered, result.SinkCount) { Database = result.Database }));
                Release(lane.Key, now);
            }
            else
            {
                Blame(lane, [.. run], batch, result, now);
            }
        }
    }

    private double Jitter() => 1 - (random.Between(0, 256) / 1024.0);

    private bool CanCall(Standing standing, TimeSpan now)
    {
        DeliveryQueue<Lane> queue = _queues[(int)standing];
        if (queue.Keys.Count == 0 || queue.Calls >= CallsMaxOf(standing)
            || (queue.Calls > 0 && now < queue.SlowUntil && _slots.IsSinkBusy())
            || (queue.Calls > 0 && _slots.IsSinkSilent(standing == Standing.Healthy, now)))
        {
            return false;
        }

        (int used, bool admitsHealthy, bool admitsOthers, _) = _slots.At(now);
        return standing == Standing.Healthy ? admitsHealthy : admitsOthers && queue.HasSlot(used, now);
    }

    /// <summary>Slots that late calls give up are for keys that may be healthy, not for more load on a slow endpoint.
    /// </summary>
    private int CallsMaxOf(Standing standing) => standing switch
    {
        Standing.Slow => _slots.CountForSlow,
        Standing.Failing => concurrency,
        Standing.Retrying => 4 * concurrency,
        _ => callsMax,
    };

    /// <summary>The open queue with the fewest calls in flight. Equal ones take turns.</summary>
    private DeliveryQueue<Lane>? ChooseQueue(TimeSpan now)
    {
        (DeliveryQueue<Lane>? best, int last) = (null, _turn);
        for (int i = 1; i <= _queues.Length; i++)
        {
            int index = (last + i) % _queues.Length;
            DeliveryQueue<Lane> queue = _queues[index];
            if (queue.OpensAt <= now && queue.Calls < (best?.Calls ?? int.MaxValue) && CanCall((Standing)index, now))
            {
                (best, _turn) = (queue, index);
            }
        }

        return best;
    }

    private List<StoredEffect> Fill(DeliveryQueue<Lane> queue, TimeSpan now)
    {
        List<StoredEffect> batch = [];
        int share = int.Max(1, queue.BatchSize / queue.Keys.Count);
        for (long bytes = 0; batch.Count < queue.BatchSize && bytes < BatchBytesMax && queue.Next is { } next;)
        {
            (List<StoredEffect> run, bool isAlone) =
                Peek(next.Value, int.Min(share, queue.BatchSize - batch.Count), BatchBytesMax - bytes);
            if (isAlone && batch.Count > 0)
            {
                break;
            }

            queue.Keys.Remove(next);
            if (TryStart(next.Value, run, now))
            {
                batch.AddRange(run);
                bytes += isAlone ? BatchBytesMax : run.Sum(static effect => effect.Effect.Bytes);
            }
        }

        return batch;
    }

    /// <summary>Tells a call's queue how it went, and returns how long it took.</summary>
    private TimeSpan Account(List<StoredEffect> batch, DeliveryResult result, TimeSpan now)
    {
        Lane lane = _lanes[batch[0].Key];
        (DeliveryQueue<Lane> queue, TimeSpan elapsed) = (_queues[(int)lane.Standing], now - lane.Started);
        _slots.Remove(lane.Started, lane.Standing == Standing.Healthy, result.Status == DeliveryStatus.Applied, now);
        if (result.Status == DeliveryStatus.Applied)
        {
            _successes += batch.Count;
            queue.SlowUntil = CallSlots.IsLate(elapsed) ? now + options.DeliveryTimeout : queue.SlowUntil;
            queue.Succeed(batch.Count, elapsed);
            Array.ForEach(_queues, static each => each.Failures = 0);
        }
        else
        {
            queue.Fail(batch.Count, elapsed, (1 - result.Discount) / Jitter(), now);

            // A sink that takes batches speaks for all keys, unless it names an effect.
            bool holdsAll = batchSize > 1 && result.FailedIndex is null && now + result.Hold > _heldUntil;
            _heldUntil = holdsAll ? now + result.Hold : _heldUntil;
        }

        return elapsed;
    }

    /// <summary>Only an effect that fails alone moves towards parking, so the suspects of a batch are isolated.
    /// </summary>
    private void Blame(
        Lane lane, StoredEffect[] run, List<StoredEffect> batch, DeliveryResult result, TimeSpan now)
    {
        bool isOutage =
            result.Status is DeliveryStatus.Unavailable or DeliveryStatus.Fenced or DeliveryStatus.Untrusted;
        StoredEffect? culprit = result.FailedIndex is { } index ? batch.ElementAtOrDefault(index) : null;
        bool isCulprit = culprit?.Key == lane.Key;

        // An effect that breaks the connection looks like an outage, and must not hold up its batch for good.
        if ((culprit ?? (isOutage ? null : run[^1])) is { } suspect && suspect.Key == lane.Key)
        {
            lane.AloneThrough = EffectPosition.Max(lane.AloneThrough, suspect.Position);
        }

        if (isOutage || batch.Count == 1)
        {
            // An effect that alone meets an outage must be parked, or nobody could discard it.
            bool isUpForOthers = batch.Count == 1 && result.RetryAfter.Ticks <= 0 && lane.Successes < _successes;
            Fail(lane, run[0], result, isOutage && !isUpForOthers, now);
        }
        else if (isCulprit && result.Hold.Ticks > 0)
        {
            Fail(lane, run[0], result with { Status = DeliveryStatus.Unavailable }, isOutage: true, now);
        }
        else
        {
            lane.Standing = isCulprit ? Standing.Retrying : lane.Standing;
            Release(lane.Key, now);
        }
    }

    private void Forget(Lane lane)
    {
        _ = _lanes.Remove(lane.Key);
        if (_remembered.Count == RememberedKeysMax)
        {
            _remembered.Clear();
        }

        _ = lane is { Standing: Standing.Healthy, Key.Length: <= RememberedKeyCharsMax } && _remembered.Add(lane.Key);
    }

    private void WakeDueLanes(TimeSpan now)
    {
        while (_timers.TryPeek(out Lane? lane, out TimeSpan due) && due <= now)
        {
            _ = _timers.Dequeue();
            if (lane.State == LaneState.Waiting && lane.Due == due)
            {
                MakeReady(lane);
            }
        }
    }

    private (List<StoredEffect>, bool IsAlone) Peek(Lane lane, int count, long bytes) => backlog.Read((pending, _) =>
    {
        List<StoredEffect> run = [];
        foreach (StoredEffect effect in pending.After(lane.Key, lane.Delivered).Take(count))
        {
            if (effect.Parking is not null || effect.Position <= lane.AloneThrough)
            {
                return run.Count > 0 || effect.Parking is { IsRejected: true } ? (run, false) : ([effect], true);
            }

            run.Add(effect);
            if ((bytes -= effect.Effect.Bytes) <= 0)
            {
                break;
            }
        }

        return (run, false);
    });

    private bool TryStart(Lane lane, List<StoredEffect> run, TimeSpan now)
    {
        (lane.State, lane.Started) = (LaneState.Busy, now);
        _ = lane.Abandoned?.RemoveAll(static call => call.IsCompleted);
        if (run.Count == 0)
        {
            Release(lane.Key, now);
            return false;
        }

        if (lane.Abandoned is { Count: >= AbandonedPerKeyMax })
        {
            const string Reason = "Earlier calls for this key ignored their cancellation and are still running.";
            Fail(lane, run[0], new(DeliveryStatus.Failed, Reason), isOutage: false, now);
            return false;
        }

        return true;
    }

    private void Fail(Lane lane, StoredEffect effect, DeliveryResult result, bool isOutage, TimeSpan now)
    {
        if (!ReferenceEquals(lane.Awaited, effect))
        {
            (lane.Retries, lane.Failures) = (0, 0);
        }

        lane.Successes = _successes;
        lane.Retries = int.Min(lane.Retries + 1, 32);
        lane.Failures += isOutage || effect.Parking is not null ? 0 : 1;
        lane.Standing = result.Discount < 1 ? Demoted(lane) : lane.Standing;
        bool isRejected = result.Status == DeliveryStatus.Rejected;
        if (isRejected || lane.Failures >= options.MaxAttempts)
        {
            Reports.Enqueue((lane.Key, new(effect.Position, 0, new Parking(result.ShortReason, isRejected))));
            return;
        }

        if (!isOutage)
        {
            lane.AloneThrough = EffectPosition.Max(lane.AloneThrough, effect.Position);
        }

        TimeSpan delay = effect.Parking is null ? options.Backoff(lane.Retries) : options.ParkedRetryInterval;
        Wait(lane, effect, now + result.Hold + (delay * Jitter()));

        // An operator may have retried or discarded the effect during the call.
        Refresh(lane.Key, now);
    }

    /// <summary>An untried key gets early retries only if its failure does not follow another.</summary>
    private Standing Demoted(Lane lane) => lane.Retries > EarlyRetriesMax || lane.Standing == Standing.Failing
        || (lane.Standing == Standing.Untried && _queues[(int)Standing.Untried].Failures > 1)
        ? Standing.Failing
        : Standing.Retrying;

    private void MakeReady(Lane lane)
    {
        lane.State = LaneState.Ready;
        lane.Node = _queues[(int)lane.Standing].Keys.AddLast(lane);
    }

    private void Wait(Lane lane, StoredEffect effect, TimeSpan due)
    {
        (lane.State, lane.Awaited, lane.Due) = (LaneState.Waiting, effect, due);
        _timers.Enqueue(lane, due);
    }

    /// <summary>What this leader knows about a key beyond the replicated state.</summary>
    private sealed class Lane(string key)
    {
        internal string Key => key;

        internal LaneState State { get; set; }

        /// <summary>Selects its queue, and stays the same while the key is queued or in a call.</summary>
        internal Standing Standing { get; set; }

        internal LinkedListNode<Lane>? Node { get; set; }

        internal TimeSpan Started { get; set; }

        /// <summary>The last effect that the sink has acknowledged.</summary>
        internal EffectPosition Delivered { get; set; }

        /// <summary>Effects up to here may be poisonous, and get a call of their own.</summary>
        internal EffectPosition AloneThrough { get; set; }

        /// <summary>The effect that the counters and <see cref="Due"/> are for. Parking or retrying an effect replaces
        /// its object, which resets them.</summary>
        internal StoredEffect? Awaited { get; set; }

        internal TimeSpan Due { get; set; }

        internal int Retries { get; set; }

        /// <summary>The retries that were not caused by an outage.</summary>
        internal int Failures { get; set; }

        /// <summary>The deliveries of all keys at the time of this key's latest failure.</summary>
        internal long Successes { get; set; } = long.MaxValue;

        internal List<Task>? Abandoned { get; set; }
    }
}
