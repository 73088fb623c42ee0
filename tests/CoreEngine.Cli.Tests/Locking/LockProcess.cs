using System;
using System.Globalization;
using System.IO;
using System.Threading.Channels;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Locking;
using Xunit;

namespace CoreEngine.Cli.Tests.Locking;

/// <summary>A <c>coreengine lock</c> process.</summary>
internal sealed class LockProcess : IDisposable
{
    internal static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private readonly Channel<string> _lines = Channel.CreateUnbounded<string>();
    private readonly ChildProcess _process;

    /// <param name="options">The name and options, separated by spaces.</param>
    /// <param name="program">The program and its arguments.</param>
    internal LockProcess(string options, params string[] program) => _process = ChildProcess.Spawn(
        ToolProcess.Command(["lock", .. options.Split(' '), "--", .. program]),
        new() { OnOutput = line => _lines.Writer.TryWrite(line), OnError = static _ => { } });

    internal string Errors => _process.Tail();

    internal bool HasExited => _process.HasExited;

    public void Dispose() => _process.Dispose();

    /// <summary>Whether a process exists and is no zombie.</summary>
    internal static bool IsRunning(string process)
    {
        try
        {
            return !File.ReadAllText($"/proc/{process}/stat").Contains(") Z ", StringComparison.Ordinal);
        }
        catch (IOException)
        {
            return false;
        }
    }

    internal async Task<string> ReadLineAsync()
    {
        Task<int> exit = _process.WaitAsync();
        await Task.WhenAny(_lines.Reader.WaitToReadAsync().AsTask(), exit).WaitAsync(Limit);
        return _lines.Reader.TryRead(out string? line)
            ? line
            : throw new IOException($"exit code {await exit} before the next line: {Errors}");
    }

    internal async Task<long> ReadNumberAsync() => long.Parse(await ReadLineAsync(), CultureInfo.InvariantCulture);

    internal void Signal(int signal) => Assert.Equal(0, Posix.Send(_process.Id, signal));

    internal void CloseInput() => _process.CloseInput();

    internal async Task ExpectAsync(int code)
    {
        int actual = await _process.WaitAsync().WaitAsync(Limit);
        Assert.True(actual == code, $"exit code {actual}, expected {code}: {Errors}");
    }
}
