using System;
using System.Runtime.InteropServices;

namespace CoreEngine.IO.Ring;

/// <summary>The C library calls that describe a file system and set inode flags.</summary>
internal static partial class NativeMethods
{
    /// <summary>The size of struct statfs on x64 and arm64 in 64-bit words; the first word is the type.</summary>
    internal const int StatFsWords = 15;

    /// <summary>FS_IOC_GETFLAGS.</summary>
    internal const uint GetInodeFlags = 0x80086601;

    /// <summary>FS_IOC_SETFLAGS.</summary>
    internal const uint SetInodeFlags = 0x40086602;

    /// <summary>FS_NOCOW_FL.</summary>
    internal const long NoCopyOnWrite = 0x00800000;

    [LibraryImport(Libc, EntryPoint = "fstatfs", SetLastError = true)]
    internal static partial int FStatFs(int file, Span<long> result);

    [LibraryImport(Libc, EntryPoint = "ioctl", SetLastError = true)]
    internal static partial int InodeFlags(int file, nuint request, ref long flags);
}
