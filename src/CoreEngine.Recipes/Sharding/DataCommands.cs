using System;
using System.Buffers;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>The values are stored in the log.</summary>
internal enum DataOperation : byte
{
    Storage = 1,
    Create = 2,
    Prepare = 3,
    Freeze = 4,
    Fence = 5,
    Import = 6,
    Drop = 7,
    Export = 8,
    Resume = 9,
    Count = 10,
    Peek = 11,
}

/// <summary>Encodes the requests of <see cref="DataMachine"/>. Those of a transfer carry its map version, may be
/// repeated or arrive late, and are answered with the group's <see cref="Transfer"/>.</summary>
internal static class DataCommands
{
    /// <summary>Wraps a command or query for the group's storage.</summary>
    internal static ReadOnlyMemory<byte> Storage(ReadOnlySpan<byte> request)
    {
        ArrayBufferWriter<byte> writer = ShardingWire.Begin((byte)DataOperation.Storage, request.Length + 2);
        writer.Write(request);
        return writer.WrittenMemory;
    }

    /// <summary>Gives a group of the first layout its range.</summary>
    internal static ReadOnlyMemory<byte> Create(KeyRange range)
    {
        ArrayBufferWriter<byte> writer = Begin(DataOperation.Create, 1);
        writer.WriteRange(range);
        return writer.WrittenMemory;
    }

    /// <summary>Gives a group that was restored from a backup its range, in a history that starts at a timestamp.
    /// </summary>
    internal static ReadOnlyMemory<byte> Resume(KeyRange range, ulong timestamp)
    {
        ArrayBufferWriter<byte> writer = Begin(DataOperation.Resume, 1);
        writer.WriteVarint(timestamp);
        writer.WriteRange(range);
        return writer.WrittenMemory;
    }

    /// <summary>Asks the target whether it can take a slice. It stays in phase None if it is full.</summary>
    internal static ReadOnlyMemory<byte> Prepare(ulong version) => Begin(DataOperation.Prepare, version).WrittenMemory;

    /// <summary>Makes the source give up the first keys of a range, with about <paramref name="sliceBytes"/> of
    /// data. There is no way back: the slice must then reach the target.</summary>
    internal static ReadOnlyMemory<byte> Freeze(ulong version, KeyRange range, Placement target, int sliceBytes)
    {
        ArrayBufferWriter<byte> writer = Begin(DataOperation.Freeze, version);
        writer.WriteRange(range);
        writer.WritePlacement(target);
        writer.WriteCount(sliceBytes);
        return writer.WrittenMemory;
    }

    /// <summary>Ensures that the source never freezes a slice at this version, unless it has already.</summary>
    internal static ReadOnlyMemory<byte> Fence(ulong version) => Begin(DataOperation.Fence, version).WrittenMemory;

    /// <summary>A query that returns the frozen slice's chunk at a cursor, as an import for the target.</summary>
    internal static ReadOnlyMemory<byte> Export(ulong version, ReadOnlySpan<byte> cursor, int chunkBytes)
    {
        ArrayBufferWriter<byte> writer = Begin(DataOperation.Export, version);
        writer.WriteBytes(cursor);
        writer.WriteCount(chunkBytes);
        return writer.WrittenMemory;
    }

    /// <summary>The chunk from <paramref name="cursor"/> to <paramref name="next"/>, which is empty for the last.
    /// </summary>
    internal static ReadOnlyMemory<byte> Import(
        ulong version, KeyRange slice, ReadOnlySpan<byte> cursor, ReadOnlySpan<byte> next, ReadOnlySpan<byte> chunk)
    {
        ArrayBufferWriter<byte> writer = Begin(DataOperation.Import, version, chunk.Length + (2 * Transfer.MaxBytes));
        writer.WriteRange(slice);
        writer.WriteBytes(cursor);
        writer.WriteBytes(next);
        writer.WriteBytes(chunk);
        return writer.WrittenMemory;
    }

    /// <summary>Returns the cursor that follows an import.</summary>
    internal static byte[] NextOf(ReadOnlySpan<byte> import)
    {
        var reader = new WireReader(import);
        _ = (reader.ReadOperation(), reader.ReadVarint(), reader.ReadRange(), reader.ReadBytes().Length);
        return reader.ReadBytes().ToArray();
    }

    /// <summary>A query that returns the number of keys in a range, and then the first key that it did not count, if
    /// there is one.</summary>
    internal static ReadOnlyMemory<byte> Count(KeyRange range)
    {
        ArrayBufferWriter<byte> writer = ShardingWire.Begin((byte)DataOperation.Count);
        writer.WriteRange(range);
        return writer.WrittenMemory;
    }

    /// <summary>A query that returns the group's transfer, and then a read of the key if it is frozen there.</summary>
    internal static ReadOnlyMemory<byte> Peek(StoreKey key)
    {
        ArrayBufferWriter<byte> writer = ShardingWire.Begin((byte)DataOperation.Peek);
        writer.WriteKey(key);
        return writer.WrittenMemory;
    }

    /// <summary>Deletes part of the source's copy. It must be sent only after the target has received the slice.
    /// </summary>
    internal static ReadOnlyMemory<byte> Drop(ulong version) => Begin(DataOperation.Drop, version).WrittenMemory;

    private static ArrayBufferWriter<byte> Begin(DataOperation operation, ulong version, int capacity = 64)
    {
        ArrayBufferWriter<byte> writer = ShardingWire.Begin((byte)operation, capacity);
        writer.WriteVarint(version);
        return writer;
    }
}
