using System;
using System.Buffers;
using System.Collections.Generic;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>The values are stored in the log.</summary>
internal enum MapOperation : byte
{
    Create = 1,
    Begin = 2,
    Advance = 3,
    Stop = 4,
    Observe = 5,
    Read = 6,
}

/// <summary>Encodes the requests of <see cref="MapMachine"/>. Any of them may be repeated or arrive late.</summary>
internal static class MapCommands
{
    /// <summary>Sets the first layout, with one group for each range.</summary>
    internal static ReadOnlyMemory<byte> Create(IReadOnlyList<(StoreKey Start, uint[] Replicas)> ranges)
    {
        ArrayBufferWriter<byte> writer = ShardingWire.Begin((byte)MapOperation.Create);
        writer.WriteCount(ranges.Count);
        foreach ((StoreKey start, uint[] replicas) in ranges)
        {
            writer.WriteKey(start);
            writer.WritePlacement(new Placement(0, replicas));
        }

        return writer.WrittenMemory;
    }

    /// <summary>Begins a move to an existing group, or to a new one if the target's ID is 0.</summary>
    internal static ReadOnlyMemory<byte> Begin(UInt128 id, ulong expectedVersion, KeyRange range, Placement target)
    {
        ArrayBufferWriter<byte> writer = ShardingWire.Begin((byte)MapOperation.Begin);
        writer.WriteMoveId(id);
        writer.WriteVarint(expectedVersion);
        writer.WriteRange(range);
        writer.WritePlacement(target);
        return writer.WrittenMemory;
    }

    /// <summary>Records that the work of a version is done, and which slice it moved.</summary>
    internal static ReadOnlyMemory<byte> Advance(ulong version, KeyRange? moved)
    {
        ArrayBufferWriter<byte> writer = ShardingWire.Begin((byte)MapOperation.Advance);
        writer.WriteVarint(version);
        writer.WriteBool(moved is not null);
        if (moved is { } slice)
        {
            writer.WriteRange(slice);
        }

        return writer.WrittenMemory;
    }

    internal static ReadOnlyMemory<byte> Stop(UInt128 id, StoreRefusalCode reason)
    {
        ArrayBufferWriter<byte> writer = ShardingWire.Begin((byte)MapOperation.Stop);
        writer.WriteMoveId(id);
        writer.WriteByte((byte)reason);
        return writer.WrittenMemory;
    }

    /// <summary>Reports a version that the map is known to have reached.</summary>
    internal static ReadOnlyMemory<byte> Observe(ulong version)
    {
        ArrayBufferWriter<byte> writer = ShardingWire.Begin((byte)MapOperation.Observe);
        writer.WriteVarint(version);
        return writer.WrittenMemory;
    }

    /// <summary>A query that returns the map, or nothing if the caller's copy has the same digest.</summary>
    internal static ReadOnlyMemory<byte> Read(ulong digest)
    {
        ArrayBufferWriter<byte> writer = ShardingWire.Begin((byte)MapOperation.Read);
        writer.WriteUInt64(digest);
        return writer.WrittenMemory;
    }
}
