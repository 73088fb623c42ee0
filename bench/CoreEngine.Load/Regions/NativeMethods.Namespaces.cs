using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.Load.Regions;

internal static partial class NativeMethods
{
    /// <summary>CLONE_NEWNET.</summary>
    internal const int NetworkNamespace = 0x40000000;

    /// <summary>Moves the calling thread into a namespace.</summary>
    [LibraryImport("libc", EntryPoint = "setns", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    internal static partial int SetNamespace(SafeFileHandle file, int type);
}
