using System;
using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.IO.Ring;

/// <summary>The Win32 file calls that .NET does not expose. Paths are absolute, and the process is 64-bit.</summary>
internal static partial class WindowsFiles
{
    /// <summary>GENERIC_WRITE, which FlushFileBuffers requires.</summary>
    internal const uint WriteAccess = 0x40000000;

    private const string Kernel = "kernel32.dll";
    private const uint DeleteAccess = 0x10000;
    private const uint ShareAll = 7;
    private const uint OpenExisting = 3;
    private const uint BackupSemantics = 0x02000000;
    private const uint SetSparse = 0x900C4;
    private const int FileRenameInfoEx = 22;
    private const byte ReplaceWithPosixSemantics = 3;

    /// <summary>Opens a file or a directory. Returns -1 on failure.</summary>
    internal static nint Open(string path, uint access) =>
        CreateFileW(Extended(path), access, ShareAll, 0, OpenExisting, BackupSemantics, 0);

    /// <summary>Renames a file over one that is open, which MoveFileEx refuses. Needs NTFS.</summary>
    internal static bool TryReplaceOpenFile(string source, string target)
    {
        // FILE_RENAME_INFO: flags at 0, root directory at 8, name length at 16, zero-terminated name at 20.
        ReadOnlySpan<byte> name = MemoryMarshal.AsBytes(Extended(target).AsSpan());
        Span<byte> info = new byte[24 + name.Length];
        info[0] = ReplaceWithPosixSemantics;
        BinaryPrimitives.WriteInt32LittleEndian(info[16..], name.Length);
        name.CopyTo(info[20..]);
        using var file = new SafeFileHandle(Open(source, DeleteAccess), ownsHandle: true);
        return !file.IsInvalid && SetFileInformationByHandle(file, FileRenameInfoEx, info, info.Length);
    }

    /// <summary>Makes a file sparse. If that is refused, skipped ranges use space but still read as zeroes.</summary>
    internal static void AllowHoles(SafeFileHandle file) => _ = DeviceIoControl(file, SetSparse, 0, 0, 0, 0, out _, 0);

    [LibraryImport(Kernel, SetLastError = true)]
    [return: MarshalAs(UnmanagedType.Bool)]
    internal static partial bool FlushFileBuffers(SafeFileHandle file);

    /// <summary>Lifts the limit of 260 characters for a path on a drive.</summary>
    private static string Extended(string path) => path is [_, ':', ..] ? @"\\?\" + path : path;

    [LibraryImport(Kernel, SetLastError = true, StringMarshalling = StringMarshalling.Utf16)]
    private static partial nint CreateFileW(
        string path, uint access, uint share, nint security, uint disposition, uint flags, nint template);

    [LibraryImport(Kernel)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool SetFileInformationByHandle(SafeFileHandle file, int kind, Span<byte> info, int size);

    [LibraryImport(Kernel)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool DeviceIoControl(
        SafeFileHandle file, uint code, nint input, int inputSize, nint output, int outputSize, out int size, nint io);
}
