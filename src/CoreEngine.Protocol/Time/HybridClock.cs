using CoreEngine.Model;

namespace CoreEngine.Protocol.Time;

/// <summary>A hybrid logical clock (Kulkarni and others 2014): wall milliseconds in the high 48 bits, a counter in
/// the low 16.</summary>
/// <remarks>Timestamps never decrease, and counter overflow carries into the milliseconds. This is a mutable struct:
/// keep it in one field. It is not thread-safe.</remarks>
internal struct HybridClock
{
    /// <summary>The default tolerance for timestamps in the future: 500 ms.</summary>
    public const long DriftNsDefault = 500 * NsPerMs;

    private const int CounterBits = 16;
    private const long NsPerMs = 1_000_000;

    /// <summary>Larger timestamps are rejected: no real clock produces them, and successors could overflow.</summary>
    private const ulong StampMax = (ulong.MaxValue >> 1) - 1;

    /// <summary>Restores a clock after a restart.</summary>
    /// <param name="last">The highest timestamp that any other node may have seen.</param>
    public HybridClock(ulong last) => Last = last;

    /// <summary>The highest timestamp issued or observed.</summary>
    public ulong Last { get; private set; }

    /// <summary>Returns a timestamp's Unix time in milliseconds.</summary>
    public static ulong MillisecondsOf(ulong stamp) => stamp >> CounterBits;

    /// <summary>Returns a timestamp greater than all issued or observed so far.</summary>
    /// <param name="wallNs">Wall clock, nanoseconds since 1970; below zero counts as zero.</param>
    public ulong Next(long wallNs)
    {
        ulong physical = (ulong)(long.Max(wallNs, 0) / NsPerMs) << CounterBits;
        ulong before = Last;
        Last = physical > Last ? physical : Last + 1;
        Invariant.Holds(Last > before);
        return Last;
    }

    /// <summary>The next timestamp, without consulting the wall clock.</summary>
    internal ulong NextAtOnce() => ++Last;

    /// <summary>Observes a timestamp from the group's own log, however far in the future it is.</summary>
    internal void Observe(ulong stamp)
    {
        if (stamp > Last && stamp <= StampMax)
        {
            Last = stamp;
        }
    }
}
