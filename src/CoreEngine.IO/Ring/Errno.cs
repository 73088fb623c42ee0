using System.Globalization;
using System.Runtime.InteropServices;

namespace CoreEngine.IO.Ring;

/// <summary>Linux error numbers, which are the same on x64 and arm64. Rings return them negated.</summary>
internal static class Errno
{
    internal const int NoEntry = 2;
    internal const int Interrupted = 4;
    internal const int Io = 5;
    internal const int BadFile = 9;
    internal const int WouldBlock = 11;
    internal const int AccessDenied = 13;
    internal const int Busy = 16;
    internal const int Invalid = 22;
    internal const int SystemFileLimit = 23;
    internal const int ProcessFileLimit = 24;
    internal const int NoSpace = 28;
    internal const int ReadOnly = 30;
    internal const int NoSystemCall = 38;
    internal const int TimedOut = 62;
    internal const int NotSupported = 95;
    internal const int NoBuffers = 105;
    internal const int QuotaExceeded = 122;
    internal const int Cancelled = 125;

    /// <summary>Whether the disk is full rather than broken.</summary>
    internal static bool IsOutOfSpace(int errno) => errno is NoSpace or QuotaExceeded;

    /// <summary>True when the process or the system has no free file descriptor.</summary>
    internal static bool IsOutOfDescriptors(int errno) => errno is SystemFileLimit or ProcessFileLimit;

    /// <summary>The native error code and its message.</summary>
    internal static string Text(int errno)
    {
        int code = SystemErrors.ToNative(errno);
        string kind = System.OperatingSystem.IsWindows() ? "Windows error" : "errno";
        return string.Create(CultureInfo.InvariantCulture, $"{kind} {code}, {Marshal.GetPInvokeErrorMessage(code)}");
    }
}
