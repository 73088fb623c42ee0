using System.ComponentModel;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Time;

/// <summary>A Lamport clock. An event has a higher time than its causes, but a higher time does not imply causality.
/// Break ties by node ID.</summary>
/// <remarks>This is a mutable struct: keep it in one field. It is not thread-safe. After a restart, call
/// <see cref="TryObserve"/> with the highest time that other nodes may have seen.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public struct LamportClock
{
    /// <summary>The largest accepted jump, so that one bad message cannot exhaust the range.</summary>
    public const ulong LeapMax = 1UL << 40;

    /// <summary>The highest time issued or observed; 0 before the first.</summary>
    public ulong Last { get; private set; }

    /// <summary>Returns a time greater than all issued or observed so far.</summary>
    public ulong Next()
    {
        Invariant.Holds(Last < ulong.MaxValue);
        return ++Last;
    }

    /// <summary>Advances the clock to include another node's time.</summary>
    /// <returns>False if it jumps by more than <see cref="LeapMax"/>. The clock is then unchanged.</returns>
    public bool TryObserve(ulong time)
    {
        if (time > Last && time - Last > LeapMax)
        {
            return false;
        }

        Last = ulong.Max(Last, time);
        return true;
    }
}
