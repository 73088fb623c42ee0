using System;
using CoreEngine.IO.Ring;

namespace CoreEngine.Recipes.Locks;

/// <summary>A monotonic clock that keeps running while the computer is suspended, so that a resumed holder does not
/// trust an expired lease.</summary>
internal static class LeaseClock
{
    internal static TimeSpan Now() => new(MonotonicClock.Now() / TimeSpan.NanosecondsPerTick);
}
