using System;
using System.Collections.Generic;
using System.IO;
using System.Runtime.InteropServices;

namespace CoreEngine.IO.Ring;

/// <summary>A ring's open directory on Linux, probed for how to write durably.</summary>
internal sealed class RingDirectory : IBlockingDirectory
{
    private RingDirectory(string path, int file, IoExecutor executor)
    {
        Path = path;
        File = file;
        Executor = executor;
    }

    public string Path { get; }

    public string Method => Executor.Method;

    /// <summary>The directory's descriptor; paths of operations are relative to it.</summary>
    internal int File { get; }

    internal IoExecutor Executor { get; }

    /// <exception cref="IOException">The directory is missing, or nothing durable can be written to it.</exception>
    /// <exception cref="PlatformNotSupportedException">The platform is not supported.</exception>
    internal static RingDirectory Open(string path, bool isReadOnly)
    {
        RequirePlatform();
        int flags = NativeMethods.OpenDirectory | NativeMethods.OpenCloseOnExec;
        int file = NativeMethods.Open(path, flags, 0);
        if (file < 0)
        {
            throw new IOException(
                $"Cannot open the directory {path} ({Errno.Text(Marshal.GetLastPInvokeError())}). "
                + "Create it with 'coreengine format'.");
        }

        var executor = new IoExecutor(file, isReadOnly);
        int probed = isReadOnly ? 0 : executor.Probe();
        if (probed < 0)
        {
            executor.Dispose();
            _ = NativeMethods.Close(file);
            throw new IOException(
                $"Cannot write durably to {path} ({Errno.Text(-probed)}). "
                + "The directory needs a local file system with free space that this user may write to.");
        }

        return new RingDirectory(path, file, executor);
    }

    /// <exception cref="PlatformNotSupportedException">The platform is not supported.</exception>
    internal static void RequirePlatform()
    {
        if (!(OperatingSystem.IsLinux() || OperatingSystem.IsWindows() || OperatingSystem.IsMacOS())
            || RuntimeInformation.ProcessArchitecture is not (Architecture.X64 or Architecture.Arm64))
        {
            throw new PlatformNotSupportedException(
                "CoreEngine requires Linux, Windows or macOS on x64 or arm64; this system is "
                + $"{RuntimeInformation.OSDescription} on {RuntimeInformation.ProcessArchitecture}.");
        }
    }

    /// <summary>Names of the files in a directory, sorted (ordinal).</summary>
    internal static List<string> ListFiles(string directory)
    {
        var names = new List<string>();
        foreach (string path in Directory.EnumerateFiles(directory))
        {
            names.Add(System.IO.Path.GetFileName(path));
        }

        names.Sort(StringComparer.Ordinal);
        return names;
    }

    public int Execute(in IoOp op) => Executor.Execute(op);

    public void Dispose()
    {
        _ = NativeMethods.Close(File);
        Executor.Dispose();
    }
}
