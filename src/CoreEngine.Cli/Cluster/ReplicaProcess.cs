using System;
using System.Globalization;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;

namespace CoreEngine.Cli.Cluster;

/// <summary>One replica of the demonstration: its place on disk, its ports, and its present process, if any.</summary>
internal sealed class ReplicaProcess(DemoDirectory directory, uint replica, IPEndPoint client) : IDisposable
{
    /// <summary>Begins the line of standard output by which a replica reports that it serves clients.</summary>
    internal const string ReadyWord = "ready:";

    private ChildProcess? _process;
    private volatile Serving? _serving;

    internal uint Replica { get; } = replica;

    /// <summary>Where its clients connect.</summary>
    internal IPEndPoint Client { get; } = client;

    /// <summary>The tool's command that runs the replica.</summary>
    internal string Command { get; set; } = "run";

    /// <summary>Receives each line of standard output.</summary>
    internal Action<string>? OnOutput { get; set; }

    /// <summary>Additional options for <c>coreengine run</c>.</summary>
    internal string[] Flags { get; set; } = [];

    internal bool IsRunning => _process is { HasExited: false };

    internal string ConfigFile =>
        directory.File(string.Create(CultureInfo.InvariantCulture, $"replica-{Replica}.json"));

    internal string DataDirectory => directory.File(string.Create(CultureInfo.InvariantCulture, $"replica-{Replica}"));

    /// <summary>Starts the process and waits until it serves clients.</summary>
    /// <exception cref="ClusterException">It ended before that; the message holds its last words.</exception>
    internal async Task StartAsync()
    {
        var ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _process?.Dispose();
        string log = directory.File(string.Create(CultureInfo.InvariantCulture, $"replica-{Replica}.log"));
        string[] arguments = [Command, "--config", ConfigFile, "--stop-with-parent", .. Flags];
        ChildProcess process = ToolProcess.Start(arguments, log, line =>
        {
            if (line.StartsWith(ReadyWord, StringComparison.Ordinal))
            {
                ready.TrySetResult();
            }

            OnOutput?.Invoke(line);
        });
        _process = process;
        Task exited = process.WaitAsync();
        if (await Task.WhenAny(ready.Task, exited) != ready.Task)
        {
            throw new ClusterException($"replica {Replica} ended before it was ready:\n{process.Tail()}");
        }

        _serving = new Serving(process, exited);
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
            _process.Kill();
            await _process.WaitAsync();
        }
    }

    /// <summary>Asks the process to end in good order. Returns its exit code once it is gone.</summary>
    internal async Task<int> StopAsync()
    {
        if (_process is null)
        {
            return ExitCode.Ok;
        }

        _process.CloseInput();
        return await _process.WaitAsync();
    }

    public void Dispose() => _process?.Dispose();

    private sealed record Serving(ChildProcess Process, Task Exited);
}
