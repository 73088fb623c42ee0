using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;

namespace CoreEngine.Fuzz;

/// <summary>Fuzzes targets and prints the results.</summary>
/// <param name="Seconds">Time per target; 0 only replays the corpus.</param>
/// <param name="Keep">Whether to update the corpus.</param>
internal sealed record Campaign(InstrumentedCopy Copy, Corpus Corpus, double Seconds, ulong Seed, bool Keep)
{
    /// <summary>
    /// A cluster runs too few inputs to raise their length gradually, and its hit counts make nearly every input look
    /// new. The entropic schedule is quadratic in the edges covered, and would cost more than the cluster.
    /// </summary>
    private static readonly string[] StatefulFlags = ["-len_control=0", "-use_counters=0", "-entropic=0"];

    /// <returns>True if nothing was found.</returns>
    internal bool Run(Target target, CancellationToken stop)
    {
        string folder = Prepare(target);
        string[] limits = [$"-max_len={target.InputBytesMax}", $"-timeout={(target.IsStateful ? 60 : 10)}"];
        string[] flags =
        [
            .. limits,
            Seconds > 0 ? $"-max_total_time={(int)double.Min(double.Ceiling(Seconds), int.MaxValue)}" : "-runs=0",
            $"-seed={((Seed - 1) % int.MaxValue) + 1}",
            .. target.IsStateful ? StatefulFlags : ["-len_control=20"],
            "-dict=tokens", "-reload=0", "inputs",
        ];
        string? crash = Copy.RunWorker(target, folder, flags, stop);
        List<Finding> findings = Report(target, folder, crash);
        if (Keep)
        {
            findings.ForEach(finding => Corpus.AddRegression(target, finding.Input));
        }

        if (Keep && crash is null)
        {
            string kept = Directory.CreateDirectory(Path.Combine(folder, "kept")).FullName;
            string[] merge = [.. limits, "-set_cover_merge=1", "-use_counters=0", "kept", "inputs"];
            if (Copy.RunWorker(target, folder, merge, stop) is { } error)
            {
                throw new IOException($"cannot minimize the corpus of {target.Name}: {error}");
            }

            stop.ThrowIfCancellationRequested();
            Corpus.Write(target, Directory.GetFiles(kept).Select(File.ReadAllBytes));
        }

        stop.ThrowIfCancellationRequested();
        return findings.Count == 0;
    }

    private string Prepare(Target target)
    {
        string folder = Path.Combine(Copy.Folder, "targets", target.Name);
        string inputs = Directory.CreateDirectory(Path.Combine(folder, "inputs")).FullName;
        foreach ((int index, byte[] input) in Corpus.Read(target).Index())
        {
            File.WriteAllBytes(Path.Combine(inputs, $"saved-{index}"), input);
        }

        // SharpFuzz does not trace comparisons, so integer limits have to come from the dictionary.
        long[] limits = [-1, long.MaxValue, long.MinValue, int.MaxValue, uint.MaxValue];
        IEnumerable<byte[]> tokens = target.Tokens.Select(System.Text.Encoding.ASCII.GetBytes)
            .Concat(limits.Select(BitConverter.GetBytes))
            .Append(BitConverter.GetBytes(int.MaxValue));
        File.WriteAllLines(
            Path.Combine(folder, "tokens"),
            tokens.Select(static token => $"\"{string.Concat(token.Select(static value => $"\\x{value:x2}"))}\""));
        return folder;
    }

    private static List<Finding> Report(Target target, string folder, string? crash)
    {
        using var progress = new WorkerProgress(folder, target);
        List<Finding> findings = [.. Worker.ReadFindings(folder)];
        if (crash is not null)
        {
            findings.Add(new Finding(crash, progress.ReadLastInput()));
        }

        int inputs = Directory.GetFiles(Path.Combine(folder, "inputs")).Length;
        Console.WriteLine(
            $"{target.Name,-20} {progress.Executions,12:N0} executions, {progress.Accepted,10:N0} accepted, "
            + $"{inputs,6:N0} in the corpus, {findings.Count} failures");
        foreach ((string failure, byte[] input) in findings)
        {
            string text = string.Concat(failure.Select(static c => char.IsControl(c) && c != '\n' ? '?' : c));
            Console.WriteLine($"  {text}\n  input: {Convert.ToBase64String(input)}");
        }

        return findings;
    }
}
