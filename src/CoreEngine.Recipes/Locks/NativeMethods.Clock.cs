using System;
using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;

namespace CoreEngine.Recipes.Locks;

/// <summary>A monotonic clock that keeps running while the computer is suspended.</summary>
/// <remarks>On Linux <see cref="Stopwatch"/> stops then, so a resumed holder would trust an expired lease.</remarks>
internal static partial class LeaseClock
{
    private const int LinuxBootTime = 7;
    private const int MacMonotonicRaw = 4;

    internal static TimeSpan Now()
    {
        if (!OperatingSystem.IsLinux() && !OperatingSystem.IsMacOS())
        {
            return Stopwatch.GetElapsedTime(0);
        }

        return GetTime(OperatingSystem.IsLinux() ? LinuxBootTime : MacMonotonicRaw, out TimeSpec time) == 0
            ? new TimeSpan((time.Seconds * TimeSpan.TicksPerSecond) + (time.Nanoseconds / TimeSpan.NanosecondsPerTick))
            : throw new Win32Exception("The monotonic clock cannot be read.");
    }

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int GetTime(int clock, out TimeSpec time);

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct TimeSpec(nint Seconds, nint Nanoseconds);
}
