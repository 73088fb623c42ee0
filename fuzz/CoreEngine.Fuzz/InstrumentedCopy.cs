using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Runtime.InteropServices;
using System.Threading;

namespace CoreEngine.Fuzz;

/// <summary>A temporary copy of this program in which SharpFuzz has instrumented the product.</summary>
internal sealed class InstrumentedCopy : IDisposable
{
    private const int LogLinesMax = 60;

    internal string Folder { get; } = Directory.CreateTempSubdirectory("coreengine-fuzz-").FullName;

    /// <returns>The number of instrumented types.</returns>
    internal int Build()
    {
        LibFuzzer.Link(Folder);
        foreach (string file in Directory.EnumerateFiles(AppContext.BaseDirectory, "*", SearchOption.AllDirectories))
        {
            string copy = Path.Combine(Folder, Path.GetRelativePath(AppContext.BaseDirectory, file));
            _ = Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }

        return Directory.GetFiles(Folder, "CoreEngine*.dll")
            .Except(Directory.GetFiles(Folder, "CoreEngine.Fuzz*"))
            .Concat(Directory.GetFiles(Folder, "K4os*.dll"))
            .Order(StringComparer.Ordinal)
            .Sum(static path => SharpFuzz.Fuzzer.Instrument(path, IsUnderTest, SharpFuzz.Options.Value).Count());
    }

    /// <summary>Runs a <see cref="Worker"/> until it exits or is cancelled.</summary>
    /// <returns>Its exit code and last output if it crashed or hung, otherwise null.</returns>
    internal string? RunWorker(Target target, string directory, string[] flags, CancellationToken stop)
    {
        var start = new ProcessStartInfo(Path.Combine(Folder, "CoreEngine.Fuzz"), flags)
        {
            WorkingDirectory = directory,
            RedirectStandardError = true,
            Environment =
            {
                [Worker.TargetVariable] = target.Name,
                ["TMPDIR"] = directory,
                ["DOTNET_ROOT"] = Path.GetFullPath("../../..", RuntimeEnvironment.GetRuntimeDirectory()),
            },
        };
        using Process worker = Process.Start(start)!;
        using CancellationTokenRegistration kill = stop.Register(() => worker.Kill(entireProcessTree: true));
        string log = string.Join('\n', ReadLog(worker.StandardError).TakeLast(LogLinesMax));
        worker.WaitForExit();
        return worker.ExitCode == 0 || stop.IsCancellationRequested
            ? null
            : $"the worker exited with code {worker.ExitCode}:\n{log}";
    }

    public void Dispose() => Directory.Delete(Folder, recursive: true);

    /// <summary>Apart from its history parser, the simulator is part of the harness.</summary>
    private static bool IsUnderTest(string type) =>
        !type.StartsWith("CoreEngine.Simulation.", StringComparison.Ordinal)
        || type.StartsWith("CoreEngine.Simulation.Histories.", StringComparison.Ordinal);

    /// <summary>Omits libFuzzer's progress lines.</summary>
    private static IEnumerable<string> ReadLog(StreamReader reader)
    {
        while (reader.ReadLine() is { } line)
        {
            if (!line.StartsWith('#'))
            {
                yield return line;
            }
        }
    }
}
