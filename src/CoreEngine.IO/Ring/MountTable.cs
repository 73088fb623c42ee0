using System;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;

namespace CoreEngine.IO.Ring;

/// <summary>Tells whether a directory is on the volume that was meant for it.</summary>
/// <param name="Declared">The lines of fstab(5).</param>
/// <param name="Mounted">The current mounts, in the same format.</param>
internal sealed partial record MountTable(string[] Declared, string[] Mounted)
{
    /// <summary>The table of this machine. It is empty in a simulation, and on systems without these files.</summary>
    internal static MountTable Read() => ReadMounted() with { Declared = Lines("/etc/fstab") };

    /// <summary>The same without the declared mounts.</summary>
    internal static MountTable ReadMounted() => new([], Lines("/proc/self/mounts"));

    /// <summary>The mount point that should hold the directory but is not mounted, if there is one.</summary>
    internal string? FindUnmounted(string directory)
    {
        string? point = Holder(Declared, directory)?.Point;
        return point?.Length > Holder(Mounted, directory)?.Point.Length ? point : null;
    }

    /// <summary>Whether the directory is in a container's own layer, which is deleted with the container.</summary>
    internal bool IsInContainerLayer(string directory) =>
        Holder(Mounted, directory) is { Point: "/", Type: "overlay" or "fuse.fuse-overlayfs" };

    /// <summary>The kind of the directory's file system, if that loses its files at a reboot.</summary>
    internal string? FindVolatile(string directory) => Holder(Mounted, directory) switch
    {
        { Type: "overlay" } overlay when DataVolume.IsVolatile(overlay.Options) => DataVolume.VolatileOverlay,
        { Type: "overlay" } overlay when DataVolume.UpperOf(overlay.Options) is { } upper =>
            MemoryKindOf(Holder(Mounted, upper, followsLinks: false)),
        var mount => MemoryKindOf(mount),
    };

    private static string? MemoryKindOf(Mount? mount) => mount switch
    {
        { Type: "tmpfs" or "ramfs" } => mount.Type,
        not null when RamDisk().IsMatch(mount.Device) => "a disk in RAM",
        _ => null,
    };

    [GeneratedRegex(@"^/dev/z?ram\d")]
    private static partial Regex RamDisk();

    private static string[] Lines(string path) =>
        !Ambient.IsSimulated && File.Exists(path) ? File.ReadAllLines(path) : [];

    /// <summary>The deepest mount above the directory. A later one hides an earlier one at the same point.</summary>
    private static Mount? Holder(string[] table, string directory, bool followsLinks = true)
    {
        string path = (followsLinks ? Resolve(Path.GetFullPath(directory)) : directory) + "/";
        return table.Select(static line => line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
            .Where(static fields => fields is [[not '#', ..], ['/', ..], _, ..])
            .Select(static it => new Mount(it[0], Normalize(it[1]), it[2], it.ElementAtOrDefault(3)?.Split(',') ?? []))
            .Where(mount => path.StartsWith(mount.Point.TrimEnd('/') + "/", StringComparison.Ordinal))
            .OrderBy(static mount => mount.Point.Length).LastOrDefault();
    }

    /// <summary>Does not touch the mount point, which would block if its server is down.</summary>
    private static string Normalize(string point) =>
        Path.TrimEndingDirectorySeparator(point.Replace(@"\040", " ", StringComparison.Ordinal));

    /// <summary>Follows symbolic links. Unlike realpath(3), it accepts a path that does not exist yet.</summary>
    private static string Resolve(string path)
    {
        path = Path.TrimEndingDirectorySeparator(path);
        if (Path.GetDirectoryName(path) is not { } parent)
        {
            return path;
        }

        var entry = new DirectoryInfo(Path.Join(Resolve(parent), Path.GetFileName(path)));
        return entry.LinkTarget is null ? entry.FullName : Resolve(entry.ResolveLinkTarget(true)!.FullName);
    }

    private sealed record Mount(string Device, string Point, string Type, string[] Options);
}
