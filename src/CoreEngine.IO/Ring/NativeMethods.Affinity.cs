using System;
using System.Runtime.InteropServices;

namespace CoreEngine.IO.Ring;

/// <summary>Pins threads to cores, which keeps their caches warm and avoids disturbing other threads.</summary>
internal static partial class NativeMethods
{
    /// <summary>The size of the affinity mask in bits.</summary>
    internal const int CoresMax = 1024;

    /// <summary>Restricts the calling thread to these cores, each below <see cref="CoresMax"/>.</summary>
    /// <returns>Zero, or the errno if none of the cores exists or is permitted.</returns>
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
