using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Package.Tests;

/// <summary>Runs programs to their end. One that hangs is killed, and its test fails.</summary>
internal static class Shell
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    internal static Task<ChildResult> RunAsync(
        string[] command, string directory, Dictionary<string, string>? variables = null) =>
        ChildProcess.RunAsync(command, new() { Directory = directory, Environment = variables ?? [] }, Timeout);

    /// <summary>Runs programs side by side. Their input ends once each has printed a line or exited.</summary>
    internal static Task<ChildResult[]> RunTogetherAsync(string directory, params string[][] commands)
    {
        TaskCompletionSource[] printed = [.. commands.Select(static _ => new TaskCompletionSource())];
        return Task.WhenAll(commands.Select(async (command, i) =>
        {
            var errors = new StringBuilder();
            using var child = ChildProcess.Spawn(
                command, new() { Directory = directory, OnError = line => errors.AppendLine(line) });
            string output = await child.ReadLineAsync().WaitAsync(Timeout) + "\n";
            printed[i].SetResult();
            await Task.WhenAll(printed.Select(static one => one.Task)).WaitAsync(Timeout);
            child.CloseInput();
            output += await child.Process.StandardOutput.ReadToEndAsync().WaitAsync(Timeout);
            return new ChildResult(command[0], await child.WaitAsync().WaitAsync(Timeout), output, $"{errors}");
        }));
    }
}
