using System;
using System.Collections.Generic;
using System.IO;

namespace CoreEngine.Cli.Cluster;

/// <summary>Starts another command of this tool as a child process.</summary>
internal static class ToolProcess
{
    /// <summary>The program and arguments that run a command.</summary>
    /// <param name="arguments">The command and its arguments.</param>
    /// <param name="tool">The executable of another build of the tool; null for this build.</param>
    internal static string[] Command(IEnumerable<string> arguments, string? tool = null)
    {
        tool ??= Environment.ProcessPath ?? throw new IOException("the path of this program is not known");
        return Path.GetFileNameWithoutExtension(tool) == "dotnet"
            ? [tool, Path.Combine(AppContext.BaseDirectory, "CoreEngine.Cli.dll"), .. arguments]
            : [tool, .. arguments];
    }

    /// <param name="arguments">The command and its arguments.</param>
    /// <param name="log">A file that standard error is appended to.</param>
    /// <param name="onLine">Called with every line of standard output, from one thread at a time.</param>
    /// <param name="through">A launcher that executes the tool, such as one that enters a namespace.</param>
    /// <param name="tool">The executable of another build of the tool; null for this build.</param>
    internal static ChildProcess Spawn(
        IEnumerable<string> arguments,
        string log,
        Action<string> onLine,
        IReadOnlyList<string>? through = null,
        string? tool = null) => ChildProcess.Spawn(
            [.. through ?? [], .. Command(arguments, tool)], new() { ErrorLog = log, OnOutput = onLine });
}
