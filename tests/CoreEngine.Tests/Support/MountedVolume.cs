using System;
using System.Diagnostics;
using System.IO;
using Xunit;

namespace CoreEngine.Tests.Support;

/// <summary>A file system mounted for one test.</summary>
internal sealed class MountedVolume : IDisposable
{
    internal MountedVolume(string directory, string type, string options)
    {
        Path = Directory.CreateDirectory(directory).FullName;
        using Process mount = Process.Start("mount", ["-t", type, "-o", options, type, Path]);
        mount.WaitForExit();
        Assert.Equal(0, mount.ExitCode);
    }

    internal string Path { get; }

    private string Filler => System.IO.Path.Combine(Path, "filler");

    /// <summary>Takes all free space except some bytes.</summary>
    internal void Fill(long except = 0)
    {
        using var file = new FileStream(Filler, FileMode.Create, FileAccess.Write, FileShare.None, bufferSize: 0);
        _ = Assert.Throws<IOException>(() => file.Write(new byte[new DriveInfo(Path).TotalSize]));
        file.SetLength(file.Length - except);
    }

    public void Dispose()
    {
        using Process umount = Process.Start("umount", ["--lazy", Path]);
        umount.WaitForExit();
    }
}
