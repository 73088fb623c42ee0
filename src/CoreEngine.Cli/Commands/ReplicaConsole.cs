using System;
using CoreEngine.Diagnostics;

namespace CoreEngine.Cli.Commands;

/// <summary>The output of a running replica. A full pipe delays neither its clients nor its exit.</summary>
/// <remarks>Standard output is queued too, because the runtime writes both streams under one lock.</remarks>
internal sealed class ReplicaConsole : IDisposable
{
    /// <summary>Begins the line of standard output by which a replica reports that it serves clients.</summary>
    internal const string ReadyWord = "ready:";

    private readonly HostLog _error = new(Console.Error.WriteLine);
    private readonly HostLog _output = new(Console.Out.WriteLine);

    /// <summary>Writes a line to standard error, with a timestamp.</summary>
    internal void Log(string line) =>
        _error.Write($"{DateTime.UtcNow:HH:mm:ss.fff} {line}");

    /// <summary>Writes a line to standard error.</summary>
    internal void Error(string line) => _error.Write(line);

    /// <summary>Writes a line to standard output, after the log lines before it unless those are blocked.</summary>
    internal void Print(string line)
    {
        _error.Flush();
        _output.Write(line);
    }

    public void Dispose()
    {
        _error.Dispose();
        _output.Dispose();
    }
}
