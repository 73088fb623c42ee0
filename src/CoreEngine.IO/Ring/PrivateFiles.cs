using System;
using System.IO;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.IO.Ring;

/// <summary>Keeps stored data from the machine's other users. On Windows, files inherit their directory's rights.
/// </summary>
internal static class PrivateFiles
{
    internal const UnixFileMode Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>An existing directory keeps its mode.</summary>
    internal static DirectoryInfo CreateDirectory(string path) => OperatingSystem.IsWindows()
        ? Directory.CreateDirectory(path)
        : Directory.CreateDirectory(path, Mode | UnixFileMode.UserExecute);

    /// <summary>An existing file keeps its mode.</summary>
    internal static FileStream Create(string path, FileMode mode = FileMode.CreateNew)
    {
        var options = new FileStreamOptions { Mode = mode, Access = FileAccess.ReadWrite, Share = FileShare.ReadWrite };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = Mode;
        }

        return new FileStream(path, options);
    }

    /// <summary>Creates a file that disappears when it is closed or the process ends.</summary>
    internal static FileStream CreateScratch(string directory)
    {
        string path = Path.Combine(directory, $"scratch-{Guid.NewGuid():N}.tmp");
        if (OperatingSystem.IsWindows())
        {
            return new(path, FileMode.CreateNew, FileAccess.ReadWrite, FileShare.None, 0, FileOptions.DeleteOnClose);
        }

        FileStream file = Create(path);
        File.Delete(path);
        return file;
    }

    /// <summary>Returns a part of a scratch file to the file system, if that supports it.</summary>
    internal static void PunchHole(SafeFileHandle file, long offset, long length)
    {
        const int PunchAndKeepSize = 3;
        if (!OperatingSystem.IsLinux() || !Environment.Is64BitProcess)
        {
            return;
        }

        // Another thread may close the file, and its number must not be reused meanwhile.
        bool isHeld = false;
        file.DangerousAddRef(ref isHeld);
        _ = NativeMethods.FAllocate((int)file.DangerousGetHandle(), PunchAndKeepSize, offset, length);
        file.DangerousRelease();
    }

    /// <summary>Creates an empty file for a caller that cannot choose the mode.</summary>
    internal static void CreateIfMissing(string path)
    {
        if (!File.Exists(path))
        {
            Create(path, FileMode.OpenOrCreate).Dispose();
        }
    }

    /// <summary>Returns a warning if every user can read a file. Access for its group is taken as intended.</summary>
    internal static string? FindExposure(string file)
    {
        string directory = Path.GetDirectoryName(Path.GetFullPath(file))!;
        return !OperatingSystem.IsWindows() && File.Exists(file)
            && File.GetUnixFileMode(file).HasFlag(UnixFileMode.OtherRead)
            && File.GetUnixFileMode(directory).HasFlag(UnixFileMode.OtherExecute)
            ? $"other users of this machine may read the data in {directory}; run 'chmod o-rwx' on that directory"
            : null;
    }
}
