using System;
using System.Buffers;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>Writes JSON with one writer for each thread.</summary>
internal static class JsonOutput
{
    /// <summary>Keeps an idle writer from holding on to a large buffer. Nothing is written to it.</summary>
    private static readonly ArrayBufferWriter<byte> Idle = new();

    [ThreadStatic]
    private static Utf8JsonWriter? _writer;

    internal static void Write<T>(IBufferWriter<byte> output, T value, Action<Utf8JsonWriter, T> write)
    {
        Utf8JsonWriter writer = _writer ?? new(output);
        _writer = null;
        writer.Reset(output);
        write(writer, value);
        writer.Flush();
        writer.Reset(Idle);
        _writer = writer;
    }
}
