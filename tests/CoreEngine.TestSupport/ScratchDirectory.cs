using System;
using System.IO;

namespace CoreEngine.TestSupport;

/// <summary>A directory under TMPDIR that disposal deletes.</summary>
public sealed class ScratchDirectory : IDisposable
{
    public string Path { get; } = Directory.CreateTempSubdirectory("coreengine-").FullName;

    public string Sub(string name) => System.IO.Path.Combine(Path, name);

    public void Dispose() => Directory.Delete(Path, recursive: true);
}
