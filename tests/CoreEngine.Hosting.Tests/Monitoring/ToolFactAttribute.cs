using System;
using System.IO;
using System.Linq;
using Xunit;

namespace CoreEngine.Hosting.Tests.Monitoring;

/// <summary>A test that runs another program, and only where that program cannot reach a network.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class ToolFactAttribute : FactAttribute
{
    public ToolFactAttribute(string tool)
    {
        Tool = tool;
        bool isIsolated = OperatingSystem.IsLinux() && File.ReadAllLines("/proc/net/route").Length <= 1;
        if (!isIsolated || Find(tool) is null)
        {
            Skip = $"needs {tool} and a private network namespace; run ./build.sh test-monitoring";
        }
    }

    public string Tool { get; }

    internal static string? Find(string tool) => Environment.GetEnvironmentVariable("PATH")?.Split(Path.PathSeparator)
        .Select(directory => Path.Combine(directory, tool)).FirstOrDefault(File.Exists);
}
