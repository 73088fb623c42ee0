using System.Runtime.InteropServices;

namespace CoreEngine.Cli.Bench;

/// <summary>Lets a thread sleep for microseconds: the runtime's own sleep knows milliseconds only.</summary>
internal static partial class NativeMethods
{
    private const int SetTimerSlack = 29;

    /// <summary>Sets the calling thread's timer slack in nanoseconds. The default is 50 us.</summary>
    internal static void Sharpen(nuint nanoseconds) => _ = Control(SetTimerSlack, nanoseconds, 0, 0, 0);

    /// <summary>Sleeps; a signal may end it early, and the caller looks at the clock anyway.</summary>
    internal static void Sleep(long nanoseconds)
    {
        (long seconds, long rest) = long.DivRem(nanoseconds, 1_000_000_000);
        var time = new Duration { Seconds = (nint)seconds, Rest = (nint)rest };
        _ = NanoSleep(in time, 0);
    }

    [LibraryImport("libc", EntryPoint = "prctl")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Control(int option, nuint first, nuint second, nuint third, nuint fourth);

    [LibraryImport("libc", EntryPoint = "nanosleep")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int NanoSleep(in Duration time, nint rest);

    /// <summary>struct timespec.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Duration
    {
        internal nint Seconds;
        internal nint Rest;
    }
}
