using System;

namespace CoreEngine.Recipes.Storage;

/// <summary>Arithmetic on the engine's timestamps: Unix milliseconds above a 16-bit counter.</summary>
internal static class HybridTime
{
    /// <summary>The highest valid timestamp. Adding a duration or a tick to it cannot overflow.</summary>
    internal const ulong Max = 1UL << 62;

    /// <summary>As a read timestamp: the group's clock.</summary>
    internal const ulong Latest = Max;

    private const int CounterBits = 16;

    internal static ulong Of(DateTimeOffset time) => (ulong)long.Max(time.ToUnixTimeMilliseconds(), 0) << CounterBits;

    internal static ulong Of(TimeSpan duration) => (ulong)duration.TotalMilliseconds << CounterBits;

    internal static ulong Before(ulong timestamp, TimeSpan duration) => timestamp - ulong.Min(timestamp, Of(duration));
}
