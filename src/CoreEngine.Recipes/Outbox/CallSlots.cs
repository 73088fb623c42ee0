using System;
using System.Collections.Generic;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Counts the calls in flight against a sink's concurrency.</summary>
/// <param name="concurrency">The number of slots.</param>
/// <param name="callsMax">The most calls in flight. If it exceeds the slots, a late call gives up its slot.</param>
internal sealed class CallSlots(int concurrency, int callsMax)
{
    private static readonly TimeSpan LateAfter = TimeSpan.FromMilliseconds(500);

    /// <summary>Oldest first.</summary>
    private readonly List<(TimeSpan Started, bool IsHealthy)> _calls = [];

    /// <summary>Until a key has proved healthy, there is nobody to keep room for.</summary>
    internal bool KeepsReserve { get; set; }

    internal bool HasLateCall(TimeSpan now) => _calls.Count > 0 && now - _calls[0].Started >= LateAfter;

    internal void Add(TimeSpan started, bool isHealthy) => _calls.Add((started, isHealthy));

    internal void Remove(TimeSpan started, bool isHealthy) => _calls.Remove((started, isHealthy));

    /// <returns>The slots in use; whether a healthy key, and any other, may start a call; and when a call next gives up
    /// its slot.</returns>
    internal (int Used, bool AdmitsHealthy, bool AdmitsOthers, TimeSpan NextFree) At(TimeSpan now)
    {
        (int late, int suspects) = (0, 0);
        foreach ((TimeSpan started, bool isHealthy) in _calls)
        {
            bool isLate = now - started >= LateAfter;
            late += isLate && callsMax > concurrency ? 1 : 0;
            suspects += isLate || !isHealthy ? 1 : 0;
        }

        int used = _calls.Count - late;
        int reserve = KeepsReserve && concurrency >= 4 ? int.Max(1, callsMax / 16) : 0;
        bool isFree = used < concurrency && _calls.Count < callsMax;
        TimeSpan next = callsMax > concurrency && used > 0 ? _calls[late].Started + LateAfter : TimeSpan.MaxValue;
        return (used, isFree, isFree && suspects < callsMax - reserve, next);
    }
}
