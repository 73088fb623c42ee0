using System;
using System.IO;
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
        if (!isIsolated || InstalledFactAttribute.Find(tool) is null)
        {
            Skip = $"needs {tool} and a private network namespace; run ./build.sh test-monitoring";
        }
    }

    public string Tool { get; }
}
