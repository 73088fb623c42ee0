using System;
using System.IO;
using System.Linq;
using Xunit;

namespace CoreEngine.Hosting.Tests.Monitoring;

/// <summary>A test that runs another program, and only where that program cannot reach a network.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class ToolFactAttribute : FactAttribute
{
    public ToolFactAttribute(params string[] tools)
    {
        Tools = tools;
        bool isIsolated = OperatingSystem.IsLinux() && File.ReadAllLines("/proc/net/route").Length <= 1;
        if (!isIsolated || tools.Any(static tool => InstalledFactAttribute.Find(tool) is null))
        {
            Skip = $"needs {string.Join(", ", tools)} and a private network namespace; run ./build.sh test-monitoring";
        }
    }

    public string[] Tools { get; }
}
