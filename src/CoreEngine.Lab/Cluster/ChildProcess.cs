using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Cli.Cluster;

/// <summary>The environment of a <see cref="ChildProcess"/>, and where its output goes.</summary>
internal sealed record ChildOptions
{
    /// <summary>The working directory; null for the parent's.</summary>
    internal string? Directory { get; init; }

    /// <summary>The user to run as; null for the parent's.</summary>
    internal string? User { get; init; }

    /// <summary>Variables that are set on top of the parent's.</summary>
    internal Dictionary<string, string> Environment { get; init; } = [];

    /// <summary>Receives each line of standard output. If null, the owner must read the output itself.</summary>
    internal Action<string>? OnOutput { get; init; }

    /// <summary>Receives each line of standard error.</summary>
    /// <remarks>Without this or <see cref="ErrorLog"/>, a started child shares the parent's standard error.</remarks>
    internal Action<string>? OnError { get; init; }

    /// <summary>A file that standard error is appended to.</summary>
    internal string? ErrorLog { get; init; }
}

/// <summary>How a program ended, and what it printed.</summary>
internal sealed record ChildResult(string Program, int ExitCode, string Output, string Errors)
{
    /// <returns>The standard output.</returns>
    /// <exception cref="IOException">The exit code is not 0.</exception>
    internal string RequireSuccess() => ExitCode == 0 ? Output : throw new IOException(ToString());

    public override string ToString() => $"{Program} exited with code {ExitCode}\n{Output}\n{Errors}";
}

/// <summary>A child process whose standard input and output are pipes. Disposal kills it.</summary>
/// <remarks>Test projects compile this file too, so it uses only the base library.</remarks>
internal sealed class ChildProcess : IDisposable
{
    private const int TailMax = 12;

    private readonly Queue<string> _tail = new();
    private readonly Lock _inputLock = new();
    private readonly Task _reading;

    private ChildProcess(IReadOnlyList<string> command, ChildOptions options, bool capturesErrors)
    {
        bool readsErrors = options.OnError is not null || options.ErrorLog is not null;
        var start = new ProcessStartInfo(command[0], command.Skip(1))
        {
            WorkingDirectory = options.Directory,
            UserName = options.User,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = readsErrors || capturesErrors,
        };
        foreach ((string name, string value) in options.Environment)
        {
            start.Environment[name] = value;
        }

        Process = Process.Start(start) ?? throw new IOException($"{command[0]} cannot be started");
        _reading = Task.WhenAll(
            options.OnOutput is null ? Task.CompletedTask : ReadOutputAsync(options.OnOutput),
            readsErrors ? ReadErrorsAsync(options) : Task.CompletedTask);
    }

    /// <summary>For what this class does not wrap, such as CPU time or the raw streams.</summary>
    internal Process Process { get; }

    internal int Id => Process.Id;

    internal bool HasExited => Process.HasExited;

    /// <param name="command">The program and its arguments. No shell interprets them.</param>
    /// <param name="options">Null for the defaults.</param>
    /// <exception cref="System.ComponentModel.Win32Exception">The program cannot be started.</exception>
    internal static ChildProcess Spawn(IReadOnlyList<string> command, ChildOptions? options = null) =>
        new(command, options ?? new(), capturesErrors: false);

    /// <summary>Runs a program to its end, with empty input, and collects what it prints.</summary>
    /// <param name="command">The program and its arguments.</param>
    /// <param name="options">Its directory, user and variables.</param>
    /// <param name="timeout">Null for none.</param>
    /// <exception cref="TimeoutException">It did not end in time, and was killed with its descendants.</exception>
    internal static async Task<ChildResult> RunAsync(
        IReadOnlyList<string> command, ChildOptions? options = null, TimeSpan? timeout = null)
    {
        using var child = new ChildProcess(command, options ?? new(), capturesErrors: true);
        child.CloseInput();
        Task<string> output = child.Process.StandardOutput.ReadToEndAsync();
        Task<string> errors = child.Process.StandardError.ReadToEndAsync();
        try
        {
            await Task.WhenAll(output, errors, child.WaitAsync()).WaitAsync(timeout ?? Timeout.InfiniteTimeSpan);
        }
        catch (TimeoutException error)
        {
            child.Kill(entireProcessTree: true);
            throw new TimeoutException($"{string.Join(' ', command)} did not end within {timeout}", error);
        }

        return new ChildResult(command[0], child.Process.ExitCode, await output, await errors);
    }

    /// <inheritdoc cref="RunAsync"/>
    internal static ChildResult Run(
        IReadOnlyList<string> command, ChildOptions? options = null, TimeSpan? timeout = null) =>
        Task.Run(() => RunAsync(command, options, timeout)).GetAwaiter().GetResult();

    /// <summary>Returns the exit code, once the callbacks and the log have received every line.</summary>
    internal async Task<int> WaitAsync()
    {
        await Process.WaitForExitAsync();
        await _reading;
        return Process.ExitCode;
    }

    /// <summary>The next line of standard output, or null at its end.</summary>
    internal Task<string?> ReadLineAsync() => Process.StandardOutput.ReadLineAsync();

    /// <summary>Any thread: writes a line to standard input. It is lost if the process has ended.</summary>
    internal void WriteLine(string line)
    {
        try
        {
            lock (_inputLock)
            {
                Process.StandardInput.WriteLine(line);
            }
        }
        catch (Exception error) when (error is IOException or InvalidOperationException)
        {
            // The caller learns of the exit from WaitAsync.
        }
    }

    internal void CloseInput() => Process.StandardInput.Close();

    /// <summary>Sends SIGKILL, unless the process has ended.</summary>
    internal void Kill(bool entireProcessTree = false) => Process.Kill(entireProcessTree);

    /// <summary>The last lines of standard error, for messages.</summary>
    internal string Tail()
    {
        lock (_tail)
        {
            return string.Join('\n', _tail);
        }
    }

    public void Dispose()
    {
        Kill();
        Process.WaitForExit();
        Process.Dispose();
    }

    private async Task ReadOutputAsync(Action<string> onLine)
    {
        while (await ReadLineAsync() is string line)
        {
            onLine(line);
        }
    }

    private async Task ReadErrorsAsync(ChildOptions options)
    {
        await using Stream stream = options.ErrorLog is null
            ? Stream.Null
            : new FileStream(options.ErrorLog, FileMode.Append, FileAccess.Write, FileShare.Read);

        // Tests watch the file while the process runs.
        await using var log = new StreamWriter(stream) { AutoFlush = true };
        while (await Process.StandardError.ReadLineAsync() is string line)
        {
            await log.WriteLineAsync(line);
            options.OnError?.Invoke(line);
            lock (_tail)
            {
                _tail.Enqueue(line);
                if (_tail.Count > TailMax)
                {
                    _tail.Dequeue();
                }
            }
        }
    }
}
