using System;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.IO.Ring;

/// <summary>Flushes files and directories to stable storage. .NET's own flush can hide a failure.</summary>
internal static partial class CheckedFlush
{
    /// <summary>F_FULLFSYNC. On macOS, fsync leaves the data in the drive's cache.</summary>
    private const int MacFullSync = 51;
    private const int MacCloseOnExec = 0x1000000;

    internal static string Name =>
        OperatingSystem.IsWindows() ? "FlushFileBuffers" : OperatingSystem.IsMacOS() ? "F_FULLFSYNC" : "fsync";

    /// <returns>Zero or an <see cref="Errno"/>.</returns>
    internal static int Flush(SafeFileHandle file)
    {
        bool isFlushed = OperatingSystem.IsWindows()
            ? WindowsFiles.FlushFileBuffers(file)
            : (OperatingSystem.IsMacOS() ? Control(file, MacFullSync) : FSync(file)) != -1;
        return isFlushed ? 0 : SystemErrors.Last();
    }

    /// <returns>Zero or an <see cref="Errno"/>.</returns>
    internal static int FlushDirectory(string path)
    {
        using SafeFileHandle directory = OpenDirectory(path, out int errno);
        return errno == 0 ? Flush(directory) : errno;
    }

    /// <summary>Opens a directory for flushing. The handle is invalid unless the error is zero.</summary>
    internal static SafeFileHandle OpenDirectory(string path, out int errno)
    {
        nint handle = OperatingSystem.IsWindows()
            ? WindowsFiles.Open(path, WindowsFiles.WriteAccess)
            : NativeMethods.Open(path, OperatingSystem.IsMacOS() ? MacCloseOnExec : NativeMethods.OpenCloseOnExec, 0);
        errno = handle == -1 ? SystemErrors.Last() : 0;
        return new SafeFileHandle(handle, ownsHandle: true);
    }

    // Apple arm64 passes variadic arguments differently. Neither this command nor the open above reads one.
    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Control(SafeFileHandle file, int command);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int FSync(SafeFileHandle file);
}
