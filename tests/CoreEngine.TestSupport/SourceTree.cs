using System;
using System.IO;

namespace CoreEngine.TestSupport;

/// <summary>The checkout that the tests were built in.</summary>
public static class SourceTree
{
    /// <summary>The folder that holds CoreEngine.sln.</summary>
    public static string Root { get; } = Find(AppContext.BaseDirectory);

    private static string Find(string folder) => File.Exists(Path.Combine(folder, "CoreEngine.sln"))
        ? folder
        : Find(Path.GetDirectoryName(folder)
            ?? throw new DirectoryNotFoundException($"no CoreEngine.sln above {AppContext.BaseDirectory}"));
}
