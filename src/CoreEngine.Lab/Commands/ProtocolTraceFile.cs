using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using CoreEngine.Simulation.Histories;
using CoreEngine.Simulation.Tracing;

namespace CoreEngine.Cli.Commands;

/// <summary>Protocol traces as files: one event per line.</summary>
internal static class ProtocolTraceFile
{
    /// <summary>Writes the events of a run to a file, replacing its contents.</summary>
    /// <exception cref="BadInputException">The file cannot be written.</exception>
    /// <param name="path">The file; null: none is written.</param>
    /// <param name="run">Receives the event sink, or null, and returns the exit code.</param>
    internal static int Write(string? path, Func<Action<ProtocolEvent>?, int> run)
    {
        using StreamWriter? writer = Open(path, static file => new StreamWriter(file));
        return run(writer is null ? null : traced => writer.WriteLine(ProtocolTraceWriter.Write(traced)));
    }

    /// <summary>Opens the trace file of a replica process; null for none.</summary>
    /// <exception cref="BadInputException">The file cannot be written.</exception>
    internal static ProcessTrace? Append(string? path) => Open(path, ProcessTrace.Append);

    /// <summary>Checks a trace, or the traces of several replicas of one machine, merged by time.</summary>
    /// <returns>The exit code: 1 when a step is not allowed.</returns>
    /// <exception cref="BadInputException">There is no such file, it is empty, or it has no times to merge
    /// by.</exception>
    internal static int Check(IReadOnlyList<string> paths)
    {
        foreach (string path in paths)
        {
            if (!File.Exists(path))
            {
                throw new BadInputException(
                    $"the trace {path} does not exist; record one with the --protocol-trace option of "
                    + "'coreengine-lab simulate' or 'coreengine-lab run'");
            }
        }

        var monitor = new SpecMonitor();
        foreach (string line in paths.Count == 1 ? Lines(paths[0]) : Merge(paths))
        {
            if (!monitor.Read(line))
            {
                break;
            }
        }

        string names = string.Join(", ", paths);
        if (monitor.Lines == 0)
        {
            throw new BadInputException($"the trace {names} is empty");
        }

        Console.WriteLine(
            $"{monitor.Lines} steps, {monitor.TermsLed} terms led, {monitor.Committed} entries committed");
        Console.WriteLine(monitor.Violation is { } violation
            ? $"VIOLATION: {names}, {violation}"
            : "every step is allowed");
        return monitor.Violation is null ? ExitCode.Ok : ExitCode.Fault;
    }

    private static T? Open<T>(string? path, Func<string, T> open)
    {
        try
        {
            return path is null ? default : open(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new BadInputException($"cannot write the protocol trace: {error.Message}", error);
        }
    }

    /// <summary>Returns all complete lines, and reports a truncated last line.</summary>
    private static IEnumerable<string> Lines(string path)
    {
        string? last = null;
        foreach (string line in File.ReadLines(path).Where(static line => !string.IsNullOrWhiteSpace(line)))
        {
            if (last is not null)
            {
                yield return last;
            }

            last = line;
        }

        if (last is not null && (IsEnded(path) || !JsonLines.IsUnfinished(Encoding.UTF8.GetBytes(last.TrimEnd('\0')))))
        {
            yield return last;
        }
        else if (last is not null)
        {
            Console.WriteLine($"{path}: the last line is incomplete and was skipped");
        }
    }

    private static bool IsEnded(string path)
    {
        using FileStream file = File.OpenRead(path);
        file.Seek(-1, SeekOrigin.End);
        return file.ReadByte() is '\n' or '\r';
    }

    /// <summary>Merges the lines of several files by time. Ties keep the order of the files.</summary>
    private static List<string> Merge(IReadOnlyList<string> paths)
    {
        var lines = new List<(long Time, string Line)>();
        foreach (string path in paths)
        {
            foreach (string line in Lines(path))
            {
                bool isTimed = ProtocolTraceReader.TryRead(line, out ProtocolEvent traced, out string reason)
                    && traced.TimeNs is not null;
                lines.Add(isTimed
                    ? (traced.TimeNs!.Value, line)
                    : throw new BadInputException(
                        $"{path} cannot be merged: {(reason.Length > 0 ? reason : "an event has no time")}; only "
                        + "traces that 'coreengine-lab run --protocol-trace' wrote can"));
            }
        }

        return [.. lines.OrderBy(static line => line.Time).Select(static line => line.Line)];
    }
}
