using System;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Text;
using System.Text.Json;

namespace CoreEngine.Simulation.Histories;

/// <summary>Splits a stream into lines, in bounded memory.</summary>
/// <remarks>Accepts UTF-8, UTF-16 with a byte order mark, LF, CRLF or CR line ends, and blank lines.</remarks>
internal static class JsonLines
{
    /// <summary>Processes one line, without its line feed. False with the reason when it is invalid.</summary>
    internal delegate bool TakeLine(ReadOnlySpan<byte> line, [NotNullWhen(false)] out string? reason);

    /// <summary>
    /// Reads a stream to its end. False, with line number and reason, when a complete line is refused.
    /// </summary>
    /// <param name="stream">Read from its current position.</param>
    /// <param name="take">Called for each line.</param>
    /// <param name="isLastLineTorn">True when the last line is an unfinished JSON object.</param>
    /// <param name="reason">Which line is refused, and why.</param>
    internal static bool TryRead(
        Stream stream, TakeLine take, out bool isLastLineTorn, [NotNullWhen(false)] out string? reason)
    {
        byte[] buffer = new byte[64 * 1024];
        int held = stream.ReadAtLeast(buffer.AsSpan(0, 2), 2, throwOnEndOfStream: false);
        using Stream? transcoded = Utf16Of(buffer) is { } utf16
            ? Encoding.CreateTranscodingStream(stream, utf16, Encoding.UTF8, leaveOpen: true)
            : null;
        held = transcoded is null ? held : 0;
        int count = 0;
        isLastLineTorn = false;
        while (true)
        {
            if (held == buffer.Length)
            {
                if (buffer.Length >= HistoryReader.LineBytesMax)
                {
                    reason = $"line {count + 1}: longer than {HistoryReader.LineBytesMax} bytes";
                    return false;
                }

                Array.Resize(ref buffer, buffer.Length * 2);
            }

            int read = (transcoded ?? stream).Read(buffer, held, buffer.Length - held);
            if (read == 0)
            {
                break;
            }

            held += read;
            if (!TryTake(buffer.AsSpan(0, held), take, ref count, out int taken, out reason))
            {
                return false;
            }

            buffer.AsSpan(taken, held - taken).CopyTo(buffer);
            held -= taken;
        }

        // A crash can leave zeros after the last write; DOS tools append Ctrl-Z.
        ReadOnlySpan<byte> rest = buffer.AsSpan(0, held).TrimEnd("\0\u001A"u8);
        isLastLineTorn = !rest.EndsWith((byte)'\r') && IsUnfinished(rest);
        reason = null;
        return isLastLineTorn || TryTakeOne(rest, take, ref count, out reason);
    }

    /// <summary>The UTF-16 encoding that a byte order mark announces, as Windows PowerShell writes; or null.</summary>
    internal static Encoding? Utf16Of(ReadOnlySpan<byte> start) => start switch
    {
        [0xFF, 0xFE, ..] => Encoding.Unicode,
        [0xFE, 0xFF, ..] => Encoding.BigEndianUnicode,
        _ => null,
    };

    /// <summary>Whether the line is the start of a JSON object: all that a killed writer can leave behind.</summary>
    internal static bool IsUnfinished(ReadOnlySpan<byte> line)
    {
        var json = new Utf8JsonReader(line, isFinalBlock: false, state: default);
        try
        {
            return json.Read() && json.TokenType == JsonTokenType.StartObject && !json.TrySkip();
        }
        catch (JsonException)
        {
            return false;
        }
    }

    private static bool TryTake(
        ReadOnlySpan<byte> bytes,
        TakeLine take,
        ref int count,
        out int taken,
        [NotNullWhen(false)] out string? reason)
    {
        taken = 0;
        reason = null;
        while (true)
        {
            // A CR at the very end may be the first half of a CRLF.
            ReadOnlySpan<byte> rest = bytes[taken..];
            int length = rest.IndexOfAny("\r\n"u8);
            if (length < 0 || rest[length..].SequenceEqual("\r"u8))
            {
                return true;
            }

            if (!TryTakeOne(rest[..length], take, ref count, out reason))
            {
                return false;
            }

            taken += length + (rest[length..].StartsWith("\r\n"u8) ? 2 : 1);
        }
    }

    private static bool TryTakeOne(
        ReadOnlySpan<byte> line, TakeLine take, ref int count, [NotNullWhen(false)] out string? reason)
    {
        count++;
        reason = null;

        // Concatenated files have a byte order mark at the start of each part.
        line = line.StartsWith("\uFEFF"u8) ? line[3..] : line;
        if (line.Trim(" \t\r\n"u8).IsEmpty || take(line, out reason))
        {
            return true;
        }

        reason = $"line {count}: {reason}";
        return false;
    }
}
