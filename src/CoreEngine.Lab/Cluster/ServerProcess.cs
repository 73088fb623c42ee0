using System;
using System.Collections.Generic;
using System.IO;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Cli.Commands;

namespace CoreEngine.Cli.Cluster;

/// <summary>One replica of a cluster: its files, its addresses, and its current process, if any.</summary>
internal sealed class ServerProcess(string directory, uint replica, IPEndPoint client) : IDisposable
{
    private ChildProcess? _process;
    private volatile Serving? _serving;

    internal uint Replica { get; } = replica;

    /// <summary>Where its clients connect.</summary>
    internal IPEndPoint Client { get; } = client;

    /// <summary>Where its peers connect; null if the owner writes the configuration.</summary>
    internal IPEndPoint? Listen { get; init; }

    /// <summary>A launcher that executes the tool, such as one that enters a namespace.</summary>
    internal IReadOnlyList<string> Through { get; init; } = [];

    /// <summary>The build of the tool that the next start runs; null for this build.</summary>
    internal string? Tool { get; set; }

    /// <summary>How long a start or an exit may take.</summary>
    internal TimeSpan Timeout { get; init; } = System.Threading.Timeout.InfiniteTimeSpan;

    /// <summary>The tool's command that runs the replica.</summary>
    internal string Command { get; set; } = "run";

    /// <summary>Receives each line of standard output.</summary>
    internal Action<string>? OnOutput { get; set; }

    /// <summary>Additional options for <c>coreengine run</c>.</summary>
    internal string[] Flags { get; set; } = [];

    internal bool IsRunning => _process is { HasExited: false };

    /// <summary>The process that was started last.</summary>
    internal ChildProcess Process => _process ?? throw new ClusterException($"replica {Replica} was not started");

    internal string ConfigFile => Path.Combine(directory, $"replica-{Replica}.json");

    /// <summary>The standard error of all its processes.</summary>
    internal string LogFile => Path.Combine(directory, $"replica-{Replica}.log");

    internal string DataDirectory { get; init; } = Path.Combine(directory, $"replica-{replica}");

    /// <summary>A replica on two free loopback ports.</summary>
    /// <param name="directory">For its files.</param>
    /// <param name="replica">Its ID.</param>
    /// <param name="tool">See <see cref="Tool"/>.</param>
    internal static ServerProcess OnLoopback(string directory, uint replica, string? tool = null)
    {
        IPEndPoint[] addresses = FreePorts.Addresses(2);
        return new ServerProcess(directory, replica, addresses[0]) { Listen = addresses[1], Tool = tool };
    }

    /// <summary>Starts the process and waits until it serves clients.</summary>
    /// <exception cref="ClusterException">It ended before that, or was not ready in time.</exception>
    internal async Task StartAsync()
    {
        var ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _process?.Dispose();
        string[] arguments = [Command, "--config", ConfigFile, "--stop-with-parent", .. Flags];
        ChildProcess process = _process = ToolProcess.Spawn(arguments, LogFile, OnLine, Through, Tool);
        Task exited = process.WaitAsync();
        Task first = Task.WhenAny(ready.Task, exited);
        await first.WaitAsync(Timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!ready.Task.IsCompleted)
        {
            string what = process.HasExited ? "ended before it was ready" : "was not ready in time";
            throw new ClusterException($"replica {Replica} {what}:\n{process.Tail()}");
        }

        _serving = new Serving(process, exited);

        void OnLine(string line)
        {
            if (line.StartsWith(ReplicaConsole.ReadyWord, StringComparison.Ordinal))
            {
                ready.TrySetResult();
            }

            OnOutput?.Invoke(line);
        }
    }

    /// <summary>Any thread: writes a line to standard input, unless the replica is down or still starting.</summary>
    /// <returns>Completes when the process that was written to has exited and its output was read.</returns>
    internal Task Send(string line)
    {
        Serving? serving = _serving;
        if (serving is { Exited.IsCompleted: false })
        {
            serving.Process.WriteLine(line);
        }

        return serving?.Exited ?? Task.CompletedTask;
    }

    /// <summary>The last lines of the log.</summary>
    internal string Tail() => _process?.Tail() ?? string.Empty;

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

    /// <summary>Asks the process to end gracefully. Returns its exit code once it is gone.</summary>
    internal async Task<int> StopAsync()
    {
        if (_process is null)
        {
            return ExitCode.Ok;
        }

        _process.CloseInput();
        return await ExitAsync();
    }

    /// <summary>Waits for the process to end, and returns its exit code.</summary>
    internal async Task<int> ExitAsync()
    {
        Task<int> exit = Process.WaitAsync();
        await ((Task)exit).WaitAsync(Timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return exit.IsCompleted
            ? await exit
            : throw new ClusterException($"replica {Replica} did not end within {Timeout.TotalSeconds:0} s");
    }

    public void Dispose() => _process?.Dispose();

    private sealed record Serving(ChildProcess Process, Task Exited);
}
