using System;
using System.Collections.Generic;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Counts the calls in flight against what a sink can serve.</summary>
/// <remarks>The rate of successes times the shortest call is how many calls the sink works on at once (Little's law).
/// The slots follow twice that number, so they grow only while more calls raise the rate.</remarks>
/// <param name="concurrency">The least number of slots.</param>
/// <param name="callsMax">The most calls in flight. If it exceeds the slots, a late call gives up its slot.</param>
internal sealed class CallSlots(int concurrency, int callsMax, TimeSpan timeout)
{
    private static readonly TimeSpan LateAfter = TimeSpan.FromMilliseconds(500);

    /// <summary>Oldest first, each with the number of successes before it.</summary>
    private readonly List<(TimeSpan Started, bool IsHealthy, long Successes)> _calls = [];
    private long _successes;
    private double _wanted;
    private TimeSpan _shortest = TimeSpan.MaxValue;

    /// <summary>The start of the newest call that was late but succeeded. Older calls hang, and are in no queue.
    /// </summary>
    private TimeSpan _servedFrom;

    /// <summary>The start of the newest call that has succeeded.</summary>
    private TimeSpan _answeredFrom = TimeSpan.MinValue;

    /// <summary>Until a key has proved healthy, there is nobody to keep room for.</summary>
    internal bool KeepsReserve { get; set; }

    internal int Count => int.Clamp((int)_wanted, concurrency, callsMax);

    /// <summary>The most calls for slow keys. If no call was ever prompt, their delay is not of our making.</summary>
    internal int CountForSlow => IsLate(_shortest) ? concurrency : Count;

    internal static bool IsLate(TimeSpan elapsed) => elapsed >= LateAfter;

    internal bool HasLateCall(TimeSpan now) => _calls.Count > 0 && IsLate(now - _calls[0].Started);

    /// <summary>Whether the calls that may be queued at the sink, late or not, fill the slots.</summary>
    internal bool IsSinkBusy() => _calls.Count >= Count && _calls[^Count].Started >= _servedFrom;

    /// <summary>Whether the slots are full of calls that no success has overtaken. The whole sink may then be slow, so
    /// only two calls at a time look for a key that works. Keys that were healthy get two more rounds first.</summary>
    internal bool IsSinkSilent(bool isHealthy, TimeSpan now)
    {
        int limit = int.Max(2, Count + (isHealthy ? 2 * concurrency : 0));
        return _calls.Count >= limit && _calls[^limit].Started > _answeredFrom && !IsLate(now - _calls[^2].Started);
    }

    internal void Add(TimeSpan started, bool isHealthy) => _calls.Add((started, isHealthy, _successes));

    internal void Remove(TimeSpan started, bool isHealthy, bool isSuccess, TimeSpan now)
    {
        int index = _calls.FindIndex(call => call.Started == started && call.IsHealthy == isHealthy);
        TimeSpan elapsed = now - started;
        double wanted = 0;
        if (isSuccess && elapsed > TimeSpan.Zero)
        {
            _shortest = elapsed < _shortest ? elapsed : _shortest;

            // One unusually quick call must not keep the slots at their least for good.
            _shortest += Count < 2 * concurrency && !IsLate(elapsed) ? (elapsed - _shortest) / 4 : default;
            _answeredFrom = started > _answeredFrom ? started : _answeredFrom;
            _servedFrom = IsLate(elapsed) && started > _servedFrom ? started : _servedFrom;
            double rate = (++_successes - _calls[index].Successes) / elapsed.TotalSeconds;
            wanted = rate * double.Min(2 * _shortest.TotalSeconds, timeout.TotalSeconds / 2);
        }

        _wanted += (wanted - _wanted) / Count;
        _calls.RemoveAt(index);
    }

    /// <returns>The slots in use; whether a healthy key, and any other, may start a call; and when a call next gives up
    /// its slot.</returns>
    internal (int Used, bool AdmitsHealthy, bool AdmitsOthers, TimeSpan NextFree) At(TimeSpan now)
    {
        (int late, int suspects) = (0, 0);
        foreach ((TimeSpan started, bool isHealthy, _) in _calls)
        {
            bool isLate = IsLate(now - started);
            late += isLate && callsMax > concurrency ? 1 : 0;
            suspects += isLate || !isHealthy ? 1 : 0;
        }

        int used = _calls.Count - late;
        int reserve = KeepsReserve && concurrency >= 4 ? int.Max(1, callsMax / 16) : 0;
        bool isFree = used < Count && _calls.Count < callsMax;
        TimeSpan next = callsMax > concurrency && used > 0 ? _calls[late].Started + LateAfter : TimeSpan.MaxValue;
        return (used, isFree, isFree && suspects < callsMax - reserve, next);
    }
}
