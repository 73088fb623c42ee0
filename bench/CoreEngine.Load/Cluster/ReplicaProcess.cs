using System;
using System.Collections.Concurrent;
using System.IO;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Load.Cluster;

/// <summary>The parent's side of one replica's process: a child, or one on another host.</summary>
internal sealed class ReplicaProcess : IAsyncDisposable
{
    /// <summary>Enough for the message and the stack trace of a crash.</summary>
    private const int KeptLinesMax = 200;

    private static readonly TimeSpan ExitPatience = TimeSpan.FromSeconds(7);

    /// <summary>The number of the last load that any replica was given.</summary>
    private static uint _lastRun;

    private readonly CancellationToken _stop;
    private readonly ChildProcess? _child;
    private readonly TextWriter _commands;
    private readonly TextReader _replies;
    private readonly ConcurrentQueue<string> _lastLines = new();

    /// <summary>A replica that another host runs. The caller owns the streams.</summary>
    internal ReplicaProcess(ReplicaSettings settings, TextWriter commands, TextReader replies, CancellationToken stop)
    {
        (Settings, _stop) = (settings, stop);
        (_commands, _replies) = (commands, replies);
        Keep($"see the output on {settings.AddressOf(settings.Replica).Address}");
    }

    private ReplicaProcess(ReplicaSettings settings, CancellationToken stop)
    {
        (Settings, _stop) = (settings, stop);
        _child = ChildProcess.Spawn(
            ProcessGroup.OwnCommand(["replica", .. settings.ToArguments()]), new() { OnError = Keep });
        (_commands, _replies) = (_child.Process.StandardInput, _child.Process.StandardOutput);
    }

    internal ReplicaSettings Settings { get; }

    internal uint Replica => Settings.Replica;

    /// <summary>What opening took. Set by <see cref="ReadyAsync"/>.</summary>
    internal ReplicaOpening Opening { get; private set; } = null!;

    internal int ProcessId => Child.Id;

    /// <summary>False after <see cref="Kill"/>, or when the process ended by itself.</summary>
    internal bool IsRunning => _child is not { HasExited: true };

    private ChildProcess Child =>
        _child ?? throw new InvalidOperationException($"replica {Replica} is on another host");

    /// <summary>Starts a child process. See <see cref="ReadyAsync"/>.</summary>
    internal static ReplicaProcess Start(ReplicaSettings settings, CancellationToken stop) => new(settings, stop);

    /// <summary>Waits until the replica has opened its engine.</summary>
    internal async Task ReadyAsync() => Opening = (await ReceiveAsync()).Opening!;

    internal Task<ReplicaReply> AskAsync(ReplicaVerb verb) => AskAsync(new ReplicaCommand(verb));

    /// <summary>Sends a command and waits for its first reply.</summary>
    internal async Task<ReplicaReply> AskAsync(ReplicaCommand command)
    {
        bool isLoad = command.Payload > 0 || command.Verb == ReplicaVerb.Probe;
        await SendAsync(isLoad ? command with { Run = Interlocked.Increment(ref _lastRun) } : command, _stop);
        return await ReceiveAsync();
    }

    /// <summary>Runs a load and waits for its second reply, which has the result.</summary>
    internal async Task<ReplicaReply> RunAsync(ReplicaCommand command)
    {
        await AskAsync(command);
        return await ReceiveAsync();
    }

    /// <exception cref="IOException">The replica ended, or reports an error.</exception>
    internal async Task<ReplicaReply> ReceiveAsync()
    {
        string? line = await _replies.ReadLineAsync(_stop);
        ReplicaReply? reply = line is null ? null : JsonSerializer.Deserialize<ReplicaReply>(line, ReplicaJson.Options);
        if (reply is null)
        {
            await (_child?.WaitAsync() ?? Task.CompletedTask);
            throw new IOException($"replica {Replica} ended; its last lines:{Environment.NewLine}{LastLines()}");
        }

        return reply.Error is null
            ? reply
            : throw new IOException($"replica {Replica}: {reply.Error}{Environment.NewLine}{LastLines()}");
    }

    /// <summary>SIGKILL, and waits until the kernel has taken the process down.</summary>
    internal void Kill()
    {
        Child.Kill();
        Child.Process.WaitForExit();
    }

    /// <summary>Asks it to close; kills it when it does not.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_child is { HasExited: false })
        {
            await CloseAsync();
        }

        _child?.Dispose();
    }

    private async Task SendAsync(ReplicaCommand command, CancellationToken cancellationToken)
    {
        string line = JsonSerializer.Serialize(command, ReplicaJson.Options);
        await _commands.WriteLineAsync(line.AsMemory(), cancellationToken);
        await _commands.FlushAsync(cancellationToken);
    }

    private async Task CloseAsync()
    {
        using var patience = new CancellationTokenSource(ExitPatience);
        try
        {
            // The end of its input ends it as well, should the command not get through.
            await SendAsync(new ReplicaCommand(ReplicaVerb.Exit), patience.Token);
            Child.CloseInput();
            await Child.WaitAsync().WaitAsync(patience.Token);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            await Console.Error.WriteLineAsync(
                $"replica {Replica} did not close in time ({error.Message}); killing it. {LastLines()}");
            Kill();
        }
    }

    private void Keep(string line)
    {
        _lastLines.Enqueue(line);
        _ = _lastLines.Count > KeptLinesMax && _lastLines.TryDequeue(out _);
    }

    private string LastLines() => string.Join(Environment.NewLine, _lastLines);
}
