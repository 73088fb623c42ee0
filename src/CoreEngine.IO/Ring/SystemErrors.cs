using System;
using System.IO;
using System.Runtime.InteropServices;

namespace CoreEngine.IO.Ring;

/// <summary>Translates the error codes of Windows and macOS into the Linux values of <see cref="Errno"/>.</summary>
internal static class SystemErrors
{
    /// <summary>Marks a code without a translation, so that it cannot be mistaken for a Linux value.</summary>
    private const int Untranslated = 0x10000;

    private static readonly (int Errno, int Windows, int Mac)[] Codes =
    [
        (Errno.NoEntry, 2, 2),
        (Errno.Io, 1117, 5),
        (Errno.BadFile, 6, 9),
        (Errno.WouldBlock, 32, 35),
        (Errno.AccessDenied, 5, 13),
        (Errno.AccessDenied, 5, 1),
        (Errno.Busy, 170, 16),
        (Errno.Invalid, 87, 22),
        (Errno.ProcessFileLimit, 4, 24),
        (Errno.SystemFileLimit, 4, 23),
        (Errno.NoSpace, 112, 28),
        (Errno.NoSpace, 39, 28),
        (Errno.ReadOnly, 19, 30),
        (Errno.NotSupported, 50, 45),
        (Errno.NotSupported, 1, 25),
        (Errno.QuotaExceeded, 1295, 69),
    ];

    /// <summary>The error of this thread's last native call.</summary>
    internal static int Last() => ToErrno(Marshal.GetLastPInvokeError());

    /// <summary>The error behind an exception from a file operation; never zero.</summary>
    internal static int ToErrno(Exception error) => error switch
    {
        FileNotFoundException or DirectoryNotFoundException => Errno.NoEntry,
        UnauthorizedAccessException => Errno.AccessDenied,
        ObjectDisposedException => Errno.BadFile,
        _ when OperatingSystem.IsWindows() => ToErrno(error.HResult & 0xFFFF),
        _ => error.HResult > 0 ? ToErrno(error.HResult) : Errno.Io,
    };

    /// <summary>The code that this operating system uses for an error.</summary>
    internal static int ToNative(int errno)
    {
        int row = OperatingSystem.IsLinux() ? -1 : Array.FindIndex(Codes, codes => codes.Errno == errno);
        return row >= 0 ? NativeOf(Codes[row]) : errno % Untranslated;
    }

    private static int ToErrno(int native)
    {
        int row = Array.FindIndex(Codes, codes => NativeOf(codes) == native);
        return OperatingSystem.IsLinux() ? native : row >= 0 ? Codes[row].Errno : Untranslated + native;
    }

    private static int NativeOf((int Errno, int Windows, int Mac) codes) =>
        OperatingSystem.IsWindows() ? codes.Windows : codes.Mac;
}
