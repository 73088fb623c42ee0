using System;
using System.Collections.Generic;
using System.CommandLine;
using System.Diagnostics;
using System.IO;
using System.Linq;
using CoreEngine.Cli.Traces;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine-lab replay-trace</c>: replays editing sessions and checks their final text.</summary>
internal static class ReplayTraceCommand
{
    private const int ExcerptLength = 30;

    internal static Command Create()
    {
        var file = new Argument<string>("FILE") { Description = "An editing trace in JSON, optionally gzipped." };
        var command = new Command("replay-trace", "Replays an editing trace in memory and checks the final text.")
        {
            file,
        };
        command.SetAction(parsed => Run(parsed.GetRequiredValue(file), Console.Out));
        return command;
    }

    internal static int Run(string file, TextWriter output)
    {
        IReadOnlyList<EditingTrace> traces = Read(file);
        long start = Stopwatch.GetTimestamp();
        SharedText[] texts = [.. traces.Select((trace, index) => Replay(file, trace, index))];
        TimeSpan replay = Stopwatch.GetElapsedTime(start);
        byte[][] saved = [.. texts.Select(static text => text.Save())];
        long before = GC.GetTotalMemory(forceFullCollection: true);
        start = Stopwatch.GetTimestamp();
        SharedText[] loaded = [.. saved.Select(static bytes => SharedText.Load(bytes, editor: 0))];
        TimeSpan load = Stopwatch.GetElapsedTime(start);
        long memory = GC.GetTotalMemory(forceFullCollection: true) - before;
        output.WriteLine($"""
            traces      {traces.Count:N0}
            edits       {traces.Sum(static trace => trace.Steps.Sum(static step => (long)step.Patches.Length)):N0}
            characters  {texts.Sum(static text => (long)text.CodePointCount):N0}
            replay      {replay.TotalMilliseconds:N1} ms
            load        {load.TotalMilliseconds:N1} ms
            size        {saved.Sum(static bytes => (long)bytes.Length):N0} bytes saved
            memory      {memory:N0} bytes loaded
            """);
        int wrong = 0;
        for (int i = 0; i < traces.Count; i++)
        {
            if ((Compare(traces[i].End, texts[i]) ?? Compare(traces[i].End, loaded[i])) is { } difference)
            {
                output.WriteLine($"trace {i}: {difference}");
                wrong++;
            }
        }

        output.WriteLine(wrong == 0 ? "final text  correct" : $"final text  WRONG in {wrong} of {traces.Count}");
        return wrong == 0 ? ExitCode.Ok : ExitCode.Fault;
    }

    private static IReadOnlyList<EditingTrace> Read(string file)
    {
        if (!File.Exists(file))
        {
            throw new BadInputException($"{file}: no such file. Name one editing trace in JSON.");
        }

        try
        {
            return TraceFile.Read(File.ReadAllBytes(file));
        }
        catch (Exception error) when (error is InvalidDataException or IOException or UnauthorizedAccessException)
        {
            throw new BadInputException($"{file}: {error.Message}", error);
        }
    }

    private static SharedText Replay(string file, EditingTrace trace, int index)
    {
        try
        {
            return TraceReplay.Run(trace);
        }
        catch (InvalidDataException error)
        {
            throw new BadInputException($"{file}: trace {index}, {error.Message} Positions count code points.", error);
        }
    }

    private static string? Compare(string expected, SharedText text)
    {
        string actual = text.ToString();
        int at = expected.AsSpan().CommonPrefixLength(actual);
        return expected == actual
            ? null
            : $"at offset {at}, expected \"{Excerpt(expected)}\", got \"{Excerpt(actual)}\"";

        string Excerpt(string whole) => string.Concat(whole.Skip(at).Take(ExcerptLength)
            .Select(static unit => char.IsControl(unit) ? $"\\x{(int)unit:x2}" : $"{unit}"));
    }
}
