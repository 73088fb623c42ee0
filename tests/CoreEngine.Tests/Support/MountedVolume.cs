using System;
using System.IO;
using CoreEngine.Cli.Cluster;
using Xunit;

namespace CoreEngine.Tests.Support;

/// <summary>A file system mounted for one test.</summary>
internal sealed class MountedVolume : IDisposable
{
    internal MountedVolume(string directory, string type, string options)
    {
        Path = Directory.CreateDirectory(directory).FullName;
        _ = ChildProcess.Run(["mount", "-t", type, "-o", options, type, Path]).RequireSuccess();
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

    internal void Remount(string options) =>
        ChildProcess.Run(["mount", "-o", $"remount,{options}", Path]).RequireSuccess();

    public void Dispose() => ChildProcess.Run(["umount", "--lazy", Path]);
}
