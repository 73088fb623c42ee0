using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed.Rows;

/// <summary>A captured version, which is written or hashed while commands go on.</summary>
/// <remarks>The tag TSR1 is followed by sections of <c>u8 kind | u32 length | bytes</c>.</remarks>
/// <param name="Parts">The parts of a transaction that was not complete yet.</param>
internal sealed record RowSnapshot(RowVersion Rows, byte[][] Parts) : IComparableState
{
    private const int ChunkBytes = 64 * 1024;
    private const int HeadBytes = 5;

    /// <summary>Rows are bytes, so their hash is the same in every release.</summary>
    private const int HashFormat = 0x7F;

    private enum Section : byte
    {
        /// <summary>The last one: <c>u64 position</c>.</summary>
        End,

        /// <summary>Changes that add rows.</summary>
        Rows,
        Part,

        /// <summary>An outbox's backlog.</summary>
        Backlog,
    }

    /// <summary>Serializes the outbox's backlog. Null for a class without one.</summary>
    internal Func<byte[]>? Backlog { get; init; }

    internal static ReadOnlySpan<byte> Tag => "TSR1"u8;

    /// <returns>Null, and nothing is read, if the snapshot has another tag.</returns>
    /// <exception cref="InvalidDataException">The snapshot is malformed.</exception>
    internal static async Task<RowSnapshot?> ReadAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        ReadOnlySequence<byte> start =
            (await reader.ReadAtLeastAsync(Tag.Length, cancellationToken).ConfigureAwait(false)).Buffer;
        bool isTagged = new SequenceReader<byte>(start).IsNext(Tag);
        reader.AdvanceTo(start.GetPosition(isTagged ? Tag.Length : 0));
        if (!isTagged)
        {
            return null;
        }

        using Stream stream = reader.AsStream(leaveOpen: true);
        (RowVersion rows, List<byte[]> parts, byte[] head, byte[] bytes) = (new(), [], new byte[HeadBytes], []);
        byte[]? backlog = null;
        while (true)
        {
            await stream.ReadExactlyAsync(head, cancellationToken).ConfigureAwait(false);
            int length = BinaryPrimitives.ReadInt32LittleEndian(head.AsSpan(1));
            bytes = bytes.Length < length ? new byte[length] : bytes;
            await stream.ReadExactlyAsync(bytes.AsMemory(0, length), cancellationToken).ConfigureAwait(false);
            switch ((Section)head[0])
            {
                case Section.Rows:
                    rows.Apply(bytes.AsSpan(0, length));
                    break;
                case Section.Part:
                    parts.Add(bytes[..length]);
                    break;
                case Section.Backlog:
                    backlog = bytes[..length];
                    break;
                case Section.End:
                    rows.Position = BinaryPrimitives.ReadUInt64LittleEndian(bytes);
                    return new(rows, [.. parts]) { Backlog = backlog is null ? null : () => backlog };
                default:
                    throw new InvalidDataException("The snapshot has a section from a later CoreEngine.");
            }
        }
    }

    public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
    {
        writer.Write(Tag);
        foreach ((Section section, ReadOnlyMemory<byte> bytes) in Sections())
        {
            writer.GetSpan(HeadBytes)[0] = (byte)section;
            BinaryPrimitives.WriteInt32LittleEndian(writer.GetSpan(HeadBytes)[1..], bytes.Length);
            writer.Advance(HeadBytes);
            _ = await writer.WriteAsync(bytes, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <remarks>Before the first transaction, replicas may differ in what their constructors did.</remarks>
    public StateSummary Hash(CancellationToken cancellationToken)
    {
        (ulong hash, long length) = (0, 0);
        foreach ((_, ReadOnlyMemory<byte> bytes) in Rows.Position > 0 ? Sections() : [])
        {
            cancellationToken.ThrowIfCancellationRequested();
            (hash, length) = (JsonTree.Mix(hash, JsonTree.Hash(bytes.Span)), length + bytes.Length);
        }

        return new(hash, length, HashFormat);
    }

    private IEnumerable<(Section, ReadOnlyMemory<byte>)> Sections()
    {
        foreach (ByteBuffer chunk in Rows.Export(new(), ChunkBytes))
        {
            yield return (Section.Rows, chunk.Memory);
            chunk.Clear();
        }

        foreach (byte[] part in Parts)
        {
            yield return (Section.Part, part);
        }

        if (Backlog is not null)
        {
            yield return (Section.Backlog, Backlog());
        }

        byte[] position = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(position, Rows.Position);
        yield return (Section.End, position);
    }
}
