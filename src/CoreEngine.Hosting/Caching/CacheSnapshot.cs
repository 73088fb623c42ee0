using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using static System.Buffers.Binary.BinaryPrimitives;

namespace CoreEngine.Hosting.Caching;

/// <summary>A captured cache. The format is stored: see docs/internals/cache.md.</summary>
internal sealed class CacheSnapshot(long now, CacheWriter[] writers, CacheEntry[] entries, long[]? changes = null)
    : ISnapshot
{
    private const byte Version = 1;
    private const byte HybridVersion = 129;
    private const int HeaderBytes = 17;
    private const int WriterBytes = 24;
    private const int EntryBytes = 31;
    private const int FlushBytes = 256 * 1024;

    /// <summary>Sorts, so that equal states give equal bytes and a restored table evicts in the same order.</summary>
    public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
    {
        byte[] fields = new byte[EntryBytes + (ushort.MaxValue * sizeof(char))];
        fields[0] = changes is null ? Version : HybridVersion;
        WriteInt64LittleEndian(fields.AsSpan(1), now);
        WriteInt32LittleEndian(fields.AsSpan(9), writers.Length);
        WriteInt32LittleEndian(fields.AsSpan(13), entries.Length);
        writer.Write(fields.AsSpan(0, HeaderBytes));
        foreach (CacheWriter known in writers.OrderBy(static known => known.Id))
        {
            WriteUInt64LittleEndian(fields, known.Id);
            WriteUInt64LittleEndian(fields.AsSpan(8), known.Sequence);
            WriteInt64LittleEndian(fields.AsSpan(16), known.Time);
            writer.Write(fields.AsSpan(0, WriterBytes));
        }

        HybridIndex.WriteChanges(changes ?? [], writer);
        long position = changes?.Max() ?? 0;
        long unflushed = 0;
        foreach (CacheEntry entry in entries.OrderBy(static entry => entry.Order))
        {
            fields[0] = entry.Key.Part;
            WriteUInt16LittleEndian(fields.AsSpan(1), (ushort)entry.Key.Text.Length);
            WriteInt32LittleEndian(fields.AsSpan(3), entry.Value.Length);
            WriteInt64LittleEndian(fields.AsSpan(7), entry.Absolute);
            WriteInt64LittleEndian(fields.AsSpan(15), entry.Sliding);
            WriteInt64LittleEndian(fields.AsSpan(23), entry.Deadline);
            CacheKey.WriteText(entry.Key.Text, fields.AsSpan(EntryBytes));
            writer.Write(fields.AsSpan(0, EntryBytes + (entry.Key.Text.Length * sizeof(char))));
            writer.Write(entry.Value);
            if (entry.Item is { } item)
            {
                writer.Write([Convert.ToByte(item.IsRemovedAt(position))]);
            }

            unflushed += entry.Size;
            if (unflushed >= FlushBytes)
            {
                await writer.FlushAsync(cancellationToken).ConfigureAwait(false);
                unflushed = 0;
            }
        }

        await writer.FlushAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Fills the empty collections, and returns the log time.</summary>
    internal static async Task<long> ReadAsync(
        PipeReader reader, Dictionary<ulong, CacheWriter> writers, CacheTable table, CancellationToken token)
    {
        using Stream stream = reader.AsStream();
        byte[] header = await TakeAsync(HeaderBytes).ConfigureAwait(false);
        byte version = table.Hybrid is null ? Version : HybridVersion;
        if (header[0] != version)
        {
            throw new InvalidDataException(
                $"The cache's snapshot has version {header[0]}, and this cache reads {version}. Run a newer release, "
                + "or give a distributed and a hybrid cache different names.");
        }

        for (int left = ReadInt32LittleEndian(header.AsSpan(9)); left > 0; left--)
        {
            byte[] fields = await TakeAsync(WriterBytes).ConfigureAwait(false);
            ulong id = ReadUInt64LittleEndian(fields);
            writers[id] = new(id, ReadUInt64LittleEndian(fields.AsSpan(8)), ReadInt64LittleEndian(fields.AsSpan(16)));
        }

        table.Hybrid?.RestoreChanges(await TakeAsync(HybridIndex.ChangesBytes).ConfigureAwait(false));
        for (int left = ReadInt32LittleEndian(header.AsSpan(13)); left > 0; left--)
        {
            byte[] fields = await TakeAsync(EntryBytes).ConfigureAwait(false);
            byte[] key = await TakeAsync(ReadUInt16LittleEndian(fields.AsSpan(1)) * sizeof(char)).ConfigureAwait(false);
            byte[] value = await TakeAsync(ReadInt32LittleEndian(fields.AsSpan(3))).ConfigureAwait(false);
            var name = new CacheKey(CacheKey.ReadText(key), Part: fields[0]);
            table.Put(
                name,
                value,
                absolute: ReadInt64LittleEndian(fields.AsSpan(7)),
                sliding: ReadInt64LittleEndian(fields.AsSpan(15)),
                deadline: ReadInt64LittleEndian(fields.AsSpan(23)));
            if (table.Find(name)!.Item is { } item)
            {
                item.WasRemoved = await TakeAsync(1).ConfigureAwait(false) is [1];
            }
        }

        return ReadInt64LittleEndian(header.AsSpan(1));

        async ValueTask<byte[]> TakeAsync(int count)
        {
            byte[] bytes = new byte[count];
            await stream.ReadExactlyAsync(bytes, token).ConfigureAwait(false);
            return bytes;
        }
    }
}
