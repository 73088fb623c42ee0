using System;
using System.IO;
using System.Linq;
using System.Runtime.InteropServices;

namespace CoreEngine.IO.Ring;

/// <summary>The properties of a data directory's file system that matter for durability.</summary>
/// <param name="VolatileKind">The kind of file system if its fsync does not reach stable storage; else null.</param>
internal readonly record struct DataVolume(string? VolatileKind)
{
    internal const string VolatileOverlay = "a volatile overlayfs";

    private const long Tmpfs = 0x01021994;
    private const long Ramfs = 0x858458F6;
    private const long Overlay = 0x794C7630;
    private const long Btrfs = 0x9123683E;
    private const long Ext4 = 0xEF53;
    private const long Xfs = 0x58465342;
    private const string UpperOption = "upperdir=";

    /// <summary>Identifies a directory's file system and, on btrfs, turns copy-on-write off for new files.</summary>
    /// <exception cref="IOException">The directory cannot be opened.</exception>
    internal static DataVolume Prepare(string directory)
    {
        RingDirectory.RequirePlatform();
        if (!OperatingSystem.IsLinux() || Ambient.IsSimulated)
        {
            return default;
        }

        int file = Check(OpenDirectory(directory), "open", directory);
        try
        {
            long type = TypeOf(file);
            long flags = 0;
            if (type == Btrfs && NativeMethods.InodeFlags(file, NativeMethods.GetInodeFlags, ref flags) == 0)
            {
                // If this is refused, or a file is older than the flag, writes wait for space (RetryingRing).
                flags |= NativeMethods.NoCopyOnWrite;
                _ = NativeMethods.InodeFlags(file, NativeMethods.SetInodeFlags, ref flags);
            }

            return type switch
            {
                Overlay => OfOverlay(MountOptions(file)),
                Tmpfs or Ramfs => Of(type),
                _ => new(MountTable.ReadMounted().FindVolatile(directory)),
            };
        }
        finally
        {
            _ = NativeMethods.Close(file);
        }
    }

    /// <summary>Whether power cuts have shown RWF_DSYNC to be enough on an open file's file system, or it is in memory.
    /// </summary>
    /// <remarks>btrfs completes such a write without recording that an allocated extent now holds data. An overlay
    /// may hide any file system.</remarks>
    internal static bool TrustsWriteSync(int file) => TypeOf(file) is Ext4 or Xfs or Tmpfs or Ramfs;

    /// <summary>Creates a directory and its missing ancestors, and makes their names durable.</summary>
    /// <exception cref="IOException">A directory cannot be created or synced.</exception>
    internal static void CreateDirectory(string directory)
    {
        RingDirectory.RequirePlatform();
        string path = PrivateFiles.CreateDirectory(directory).FullName;
        if (Ambient.IsSimulated)
        {
            return;
        }

        // Ancestors that already exist are included: the caller may have created them a moment ago.
        for (string? parent = Path.GetDirectoryName(path); parent is not null; parent = Path.GetDirectoryName(parent))
        {
            int errno = CheckedFlush.FlushDirectory(parent);

            // An ancestor that is unreadable, read-only, in use or without fsync was not created for this directory.
            if (errno is not (0 or Errno.AccessDenied or Errno.ReadOnly or Errno.Invalid or Errno.NotSupported
                or Errno.WouldBlock))
            {
                throw new IOException($"Cannot fsync the directory {parent} ({Errno.Text(errno)}).");
            }
        }
    }

    /// <summary>Whether an overlay's mount options turn fsync off.</summary>
    internal static bool IsVolatile(string[] options) =>
        Array.Exists(options, static option => option is "volatile" or "fsync=volatile");

    /// <summary>The directory to which an overlay with these mount options writes.</summary>
    internal static string? UpperOf(string[] options) =>
        Array.Find(options, static it => it.StartsWith(UpperOption, StringComparison.Ordinal))?[UpperOption.Length..];

    private static DataVolume Of(long type) => new(type == Tmpfs ? "tmpfs" : type == Ramfs ? "ramfs" : null);

    private static DataVolume OfOverlay(string[] options)
    {
        // Inside a container the upper directory is usually not visible, and only the options are known.
        int file = UpperOf(options) is { } upper ? OpenDirectory(upper) : -1;
        DataVolume volume = file < 0 ? default : Of(TypeOf(file));
        _ = file >= 0 ? NativeMethods.Close(file) : 0;
        return IsVolatile(options) ? new(VolatileOverlay) : volume;
    }

    /// <summary>The superblock options of an open file's mount (proc_pid_mountinfo(5)).</summary>
    private static string[] MountOptions(int file)
    {
        const string Key = "mnt_id:";
        string info = $"/proc/self/fdinfo/{file}";
        string? id = File.Exists(info) ? FindLine(info, Key)?[Key.Length..].Trim() : null;
        string? mount = id is null ? null : FindLine("/proc/self/mountinfo", id + " ");
        return mount?.Split(' ')[^1].Split(',') ?? [];
    }

    private static string? FindLine(string path, string prefix) =>
        File.ReadLines(path).FirstOrDefault(line => line.StartsWith(prefix, StringComparison.Ordinal));

    private static long TypeOf(int file)
    {
        Span<long> result = stackalloc long[NativeMethods.StatFsWords];
        return NativeMethods.FStatFs(file, result) == 0 ? result[0] : 0;
    }

    private static int OpenDirectory(string path) =>
        NativeMethods.Open(path, NativeMethods.OpenDirectory | NativeMethods.OpenCloseOnExec, 0);

    private static int Check(int result, string action, string path) => result >= 0
        ? result
        : throw new IOException($"Cannot {action} the directory {path} ({Errno.Text(Marshal.GetLastPInvokeError())}).");
}
