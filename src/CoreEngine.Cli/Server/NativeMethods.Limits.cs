using System;
using System.Runtime.InteropServices;

namespace CoreEngine.Cli.Server;

/// <summary>Resource limits, which the base library does not expose.</summary>
internal static partial class ProcessLimits
{
    private static int OpenFilesResource => OperatingSystem.IsMacOS() ? 8 : 7;

    /// <summary>The current soft limit on file descriptors. It can change while the process runs.</summary>
    internal static int OpenFiles => !OperatingSystem.IsWindows() && GetLimit(OpenFilesResource, out Limit limit) == 0
        ? int.CreateSaturating(limit.Soft)
        : int.MaxValue;

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int GetLimit(int resource, out Limit limit);

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct Limit(nuint Soft, nuint Hard);
}
