using System;
using System.ComponentModel;
using System.Diagnostics;

namespace CoreEngine.IO.Ring;

/// <summary>A monotonic clock that includes time spent suspended; used for leases and ages.</summary>
/// <remarks>
/// <see cref="Stopwatch"/> reads CLOCK_MONOTONIC, which stops while the computer is suspended, so an expired lease
/// would look valid. CLOCK_BOOTTIME keeps running. Both run while only the process is stopped.
/// </remarks>
internal static class MonotonicClock
{
    private const int BootTime = 7;

    /// <summary>CLOCK_MONOTONIC_RAW, which on macOS keeps running during sleep.</summary>
    private const int MacMonotonicRaw = 4;

    /// <summary>Whether the clock includes suspended time. Leases must not be used otherwise.</summary>
    internal static bool CountsSuspension =>
        OperatingSystem.IsLinux() || OperatingSystem.IsWindows() || OperatingSystem.IsMacOS();

    /// <summary>Nanoseconds since an arbitrary origin; never decreases. Thread-safe.</summary>
    internal static long Now()
    {
        if (Ambient.Simulation is { } simulation)
        {
            return simulation.MonotonicNs;
        }

        if (!OperatingSystem.IsLinux() && !OperatingSystem.IsMacOS())
        {
            // On Windows this is QueryPerformanceCounter, which includes standby and hibernation.
            return (long)((Int128)Stopwatch.GetTimestamp() * 1_000_000_000 / Stopwatch.Frequency);
        }

        int clock = OperatingSystem.IsMacOS() ? MacMonotonicRaw : BootTime;
        if (NativeMethods.ClockGetTime(clock, out NativeMethods.TimeSpec now) != 0)
        {
            throw new Win32Exception("the clock that counts suspended time cannot be read");
        }

        return (now.Seconds * 1_000_000_000) + now.Nanoseconds;
    }
}
