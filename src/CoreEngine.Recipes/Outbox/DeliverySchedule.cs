using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Decides which effects a leader sends next, and when it retries or parks one. Time is an argument.</summary>
/// <remarks>A key is in at most one call at a time. Its next effect follows as soon as the sink has acknowledged the
/// previous one, without waiting for that acknowledgement to commit.</remarks>
internal sealed class DeliverySchedule(EffectBacklog backlog, OutboxOptions options, int batchSize)
{
    private const int BatchBytesMax = 4 * 1024 * 1024;
    private const int AbandonedPerKeyMax = 2;

    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryAfterMax = TimeSpan.FromHours(1);

    private readonly Dictionary<string, Lane> _lanes = new(StringComparer.Ordinal);
    private readonly Queue<Lane> _ready = new();
    private readonly PriorityQueue<Lane, TimeSpan> _timers = new();
    private int _outages;
    private long _successes;

    /// <summary>An unavailable sink gets a pause as a whole, or it would be called once for every key.</summary>
    private TimeSpan _pausedUntil;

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
    internal TimeSpan NextDue => _ready.Count > 0 ? _pausedUntil
        : _timers.TryPeek(out _, out TimeSpan due) ? due
        : TimeSpan.MaxValue;

    /// <summary>Looks at a key again after the backlog has changed.</summary>
    internal void Refresh(string key, TimeSpan now)
    {
        if (!_lanes.TryGetValue(key, out Lane? lane))
        {
            _lanes.Add(key, lane = new Lane(key));
        }

        if (lane.State is LaneState.Ready or LaneState.Busy)
        {
            return;
        }

        (StoredEffect? next, bool isEmpty) = backlog.Read(
            (pending, _) => (pending.After(key, lane.Delivered).FirstOrDefault(), pending.HeadOf(key) is null));
        if (lane.State == LaneState.Waiting && ReferenceEquals(next, lane.Awaited))
        {
            return;
        }

        lane.State = LaneState.Idle;
        if (isEmpty)
        {
            _ = _lanes.Remove(key);
        }
        else if (next is { Parking: null })
        {
            MakeReady(lane);
        }
        else if (next is { Parking.IsRejected: false })
        {
            Wait(lane, next, now + options.ParkedRetryInterval);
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
        List<StoredEffect> batch = [];
        int share = int.Max(1, batchSize / int.Max(1, _ready.Count));
        long bytes = 0;
        while (now >= _pausedUntil && batch.Count < batchSize && bytes < BatchBytesMax && _ready.Count > 0)
        {
            Lane lane = _ready.Peek();
            (List<StoredEffect> run, bool isAlone) =
                Peek(lane, int.Min(share, batchSize - batch.Count), BatchBytesMax - bytes);
            if (isAlone && batch.Count > 0)
            {
                break;
            }

            if (TryStart(_ready.Dequeue(), run, now))
            {
                batch.AddRange(run);
                bytes += isAlone ? BatchBytesMax : run.Sum(static effect => effect.Effect.Bytes);
            }
        }

        return batch;
    }

    /// <param name="abandoned">The call, if it has ignored its cancellation and is still running.</param>
    internal void Complete(List<StoredEffect> batch, DeliveryResult result, Task? abandoned, TimeSpan now)
    {
        bool isOutage =
            result.Status is DeliveryStatus.Unavailable or DeliveryStatus.Fenced or DeliveryStatus.Untrusted;
        PauseIf(isOutage, now);
        _successes += result.Status == DeliveryStatus.Applied ? batch.Count : 0;
        StoredEffect? culprit = result.FailedIndex is { } index ? batch.ElementAtOrDefault(index) : null;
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
                Reports.Enqueue((lane.Key, new(lane.Delivered, result.SinkCount)));
                Release(lane.Key, now);
            }
            else if (isOutage || batch.Count == 1)
            {
                // An effect that breaks the connection looks like an outage, and must not hold up its batch for good.
                Isolate(lane, culprit);
                Fail(lane, run.First(), result, isOutage && !(batch.Count == 1 && IsUpForOthers(lane, result)), now);
            }
            else
            {
                // Only an effect that fails alone is blamed.
                Isolate(lane, culprit ?? run.Last());
                Release(lane.Key, now);
            }
        }
    }

    private static void Isolate(Lane lane, StoredEffect? suspect)
    {
        if (suspect?.Key == lane.Key)
        {
            lane.AloneThrough = suspect.Position;
        }
    }

    /// <summary>An effect that alone finds the sink unavailable must be parked, or nobody could discard it.</summary>
    private bool IsUpForOthers(Lane lane, DeliveryResult result) =>
        result is { Status: DeliveryStatus.Unavailable, RetryAfter.Ticks: <= 0 } && lane.Successes < _successes;

    private void PauseIf(bool isOutage, TimeSpan now)
    {
        _outages = isOutage ? int.Min(_outages + 1, 32) : 0;
        TimeSpan pause = isOutage ? options.Backoff(_outages) : TimeSpan.Zero;
        _pausedUntil = now + (pause < PauseMax ? pause : PauseMax);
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
        lane.State = LaneState.Busy;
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
        TimeSpan requested = result.RetryAfter < RetryAfterMax ? result.RetryAfter : RetryAfterMax;
        Wait(lane, effect, now + (delay > requested ? delay : requested));

        // An operator may have retried or discarded the effect during the call.
        Refresh(lane.Key, now);
    }

    private void MakeReady(Lane lane)
    {
        lane.State = LaneState.Ready;
        _ready.Enqueue(lane);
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
