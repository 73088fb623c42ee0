using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Nemesis.Machine;

/// <summary>A write at an offset of a file, or a sync of the file if the offset is null.</summary>
internal readonly record struct DiskCall(string Path, string? Offset);

/// <summary>strace on a running process: lets a call fail, and writes down what is called afterwards.</summary>
internal static partial class CallTrace
{
    private const string Unfinished = " <unfinished ...>";

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    /// <summary>Attaches to all threads of a process.</summary>
    /// <param name="process">Its id.</param>
    /// <param name="output">A file for what is called.</param>
    /// <param name="calls">The calls to write down, separated by commas.</param>
    /// <param name="inject">What to let fail, in strace's words, such as <c>pwritev2:error=EIO:when=5</c>.</param>
    internal static Task<Strace> AttachAsync(int process, string output, string calls, string inject)
    {
        // No status filter: it hides the calls that the process's exit interrupts.
        string flags = $"-y -s 0 -e trace={calls} -e inject={inject}";
        return Strace.AttachAsync(process, output, flags, Patience);
    }

    /// <summary>Waits for the traced process to end, and returns <see cref="FromFailure"/> of its trace.</summary>
    internal static async Task<DiskCall[]> ReadFromFailureAsync(this Strace trace) =>
        FromFailure(await trace.ReadAsync());

    /// <summary>The first call that was made to fail, and those that had not ended before it.</summary>
    /// <exception cref="ClusterException">None was made to fail.</exception>
    internal static DiskCall[] FromFailure(string[] lines)
    {
        string[] calls = [.. WholeCalls(lines)
            .SkipWhile(static call => !call.Contains("(INJECTED)", StringComparison.Ordinal))];

        // Of a thread that the exit kills as it enters a call, strace can read neither the call nor its file.
        return calls.Length > 0
            ? [.. calls.Where(static call => CallLine().IsMatch(call) || Result().IsMatch(call)).Select(Parse)]
            : throw new ClusterException("no call was made to fail");
    }

    /// <summary>Joins the halves of each call that another thread's line has split. Orders calls by their ends.
    /// </summary>
    private static IEnumerable<string> WholeCalls(string[] lines)
    {
        var begun = new SortedDictionary<string, string>(StringComparer.Ordinal);
        foreach (string line in lines)
        {
            string thread = line.Split(' ')[0];
            if (line.EndsWith(Unfinished, StringComparison.Ordinal))
            {
                begun[thread] = line;
            }
            else
            {
                yield return begun.Remove(thread, out string? start) ? start + line : line;
            }
        }

        foreach (string start in begun.Values)
        {
            yield return start;
        }
    }

    private static DiskCall Parse(string line) => CallLine().Match(line) is { Success: true } match
        ? new DiskCall(match.Groups["path"].Value, match.Groups["offset"] is { Success: true } at ? at.Value : null)
        : throw new ClusterException($"unexpected strace output: {line}");

    [GeneratedRegex(@"\w+\(\d+<(?<path>[^>]*)>(\(deleted\))?(, [^,]*, \d+, (?<offset>\d+))?[,) ]")]
    private static partial Regex CallLine();

    [GeneratedRegex(@"\) += (\d|-1 E)")]
    private static partial Regex Result();
}
