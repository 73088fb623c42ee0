using System;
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
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    /// <summary>Attaches to all threads of a process.</summary>
    /// <param name="process">Its id.</param>
    /// <param name="output">A file for what is called.</param>
    /// <param name="calls">The calls to write down, separated by commas.</param>
    /// <param name="inject">What to let fail, in strace's words, such as <c>pwritev2:error=EIO:when=5</c>.</param>
    internal static Task<Strace> AttachAsync(int process, string output, string calls, string inject)
    {
        // With a status filter, strace prints each call on one line even if threads overlap.
        string flags = $"-y -s 0 -e status=successful,failed -e trace={calls} -e inject={inject}";
        return Strace.AttachAsync(process, output, flags, Patience);
    }

    /// <summary>
    /// Waits for the traced process to end, and returns the first call that was made to fail and those after it.
    /// </summary>
    /// <exception cref="ClusterException">None was.</exception>
    internal static async Task<DiskCall[]> ReadFromFailureAsync(this Strace trace)
    {
        string[] lines = await trace.ReadAsync();
        int failed = Array.FindIndex(lines, static line => line.Contains("(INJECTED)", StringComparison.Ordinal));
        return failed >= 0
            ? [.. lines[failed..].Where(static line => line.Contains(" = ", StringComparison.Ordinal)).Select(Parse)]
            : throw new ClusterException("no call was made to fail");
    }

    private static DiskCall Parse(string line) => CallLine().Match(line) is { Success: true } match
        ? new DiskCall(match.Groups["path"].Value, match.Groups["offset"] is { Success: true } at ? at.Value : null)
        : throw new ClusterException($"unexpected strace output: {line}");

    [GeneratedRegex(@"\w+\(\d+<(?<path>[^>]*)>(\(deleted\))?(, [^,]*, \d+, (?<offset>\d+))?[,)]")]
    private static partial Regex CallLine();
}
