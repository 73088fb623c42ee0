using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;

namespace CoreEngine.Simulation.Histories;

/// <summary>The events of one file.</summary>
/// <param name="Events">In the order of the file.</param>
/// <param name="IsLastLineTorn">The last line was incomplete and skipped: its writer was killed in mid write.</param>
internal sealed record RecordedHistory(IReadOnlyList<HistoryEvent> Events, bool IsLastLineTorn);

/// <summary>Reads history files: ours, and any other in the same format.</summary>
internal static class HistoryReader
{
    /// <summary>The maximum length of a line in bytes.</summary>
    public const int LineBytesMax = 16 * 1024 * 1024;

    /// <summary>
    /// Reads a file. False, with line number and reason, when a complete line is malformed.
    /// </summary>
    /// <exception cref="IOException">The file could not be read.</exception>
    public static bool TryRead(
        string path, [NotNullWhen(true)] out RecordedHistory? history, [NotNullWhen(false)] out string? reason)
    {
        using var stream = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite, bufferSize: 0);
        return TryRead(stream, out history, out reason);
    }

    /// <summary>
    /// Reads a stream to its end. False, with line number and reason, when a complete line is malformed.
    /// </summary>
    public static bool TryRead(
        Stream stream, [NotNullWhen(true)] out RecordedHistory? history, [NotNullWhen(false)] out string? reason)
    {
        ArgumentNullException.ThrowIfNull(stream);
        var keys = new Dictionary<string, string>(StringComparer.Ordinal);
        var events = new List<HistoryEvent>();
        history = JsonLines.TryRead(stream, TryTakeLine, out bool isTorn, out reason)
            ? new RecordedHistory(events, isTorn)
            : null;
        return history is not null;

        bool TryTakeLine(ReadOnlySpan<byte> line, [NotNullWhen(false)] out string? why)
        {
            if (!HistoryLine.TryRead(line, out HistoryEvent e, out why))
            {
                return false;
            }

            // Keys repeat: one string per key keeps a long history in memory.
            if (!keys.TryGetValue(e.Key, out string? key))
            {
                key = e.Key;
                keys.Add(key, key);
            }

            events.Add(e with { Key = key });
            return true;
        }
    }
}
