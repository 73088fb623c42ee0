using System;
using System.Collections.Concurrent;
using System.Diagnostics;
using System.IO;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.ReleasedData.Tests;

/// <summary>The sample program, with the wall clock set back so that its sessions and keys have not expired.</summary>
/// <remarks>One process runs many checks, one at a time, because a new one spends most of a check in the JIT.</remarks>
public sealed class SampleProcess : IDisposable
{
    /// <summary>Its clock runs on, and the first stored outcomes expire eight minutes after the start.</summary>
    private static readonly TimeSpan MaxAge = TimeSpan.FromMinutes(1);

    private readonly ConcurrentQueue<string> _errors = new();
    private ChildProcess? _child;
    private long _started;

    public void Dispose()
    {
        // Killing faketime would leave the program running.
        _child?.CloseInput();
        _ = _child?.Process.WaitForExit(MaxAge);
        _child?.Kill(entireProcessTree: true);
        _child?.Dispose();
        _child = null;
    }

    /// <summary>Returns what the check of a directory prints.</summary>
    /// <exception cref="IOException">The check failed, which ends the process.</exception>
    internal async Task<string> CheckAsync(string sample, string directory)
    {
        if (Stopwatch.GetElapsedTime(_started) > MaxAge)
        {
            Dispose();
        }

        _errors.Clear();
        _child ??= Start();
        _child.WriteLine($"{sample} {directory}");
        var output = new StringBuilder();
        while (await _child.ReadLineAsync() is string line)
        {
            if (line == Samples.Program.EndOfCheck)
            {
                return output.ToString();
            }

            output.Append(line).Append('\n');
        }

        int exitCode = await _child.WaitAsync();
        Dispose();
        throw new IOException($"The check exited with code {exitCode}\n{output}\n{string.Join('\n', _errors)}");
    }

    private ChildProcess Start()
    {
        string dotnet = Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet";
        var options = new ChildOptions
        {
            OnError = _errors.Enqueue,
            Environment =
            {
                ["TZ"] = "UTC",
                ["FAKETIME_DONT_FAKE_MONOTONIC"] = "1",
                ["FAKETIME_FORCE_MONOTONIC_FIX"] = "0",
            },
        };
        _started = Stopwatch.GetTimestamp();
        return ChildProcess.Spawn(
            FakeTime.Command("2026-01-01 01:00:00", dotnet, typeof(SampleProcess).Assembly.Location, "check"), options);
    }
}
