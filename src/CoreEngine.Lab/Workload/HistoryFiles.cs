using System;
using System.Collections.Generic;
using System.IO;
using CoreEngine.Simulation.Checkers;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Cli.Workload;

/// <summary>Reads and writes history files.</summary>
internal static class HistoryFiles
{
    private const int FirstLineBytesMax = 1024 * 1024;

    /// <summary>Reads files and merges them into one history.</summary>
    /// <exception cref="BadInputException">A file is missing or invalid, or the files cannot be merged.</exception>
    internal static IReadOnlyList<HistoryEvent> Load(IReadOnlyList<string> paths)
    {
        var histories = new List<IReadOnlyList<HistoryEvent>>();
        foreach (string path in paths)
        {
            if (!File.Exists(path))
            {
                throw new BadInputException(
                    $"{path} does not exist; specify a JSON Lines history, as written by 'demo --history'");
            }

            histories.Add(HistoryReader.TryRead(path, out RecordedHistory? history, out string? reason)
                ? history.Events
                : throw new BadInputException($"{path} is not a valid history (one JSON object per line): {reason}"));
            if (history.IsLastLineTorn)
            {
                Console.Error.WriteLine($"warning: the last line of {path} is incomplete and was skipped");
            }
            else if (history.Events.Count == 0 && paths.Count > 1)
            {
                Console.Error.WriteLine($"warning: {path} contains no events");
            }
        }

        return HistoryMerge.TryMerge(histories, out IReadOnlyList<HistoryEvent>? merged, out string? why)
            ? merged
            : throw new BadInputException(
                $"the events do not form one history: {why}; keep each file in time order, and give each client "
                + $"process its own --process-base");
    }

    /// <summary>Writes a history for other checkers, to each file that is named.</summary>
    /// <exception cref="BadInputException">The events are invalid, or a file cannot be created.</exception>
    internal static void Export(IReadOnlyList<HistoryEvent> events, string? edn, string? porcupine)
    {
        if (edn is not null)
        {
            using FileStream file = Create(edn);
            using var writer = new StreamWriter(file);
            EdnExport.Write(writer, events);
        }

        if (porcupine is not null)
        {
            using var memory = new MemoryStream();
            if (!PorcupineExport.TryWrite(memory, events, out string? reason))
            {
                throw new BadInputException($"{porcupine} was not written because the history is invalid: {reason}");
            }

            using FileStream file = Create(porcupine);
            memory.WriteTo(file);
        }
    }

    /// <summary>Writes a merged history.</summary>
    internal static void Save(string path, IReadOnlyList<HistoryEvent> events)
    {
        using var memory = new MemoryStream();
        long time = 0;
        using (var writer = new HistoryWriter(memory, () => time))
        {
            foreach (HistoryEvent e in events)
            {
                time = e.Time;
                if (e.Type == HistoryEventType.Invoke)
                {
                    writer.Invoke(e.Process, e.Function, e.Key, e.Value, e.Expected);
                }
                else
                {
                    writer.Complete(e.Process, e.Type, e.Function, e.Key, e.Value, e.Expected);
                }
            }

            using var file = new FileStream(path, FileMode.Create, FileAccess.Write);
            memory.WriteTo(file);
        }
    }

    /// <summary>Reads a history of transactions.</summary>
    /// <returns>Null if the file is missing or does not start with a transaction.</returns>
    /// <exception cref="BadInputException">A later line is invalid.</exception>
    internal static IReadOnlyList<TransactionEvent>? TryLoadTransactions(string path)
    {
        using FileStream? file = File.Exists(path) ? File.OpenRead(path) : null;
        if (file is not { CanSeek: true })
        {
            return null;
        }

        byte[] head = new byte[long.Min(file.Length, FirstLineBytesMax)];
        file.ReadExactly(head);
        file.Position = 0;
        return !StartsWithTransaction(head) ? null
            : TransactionFile.TryRead(file, out IReadOnlyList<TransactionEvent>? events, out string? reason) ? events
            : throw new BadInputException($"{path} is not a valid history (one JSON object per line): {reason}");
    }

    /// <exception cref="BadInputException">The file cannot be created.</exception>
    internal static FileStream Create(string path)
    {
        try
        {
            return new FileStream(path, FileMode.Create, FileAccess.Write);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new BadInputException($"{path} cannot be written: {exception.Message}");
        }
    }

    /// <summary>A verdict as one word.</summary>
    internal static string Name(Verdict verdict) => verdict switch
    {
        Verdict.Linearizable => "linearizable",
        Verdict.Violation => "VIOLATION",
        _ => "undecided",
    };

    private static bool StartsWithTransaction(byte[] head)
    {
        int end = Array.IndexOf(head, (byte)'\n');
        using var line = new MemoryStream(head, 0, end < 0 ? head.Length : end + 1);
        return TransactionFile.TryRead(line, out IReadOnlyList<TransactionEvent>? first, out _) && first.Count > 0;
    }
}
