using System;

namespace CoreEngine.Recipes.Storage;

/// <summary>Arithmetic on the engine's timestamps: Unix milliseconds above a 16-bit counter.</summary>
internal static class HybridTime
{
    /// <summary>The highest valid timestamp. Adding a duration or a tick to it cannot overflow.</summary>
    internal const ulong Max = 1UL << 62;

    /// <summary>The highest timestamp in a command, so that a clock cannot tick past <see cref="Max"/>.</summary>
    internal const ulong CommandMax = Max / 2;

    /// <summary>As a read timestamp: the group's clock.</summary>
    internal const ulong Latest = Max;

    private const int CounterBits = 16;

    internal static ulong Of(DateTimeOffset time) =>
        ulong.Min((ulong)long.Max(time.ToUnixTimeMilliseconds(), 0) << CounterBits, CommandMax);

    internal static ulong Of(TimeSpan duration) => (ulong)duration.TotalMilliseconds << CounterBits;

    internal static long MillisecondsOf(ulong timestamp) => (long)(timestamp >> CounterBits);

    internal static ulong Before(ulong timestamp, TimeSpan duration) => timestamp - ulong.Min(timestamp, Of(duration));

    /// <summary>When a history began. Its ID counts steps of 8 ms since 2020.</summary>
    internal static ulong StartOf(ulong history) =>
        Of(new DateTimeOffset(2020, 1, 1, 0, 0, 0, default).AddMilliseconds(8.0 * history));
}
