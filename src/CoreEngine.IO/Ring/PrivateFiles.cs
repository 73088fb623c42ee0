using System;
using System.IO;
using System.Security.AccessControl;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.IO.Ring;

/// <summary>Keeps stored data from the machine's other users.</summary>
internal static class PrivateFiles
{
    internal const UnixFileMode Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>An existing directory keeps its mode.</summary>
    internal static DirectoryInfo CreateDirectory(string path) => OperatingSystem.IsWindows()
        ? WindowsRights.Private<DirectorySecurity>().CreateDirectory(path)
        : Directory.CreateDirectory(path, Mode | UnixFileMode.UserExecute);

    /// <summary>An existing file keeps its mode.</summary>
    internal static FileStream Create(string path, FileMode mode = FileMode.CreateNew) => OperatingSystem.IsWindows()
        ? WindowsRights.Create(path, mode, FileShare.ReadWrite)
        : new(path, new FileStreamOptions
        {
            Mode = mode,
            Access = FileAccess.ReadWrite,
            Share = FileShare.ReadWrite,
            UnixCreateMode = Mode,
        });

    /// <summary>Creates a file that disappears when it is closed or the process ends.</summary>
    internal static FileStream CreateScratch(string directory)
    {
        string path = Path.Combine(directory, $"scratch-{Guid.NewGuid():N}.tmp");
        if (OperatingSystem.IsWindows())
        {
            return WindowsRights.Create(path, FileMode.CreateNew, FileShare.None, FileOptions.DeleteOnClose);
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

    /// <summary>Takes from other users the files that an earlier release, a copy or a parent's rights left open. Access
    /// for a file's group is taken as intended.</summary>
    /// <param name="paths">Files and directories, which need not exist.</param>
    /// <returns>A warning if that is refused, as for a file of another owner.</returns>
    internal static string? Close(params ReadOnlySpan<string> paths)
    {
        string? warning = null;
        foreach (string path in paths)
        {
            try
            {
                CloseOne(path);
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                warning ??= $"other users of this machine may read {path}, and its rights cannot be changed "
                    + $"({error.Message}); let its owner run 'chmod o-rwx' on it";
            }
        }

        return warning;
    }

    /// <summary>Closes the directory of a stored file if every user can read that file.</summary>
    /// <inheritdoc cref="Close" path="/returns"/>
    internal static string? CloseDirectoryOf(string file)
    {
        string directory = Path.GetDirectoryName(Path.GetFullPath(file))!;
        bool isExposed = File.Exists(file) && (OperatingSystem.IsWindows()
            ? WindowsRights.AdmitsAll(file, FileSystemRights.ReadData)
            : File.GetUnixFileMode(file).HasFlag(UnixFileMode.OtherRead));

        // The directory of a volume often belongs to root, and only its entries to the replica.
        return isExposed && Close(directory) is not null ? Close(Directory.GetFileSystemEntries(directory)) : null;
    }

    private static void CloseOne(string path)
    {
        const UnixFileMode Others = UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;
        if (!OperatingSystem.IsWindows())
        {
            if (Path.Exists(path) && File.GetUnixFileMode(path) is var mode && (mode & Others) != 0)
            {
                File.SetUnixFileMode(path, mode & ~Others);
                if ((File.GetUnixFileMode(path) & Others) != 0)
                {
                    throw new IOException("the file system ignores modes");
                }
            }
        }
        else if (Directory.Exists(path))
        {
            var directory = new DirectoryInfo(path);
            directory.SetAccessControl(WindowsRights.WithoutEveryone(directory.GetAccessControl()));
        }
        else if (File.Exists(path) && WindowsRights.AdmitsAll(path, FileSystemRights.ReadData))
        {
            var file = new FileInfo(path);
            file.SetAccessControl(WindowsRights.WithoutEveryone(file.GetAccessControl()));
        }
    }
}
