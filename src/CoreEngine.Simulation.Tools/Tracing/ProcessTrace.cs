using System;
using System.Diagnostics;
using System.IO;
using System.Threading;

namespace CoreEngine.Simulation.Tracing;

/// <summary>
/// The protocol trace of one replica process, appended to one file across restarts. Events carry the system's monotonic
/// clock, so that traces from one machine can be merged.
/// </summary>
/// <remarks>An event reaches the operating system before its effects proceed, so SIGKILL loses no complete
/// line.</remarks>
internal sealed class ProcessTrace : IDisposable
{
    /// <summary>The traced group: the application's first. Other groups and documents are not traced.</summary>
    private const uint Group = 1;

    private readonly Lock _lock = new();
    private readonly StreamWriter _writer;
    private readonly ProtocolTracer _tracer;

    private ProcessTrace(StreamWriter writer)
    {
        _writer = writer;
        _tracer = new ProtocolTracer(Emit);
        Taps = new EngineTaps(
            core => core.State.Options.Group == Group ? _tracer.Tap(core) : core,
            transport => new TracedTransport(transport, _tracer));
    }

    /// <summary>For the engine's options.</summary>
    internal EngineTaps Taps { get; }

    /// <summary>Appends to the trace of earlier runs. A partial last line is removed, because its event never took
    /// effect.</summary>
    /// <exception cref="IOException">The file cannot be written, or ends with something else than a trace: then it
    /// stays as it is.</exception>
    /// <exception cref="UnauthorizedAccessException">Write access is denied.</exception>
    internal static ProcessTrace Append(string path)
    {
        var file = new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.Read);
        try
        {
            file.SetLength(EndOfLines(file));
            file.Seek(0, SeekOrigin.End);
            return new ProcessTrace(new StreamWriter(file) { AutoFlush = true, NewLine = "\n" });
        }
        catch (IOException)
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>The offset after the last complete line.</summary>
    private static long EndOfLines(FileStream file)
    {
        long end = file.Length;
        for (; end > 0; end--)
        {
            file.Seek(end - 1, SeekOrigin.Begin);
            if (file.ReadByte() == '\n')
            {
                break;
            }
        }

        file.Seek(end, SeekOrigin.Begin);
        byte[] rest = new byte[long.Min(file.Length - end, ProtocolTraceWriter.Start.Length)];
        file.ReadExactly(rest);
        return ProtocolTraceWriter.Start.StartsWith(rest)
            ? end
            : throw new IOException($"{file.Name} is not a trace and was not changed: choose another file");
    }

    public void Dispose() => _writer.Dispose();

    private void Emit(ProtocolEvent traced)
    {
        lock (_lock)
        {
            double nanoseconds = Stopwatch.GetTimestamp() * (1e9 / Stopwatch.Frequency);
            _writer.WriteLine(ProtocolTraceWriter.Write(traced with { TimeNs = (long)nanoseconds }));
        }
    }
}
