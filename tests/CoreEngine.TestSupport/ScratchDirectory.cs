using System;
using System.IO;

namespace CoreEngine.TestSupport;

/// <summary>A directory that disposal deletes.</summary>
public sealed class ScratchDirectory : IDisposable
{
    /// <param name="parent">Null for TMPDIR, which may be in memory; demos refuse that.</param>
    public ScratchDirectory(string? parent = null) => Path = parent is null
        ? Directory.CreateTempSubdirectory("coreengine-").FullName
        : Directory.CreateDirectory(System.IO.Path.Combine(parent, $"scratch-{Guid.NewGuid():N}")).FullName;

    public string Path { get; }

    public string Sub(string name) => System.IO.Path.Combine(Path, name);

    public void Dispose() => Directory.Delete(Path, recursive: true);
}
