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
}
