using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Storage;

/// <summary>A snapshot of a group's state. Capturing copies no key or value; the chunks are encoded later.</summary>
/// <remarks>Each chunk follows its length as a little-endian 32-bit number, and a length of 0 ends the image.</remarks>
internal sealed class StoreImage(StoreState state) : ISnapshot
{
    private const int ChunkBytes = 64 * 1024;
    private const int ChunkBytesMax = 16 * 1024 * 1024;

    private readonly ulong _clock = state.Clock;
    private readonly ulong _horizon = state.Versions.Horizon;
    private readonly ulong _floor = state.Decisions.Floor;
    private readonly SnapshotPin[] _pins = [.. state.Pins];
    private readonly KeyLock[] _locks = [.. state.Locks.All];
    private readonly IEnumerable<Decision> _decisions = state.Decisions.All;
    private readonly List<VersionChain> _chains = state.Versions.Capture();

    /// <summary>Reads an image into an empty state, and consumes nothing after it.</summary>
    /// <exception cref="InvalidDataException">The image is malformed or incomplete.</exception>
    internal static async ValueTask ReadAsync(StoreState state, PipeReader reader, CancellationToken cancellationToken)
    {
        while (true)
        {
            byte[] prefix = await TakeAsync(reader, sizeof(int), cancellationToken).ConfigureAwait(false);
            int length = BinaryPrimitives.ReadInt32LittleEndian(prefix);
            if (length == 0)
            {
                return;
            }

            byte[] chunk = length is < 0 or > ChunkBytesMax
                ? []
                : await TakeAsync(reader, length, cancellationToken).ConfigureAwait(false);
            if (!StoreChunk.TryImport(state, chunk))
            {
                throw new InvalidDataException(
                    "The store's snapshot is malformed or was written by a newer version. Upgrade this replica.");
            }
        }
    }

    internal static ValueTask<FlushResult> WriteChunkAsync(
        PipeWriter writer, ReadOnlyMemory<byte> chunk, CancellationToken cancellationToken)
    {
        BinaryPrimitives.WriteInt32LittleEndian(writer.GetSpan(sizeof(int)), chunk.Length);
        writer.Advance(sizeof(int));
        writer.Write(chunk.Span);
        return writer.FlushAsync(cancellationToken);
    }

    public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
    {
        foreach (ReadOnlyMemory<byte> chunk in Chunks().Append(default))
        {
            await WriteChunkAsync(writer, chunk, cancellationToken).ConfigureAwait(false);
        }
    }

    private static async ValueTask<byte[]> TakeAsync(PipeReader reader, int length, CancellationToken cancellationToken)
    {
        // Consuming as the bytes arrive keeps a pipe with a small pause threshold moving.
        byte[] bytes = new byte[length];
        for (int filled = 0; filled < length;)
        {
            System.IO.Pipelines.ReadResult read = await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
            ReadOnlySequence<byte> taken = read.Buffer.Slice(0, long.Min(read.Buffer.Length, length - filled));
            taken.CopyTo(bytes.AsSpan(filled));
            filled += (int)taken.Length;
            reader.AdvanceTo(taken.End);
            if (filled < length && read.IsCompleted)
            {
                throw new InvalidDataException("The store's snapshot is incomplete. Restore this replica from a peer.");
            }
        }

        return bytes;
    }

    private IEnumerable<ReadOnlyMemory<byte>> Chunks()
    {
        IEnumerable<Action<StoreChunk>> records = _chains
            .SelectMany(static chain => chain.Versions, static (chain, version) =>
                new Action<StoreChunk>(chunk => chunk.Add(chain.Key, version)))
            .Concat(_locks.Select(static held => new Action<StoreChunk>(chunk => chunk.Add(held))))
            .Concat(_decisions.Select(static decision => new Action<StoreChunk>(chunk => chunk.Add(decision))));
        var current = new StoreChunk(_clock, _horizon, _floor, _pins);
        foreach (Action<StoreChunk> add in records)
        {
            add(current);
            if (current.Bytes.Length >= ChunkBytes)
            {
                yield return current.Bytes;
                current = new StoreChunk(_clock, _horizon, _floor, []);
            }
        }

        yield return current.Bytes;
    }
}
