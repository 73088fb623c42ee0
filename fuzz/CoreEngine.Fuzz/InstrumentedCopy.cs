using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.Cli.Cluster;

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
        var log = new Queue<string>();
        using var worker = ChildProcess.Spawn([Path.Combine(Folder, "CoreEngine.Fuzz"), .. flags], new()
        {
            Directory = directory,
            OnOutput = Console.WriteLine,
            OnError = line => Keep(log, line),
            Environment =
            {
                [Worker.TargetVariable] = target.Name,
                ["TMPDIR"] = directory,
                ["DOTNET_ROOT"] = Path.GetFullPath("../../..", RuntimeEnvironment.GetRuntimeDirectory()),
            },
        });
        using CancellationTokenRegistration kill = stop.Register(() => worker.Kill(entireProcessTree: true));
        int code = worker.WaitAsync().GetAwaiter().GetResult();
        return code == 0 || stop.IsCancellationRequested
            ? null
            : $"the worker exited with code {code}:\n{string.Join('\n', log)}";
    }

    public void Dispose() => Directory.Delete(Folder, recursive: true);

    /// <summary>Apart from its history parser, the simulator is part of the harness.</summary>
    private static bool IsUnderTest(string type) =>
        !type.StartsWith("CoreEngine.Simulation.", StringComparison.Ordinal)
        || type.StartsWith("CoreEngine.Simulation.Histories.", StringComparison.Ordinal);

    /// <summary>Keeps the last lines, without libFuzzer's progress lines.</summary>
    private static void Keep(Queue<string> log, string line)
    {
        if (!line.StartsWith('#'))
        {
            log.Enqueue(line);
        }

        if (log.Count > LogLinesMax)
        {
            _ = log.Dequeue();
        }
    }
}
