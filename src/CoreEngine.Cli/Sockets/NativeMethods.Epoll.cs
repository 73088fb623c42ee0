using System;
using System.Runtime.InteropServices;

namespace CoreEngine.Cli.Sockets;

/// <summary>The calls of <see cref="EpollPoller"/>, which glibc and musl both have. Each returns -1 if it fails.
/// </summary>
internal static partial class NativeMethods
{
    [LibraryImport("libc", EntryPoint = "epoll_create1", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    internal static partial int EpollCreate(int flags);

    /// <param name="item">At least one <c>struct epoll_event</c>.</param>
    [LibraryImport("libc", EntryPoint = "epoll_ctl", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    internal static partial int EpollControl(int epoll, int operation, int descriptor, ReadOnlySpan<int> item);

    /// <param name="items">Space for <paramref name="count"/> of <c>struct epoll_event</c>.</param>
    [LibraryImport("libc", EntryPoint = "epoll_wait", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    internal static partial int EpollWait(int epoll, Span<int> items, int count, int timeoutMs);

    [LibraryImport("libc", EntryPoint = "eventfd", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    internal static partial int EventCreate(uint value, int flags);

    [LibraryImport("libc", EntryPoint = "eventfd_write")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    internal static partial int EventWrite(int descriptor, ulong value);

    [LibraryImport("libc", EntryPoint = "close")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    internal static partial int Close(int descriptor);
}
