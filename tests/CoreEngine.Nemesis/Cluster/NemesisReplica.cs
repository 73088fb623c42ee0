using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Net;
using System.Runtime.InteropServices;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Commands;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Cluster;

/// <summary>One replica under test: its place on disk, its addresses, and its present process, if any.</summary>
internal sealed class NemesisReplica(uint number, string directory, string workPlace, IPEndPoint client) : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private ChildProcess? _process;

    internal uint Number { get; } = number;

    internal string DataDirectory { get; } = directory;

    /// <summary>Where its clients connect.</summary>
    internal IPEndPoint Client { get; } = client;

    internal string ConfigFile => Path.Combine(workPlace, $"replica-{Number}.json");

    /// <summary>What it said on standard error, all lives together.</summary>
    internal string LogFile => Path.Combine(workPlace, $"replica-{Number}.log");

    /// <summary>Where it writes its protocol trace; null: nowhere.</summary>
    internal string? TraceFile { get; init; }

    /// <summary>What it is started through; null starts it as it is.</summary>
    internal IReadOnlyList<string>? Through { get; init; }

    /// <summary>The build of the tool that the next start runs; null for this build.</summary>
    internal string? Tool { get; set; }

    /// <summary>Additional options for <c>coreengine run</c>.</summary>
    internal string[] Flags { get; init; } = [];

    /// <summary>The launcher forks, so the replica is its child.</summary>
    internal bool IsForked { get; init; }

    internal int ProcessId
    {
        get
        {
            int id = _process?.Id ?? throw new ClusterException($"replica {Number} was not started");
            return !IsForked ? id : Shell.TryRun(out string child, "pgrep", "-P", $"{id}")
                ? int.Parse(child, CultureInfo.InvariantCulture)
                : throw new ClusterException($"replica {Number} has ended:\n{Tail()}");
        }
    }

    internal bool IsRunning => _process is { HasExited: false };

    /// <summary>Starts the process and waits until it serves clients.</summary>
    /// <exception cref="ClusterException">It ended before that, or was not ready in time.</exception>
    internal async Task StartAsync()
    {
        var ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _process?.Dispose();
        string[] trace = TraceFile is null ? [] : ["--protocol-trace", TraceFile];
        ChildProcess process = ToolProcess.Start(
            ["run", "--config", ConfigFile, "--stop-with-parent", .. trace, .. Flags],
            LogFile,
            line =>
            {
                if (line.StartsWith(ReplicaProcess.ReadyWord, StringComparison.Ordinal))
                {
                    ready.TrySetResult();
                }
            },
            Through,
            Tool);
        _process = process;
        Task first = await Task.WhenAny(ready.Task, process.WaitAsync(), Task.Delay(Patience));
        if (first != ready.Task)
        {
            string what = process.HasExited ? "ended before it was ready" : "was not ready in time";
            throw new ClusterException($"replica {Number} {what}:\n{process.Tail()}");
        }
    }

    /// <summary>SIGKILL. Returns once the process is gone.</summary>
    internal async Task KillAsync()
    {
        if (_process is not null)
        {
            // A forked replica dies with its launcher, and this waits until it has closed its output.
            _process.Kill();
            await ExitAsync();
        }
    }

    /// <summary>Asks the process to end by itself, and waits for it.</summary>
    /// <exception cref="ClusterException">It did not end well.</exception>
    internal async Task StopAsync()
    {
        _process!.CloseInput();
        int code = await ExitAsync();
        if (code != 0)
        {
            throw new ClusterException($"replica {Number} was stopped and exited with {code}:\n{Tail()}");
        }
    }

    /// <summary>Waits for the process to end, by itself or not; returns its exit code.</summary>
    internal async Task<int> ExitAsync()
    {
        Task<int> exit = _process!.WaitAsync();
        return await Task.WhenAny(exit, Task.Delay(Patience)) == exit
            ? await exit
            : throw new ClusterException($"replica {Number} did not end within {Patience.TotalSeconds:0} s");
    }

    /// <summary>SIGSTOP: the process does nothing more, its sockets stay open.</summary>
    internal void Pause() => Signal(NativeMethods.SignalStop);

    /// <summary>SIGCONT.</summary>
    internal void Resume() => Signal(NativeMethods.SignalContinue);

    /// <summary>The last lines that the process wrote to standard error.</summary>
    internal string Tail() => _process?.Tail() ?? string.Empty;

    public void Dispose() => _process?.Dispose();

    private void Signal(int signal)
    {
        if (NativeMethods.Kill(ProcessId, signal) != 0)
        {
            string reason = Marshal.GetLastPInvokeErrorMessage();
            throw new ClusterException($"signal {signal} to replica {Number}: {reason}");
        }
    }
}
