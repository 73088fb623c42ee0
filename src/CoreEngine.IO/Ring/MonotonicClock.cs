using System;
using System.ComponentModel;
using System.Diagnostics;

namespace CoreEngine.IO.Ring;

/// <summary>Elapsed time that goes on while the machine is suspended: what leases and ages are measured by.</summary>
/// <remarks>CLOCK_MONOTONIC, which <see cref="Stopwatch"/> reads, stands still in a suspended machine: a lease would
/// seem young after any night. CLOCK_BOOTTIME does not, nor does either of them for a process that was merely
/// stopped.</remarks>
internal static class MonotonicClock
{
    private const int BootTime = 7;

    /// <summary>CLOCK_MONOTONIC_RAW, which on macOS keeps running during sleep.</summary>
    private const int MacMonotonicRaw = 4;

    /// <summary>True when suspension counts; where it does not, no lease may be used.</summary>
    internal static bool CountsSuspension =>
        OperatingSystem.IsLinux() || OperatingSystem.IsWindows() || OperatingSystem.IsMacOS();

    /// <summary>Nanoseconds since some fixed moment, never falling. Any thread.</summary>
    internal static long Now()
    {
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
