using System;
using System.Runtime.InteropServices;

namespace CoreEngine.IO.Ring;

/// <summary>Keeps threads on named cores: one that wanders finds its caches cold, and disturbs others.</summary>
internal static partial class NativeMethods
{
    /// <summary>Cores that the kernel's mask has room for here.</summary>
    internal const int CoresMax = 1024;

    /// <summary>The calling thread runs on these cores only.</summary>
    /// <param name="cores">As the system numbers them, below <see cref="CoresMax"/>.</param>
    /// <returns>Zero, or the errno: there is none of these cores, or this process may not use them.</returns>
    internal static int PinThisThread(ReadOnlySpan<int> cores)
    {
        if (!OperatingSystem.IsLinux())
        {
            return Errno.NotSupported;
        }

        Span<byte> mask = stackalloc byte[CoresMax / 8];
        mask.Clear();
        foreach (int core in cores)
        {
            mask[core / 8] |= (byte)(1 << (core % 8));
        }

        return SetAffinity(0, (nuint)mask.Length, in mask[0]) == 0 ? 0 : Marshal.GetLastPInvokeError();
    }

    [LibraryImport(Libc, EntryPoint = "sched_setaffinity", SetLastError = true)]
    private static partial int SetAffinity(int thread, nuint bytes, in byte mask);
}
