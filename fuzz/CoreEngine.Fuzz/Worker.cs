using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Threading;
using CoreEngine.Fuzz.Targets;

namespace CoreEngine.Fuzz;

/// <summary>The instrumented process that fuzzes one target and leaves its results in its working directory.</summary>
internal static class Worker
{
    /// <summary>Names the target. A process with this variable is a worker, and takes libFuzzer's flags.</summary>
    internal const string TargetVariable = "COREENGINE_FUZZ_WORKER";

    private const int FindingsMax = 10;

    private static readonly TimeSpan MinimizeTimeout = TimeSpan.FromSeconds(3);

    internal static int Run(string name, string[] flags)
    {
        Target target = AllTargets.List.Single(target => target.Name == name);
        using var progress = new WorkerProgress(".", target);
        var signatures = new HashSet<string>(StringComparer.Ordinal);
        return LibFuzzer.Run(flags, input =>
        {
            progress.Start(input);
            if (Trial.Run(target, input, out bool isAccepted) is { } failure)
            {
                if (signatures.Count < FindingsMax && signatures.Add(Finding.SignatureOf(failure)))
                {
                    Save(target, new Finding(failure, input.ToArray()), $"finding-{signatures.Count}.json");
                }

                // Keeps the input out of the corpus, where its mutations would hit the same bug again.
                LibFuzzer.ClearCounters();
            }
            else if (isAccepted)
            {
                progress.Accept();
            }
        });
    }

    internal static IEnumerable<Finding> ReadFindings(string folder) => Directory.GetFiles(folder, "finding-*.json")
        .Select(static path => JsonSerializer.Deserialize<Finding>(File.ReadAllText(path))!);

    private static void Save(Target target, Finding finding, string path)
    {
        using var timeout = new CancellationTokenSource(MinimizeTimeout);
        File.WriteAllText(path, JsonSerializer.Serialize(finding.Minimize(target, timeout.Token)));
    }
}
