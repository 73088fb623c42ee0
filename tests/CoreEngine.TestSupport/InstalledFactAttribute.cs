using System;
using System.IO;
using System.Linq;
using Xunit;

namespace CoreEngine.TestSupport;

/// <summary>A test that is skipped unless some programs are on the PATH.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class InstalledFactAttribute : FactAttribute
{
    public InstalledFactAttribute(params string[] programs)
    {
        Programs = programs;
        Skip = programs.FirstOrDefault(static program => Find(program) is null) is string missing
            ? $"{missing} is not installed; ./build.sh test installs it"
            : null;
    }

    public string[] Programs { get; }

    /// <summary>The path of a program, or null if it is not on the PATH.</summary>
    public static string? Find(string program) => Environment.GetEnvironmentVariable("PATH")?.Split(Path.PathSeparator)
        .Select(directory => Path.Combine(directory, program)).FirstOrDefault(File.Exists);
}
