using System;
using System.IO;
using System.Text;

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
        UnixFileMode mode = OperatingSystem.IsWindows() ? Private : File.GetUnixFileMode(file.SafeFileHandle);
        if ((mode & (isSecret ? Shared : UnixFileMode.OtherWrite)) != 0)
        {
            throw new IOException(
                $"{path}: Other users can {(isSecret ? "access this secret" : "change this file")} (mode "
                + $"{Convert.ToString((int)mode, 8)}). Run 'chmod {(isSecret ? 600 : 644)}' on it, or mount it with "
                + "mode 0440.");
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
        var options = new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.Write,
            Options = FileOptions.WriteThrough,
        };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = isSecret ? Private : Public;
        }

        Directory.CreateDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
        string temporary = $"{path}.{Guid.NewGuid():N}.tmp";
        try
        {
            using (var file = new FileStream(temporary, options))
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
}
