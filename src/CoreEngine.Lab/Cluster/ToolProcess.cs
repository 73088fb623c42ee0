using System;
using System.Collections.Generic;
using System.IO;
using System.Runtime.InteropServices;

namespace CoreEngine.Cli.Cluster;

/// <summary>Starts a command as a child process: in <c>coreengine</c>, unless it needs the lab.</summary>
internal static class ToolProcess
{
    /// <summary>The program and arguments that run a command.</summary>
    /// <param name="arguments">The command and its arguments.</param>
    /// <param name="tool">The executable of another build of the tool; null for this build.</param>
    internal static string[] Command(string[] arguments, string? tool = null)
    {
        if (tool is not null)
        {
            return [tool, .. arguments];
        }

        // An installed tool has no executables of its own, and a self-contained one has no dotnet.
        string program = Path.Combine(
            AppContext.BaseDirectory, LabProgram.IsNeededFor(arguments) ? "CoreEngine.Lab" : "CoreEngine.Cli");
        string extension = OperatingSystem.IsWindows() ? ".exe" : "";
        string dotnet = Path.GetFullPath($"../../../dotnet{extension}", RuntimeEnvironment.GetRuntimeDirectory());
        return File.Exists(dotnet) ? [dotnet, $"{program}.dll", .. arguments] : [program + extension, .. arguments];
    }

    /// <param name="arguments">The command and its arguments.</param>
    /// <param name="log">A file that standard error is appended to.</param>
    /// <param name="onLine">Called with every line of standard output, from one thread at a time.</param>
    /// <param name="through">A launcher that executes the tool, such as one that enters a namespace.</param>
    /// <param name="tool">The executable of another build of the tool; null for this build.</param>
    internal static ChildProcess Spawn(
        string[] arguments,
        string log,
        Action<string> onLine,
        IReadOnlyList<string>? through = null,
        string? tool = null) => ChildProcess.Spawn(
            [.. through ?? [], .. Command(arguments, tool)], new() { ErrorLog = log, OnOutput = onLine });
}
