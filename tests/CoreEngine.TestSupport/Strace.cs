using System;
using System.Collections.Generic;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.TestSupport;

/// <summary>strace on a running process: records its system calls, and can make them fail.</summary>
public sealed class Strace : IDisposable
{
    private readonly TaskCompletionSource<string> _firstLine = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ChildProcess _strace;
    private readonly string _output;
    private readonly TimeSpan _timeout;

    private Strace(int process, string output, IEnumerable<string> flags, TimeSpan timeout)
    {
        (_output, _timeout) = (output, timeout);
        _strace = ChildProcess.Spawn(
            ["strace", "-f", .. flags, "-o", output, "-p", $"{process}"],
            new() { OnError = line => _firstLine.TrySetResult(line) });
    }

    /// <summary>Attaches to all threads of a process.</summary>
    /// <param name="process">Its ID.</param>
    /// <param name="output">A file for the trace.</param>
    /// <param name="flags">What to trace and inject, such as <c>-e inject=pwritev2:error=EIO:when=5</c>.</param>
    /// <param name="timeout">For attaching, and later for the end of the process.</param>
    /// <exception cref="IOException">strace did not attach.</exception>
    public static async Task<Strace> AttachAsync(int process, string output, string flags, TimeSpan timeout)
    {
        var trace = new Strace(process, output, flags.Split(' '), timeout);
        Task first = Task.WhenAny(trace._firstLine.Task, trace._strace.WaitAsync());
        await first.WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        string line = trace._firstLine.Task.IsCompleted ? await trace._firstLine.Task : "it printed nothing";
        if (!line.Contains("attached", StringComparison.Ordinal))
        {
            trace.Dispose();
            throw new IOException($"strace does not attach: {line}");
        }

        return trace;
    }

    /// <summary>True for the line on which a call of that name succeeded.</summary>
    public static bool IsSuccess(string line, string call)
    {
        bool ends = line.Contains($"{call}(", StringComparison.Ordinal)
            || line.Contains($"{call} resumed>", StringComparison.Ordinal);
        int equals = line.LastIndexOf("= ", StringComparison.Ordinal);
        return ends && equals > 0 && char.IsAsciiDigit(line[equals + 2]);
    }

    /// <summary>True for the line on which a call of that name began.</summary>
    public static bool IsStart(string line, string call) => line.Contains($" {call}(", StringComparison.Ordinal);

    /// <summary>Waits for the traced process to end, and returns the trace.</summary>
    public async Task<string[]> ReadAsync()
    {
        await _strace.WaitAsync().WaitAsync(_timeout);
        return await File.ReadAllLinesAsync(_output);
    }

    public void Dispose() => _strace.Dispose();
}
