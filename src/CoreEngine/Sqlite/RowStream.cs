using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Sqlite;

/// <summary>Streams rows of SQLite values. Each value is a type byte and a 64-bit number, which for text and blobs is
/// the length of the bytes that follow.</summary>
internal static class RowStream
{
    private const int HeaderBytes = 9;
    private const int FlushBytes = 64 * 1024;

    private enum Kind : byte
    {
        Null,
        Integer,
        Real,
        Text,
        Blob,
        EndOfRow,
        EndOfStream,
    }

    private static ReadOnlySpan<byte> Tag => "SQLDUMP1\n"u8;

    internal static async ValueTask WriteAsync(
        IEnumerable<object[]> rows, PipeWriter writer, CancellationToken cancellationToken)
    {
        foreach (ReadOnlyMemory<byte> chunk in Encode(rows))
        {
            _ = await writer.WriteAsync(chunk, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <returns>Chunks, each valid until the next.</returns>
    internal static IEnumerable<ReadOnlyMemory<byte>> Encode(IEnumerable<object[]> rows)
    {
        var chunk = new ArrayBufferWriter<byte>();
        chunk.Write(Tag);
        foreach (object[] row in rows)
        {
            foreach (object value in row)
            {
                Write(chunk, value);
            }

            Write(chunk, Kind.EndOfRow);
            if (chunk.WrittenCount >= FlushBytes)
            {
                yield return chunk.WrittenMemory;
                chunk.ResetWrittenCount();
            }
        }

        Write(chunk, Kind.EndOfStream);
        yield return chunk.WrittenMemory;
    }

    internal static async IAsyncEnumerable<object[]> ReadAsync(
        PipeReader reader, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var stream = new BufferedStream(reader.AsStream(leaveOpen: true), FlushBytes);
        byte[] header = new byte[HeaderBytes];
        _ = await stream.ReadAtLeastAsync(header, HeaderBytes, false, cancellationToken).ConfigureAwait(false);
        if (!Tag.SequenceEqual(header))
        {
            throw new InvalidDataException(
                "The snapshot was written by another kind of state machine. Open the group with that one.");
        }

        List<object> row = [];
        while (true)
        {
            await stream.ReadExactlyAsync(header, cancellationToken).ConfigureAwait(false);
            var kind = (Kind)header[0];
            long number = BinaryPrimitives.ReadInt64LittleEndian(header.AsSpan(1));
            byte[] bytes = kind is Kind.Text or Kind.Blob ? new byte[number] : [];
            if (bytes.Length > 0)
            {
                await stream.ReadExactlyAsync(bytes, cancellationToken).ConfigureAwait(false);
            }

            switch (kind)
            {
                case Kind.EndOfStream:
                    yield break;
                case Kind.EndOfRow:
                    yield return [.. row];
                    row.Clear();
                    break;
                default:
                    row.Add(ValueOf(kind, number, bytes));
                    break;
            }
        }
    }

    private static void Write(ArrayBufferWriter<byte> chunk, object value)
    {
        (Kind kind, long number, byte[]? bytes) = value switch
        {
            DBNull => (Kind.Null, 0L, default(byte[])),
            long integer => (Kind.Integer, integer, null),
            double real => (Kind.Real, BitConverter.DoubleToInt64Bits(real), null),
            string text => (Kind.Text, 0L, Encoding.UTF8.GetBytes(text)),
            byte[] blob => (Kind.Blob, 0L, blob),
            Kind marker => (marker, 0L, null),
            _ => throw new NotSupportedException(
                $"The driver returned a {value.GetType()}, which is not a SQLite type. Use Microsoft.Data.Sqlite."),
        };
        Span<byte> header = stackalloc byte[HeaderBytes];
        header[0] = (byte)kind;
        BinaryPrimitives.WriteInt64LittleEndian(header[1..], bytes?.Length ?? number);
        chunk.Write(header);
        chunk.Write(bytes);
    }

    private static object ValueOf(Kind kind, long number, byte[] bytes) => kind switch
    {
        Kind.Null => DBNull.Value,
        Kind.Integer => number,
        Kind.Real => BitConverter.Int64BitsToDouble(number),
        Kind.Text => Encoding.UTF8.GetString(bytes),
        Kind.Blob => bytes,
        _ => throw new InvalidDataException($"The snapshot has a value of unknown type {kind}."),
    };
}
