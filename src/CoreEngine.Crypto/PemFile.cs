using System;
using System.IO;
using System.Security.AccessControl;
using System.Text;
using CoreEngine.IO.Ring;

namespace CoreEngine.Crypto;

/// <summary>Reads and creates key files with safe permissions.</summary>
internal static class PemFile
{
    private const int CharactersMax = 128 * 1024;
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode Public = Private | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    /// <summary>The group may read: Kubernetes and systemd mount secrets with mode 0440.</summary>
    private const UnixFileMode Shared = UnixFileMode.GroupWrite | UnixFileMode.OtherRead | UnixFileMode.OtherWrite;

    /// <summary>Parses a file, and adds its path to any <see cref="InvalidDataException"/>.</summary>
    internal static T Read<T>(string path, bool isSecret, Func<string, T> parse)
    {
        if (!File.Exists(path))
        {
            throw new FileNotFoundException(
                $"{path}: There is no such file. Check the path, or create keys with 'coreengine keys'.", path);
        }

        using FileStream file = File.OpenRead(path);
        if (FindExposure(file, isSecret) is { } exposure)
        {
            throw new IOException(
                $"{path}: Other users can {(isSecret ? "access this secret" : "change this file")}{exposure}.");
        }

        using var reader = new StreamReader(file);
        char[] text = new char[CharactersMax];
        int length = reader.ReadBlock(text);
        try
        {
            return length < CharactersMax
                ? parse(new string(text, 0, length))
                : throw new InvalidDataException("The file is too large to be a key file. Check the path.");
        }
        catch (InvalidDataException error)
        {
            throw new InvalidDataException($"{path}: {error.Message}", error);
        }
    }

    /// <summary>Creates a complete file or none. Never replaces an existing one.</summary>
    internal static void Create(string path, bool isSecret, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
        string temporary = $"{path}.{Guid.NewGuid():N}.tmp";
        try
        {
            using (FileStream file = CreateNew(temporary, isSecret))
            {
                file.Write(Encoding.ASCII.GetBytes(text));
            }

            File.Move(temporary, path, overwrite: false);
        }
        finally
        {
            File.Delete(temporary);
        }
    }

    /// <returns>The end of the message, with the remedy. Null if the file's rights are safe.</returns>
    private static string? FindExposure(FileStream file, bool isSecret)
    {
        if (OperatingSystem.IsWindows())
        {
            FileSystemRights rights = FileSystemRights.WriteData | (isSecret ? FileSystemRights.ReadData : default);
            return WindowsRights.AdmitsAll(file.Name, rights) ? $". Run '{WindowsRights.RemedyFor(file.Name)}'" : null;
        }

        UnixFileMode mode = File.GetUnixFileMode(file.SafeFileHandle);
        return (mode & (isSecret ? Shared : UnixFileMode.OtherWrite)) == 0 ? null
            : $" (mode {Convert.ToString((int)mode, 8)}). Run 'chmod {(isSecret ? 600 : 644)}' on it, or mount it with "
                + "mode 0440";
    }

    private static FileStream CreateNew(string path, bool isSecret) => OperatingSystem.IsWindows()
        ? WindowsRights.Create(path, FileMode.CreateNew, FileShare.Read, FileOptions.WriteThrough, isSecret)
        : new(path, new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.Write,
            Options = FileOptions.WriteThrough,
            UnixCreateMode = isSecret ? Private : Public,
        });
}
