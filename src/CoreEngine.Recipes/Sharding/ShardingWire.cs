using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Security.Cryptography;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>The fields that the map's and the data groups' formats share.</summary>
internal static class ShardingWire
{
    /// <summary>The first byte of every command, query, call and snapshot.</summary>
    internal const byte Version = 1;

    internal static ArrayBufferWriter<byte> Begin(byte operation, int capacity = 64)
    {
        var writer = new ArrayBufferWriter<byte>(capacity);
        writer.WriteByte(Version);
        writer.WriteByte(operation);
        return writer;
    }

    /// <summary>Returns 0 if the version is unknown.</summary>
    internal static byte ReadOperation(this ref WireReader reader)
    {
        reader.Require(reader.ReadByte() == Version);
        return reader.ReadByte();
    }

    internal static ulong Hash(ReadOnlySpan<byte> bytes) =>
        BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(bytes));

    internal static uint ReadUInt32(this ref WireReader reader) => (uint)reader.ReadVarint(uint.MaxValue);

    internal static void WriteMoveId(this IBufferWriter<byte> writer, UInt128 id)
    {
        writer.WriteUInt64((ulong)(id >> 64));
        writer.WriteUInt64((ulong)(id & ulong.MaxValue));
    }

    internal static UInt128 ReadMoveId(this ref WireReader reader) => new(reader.ReadUInt64(), reader.ReadUInt64());

    internal static void WritePlacement(this IBufferWriter<byte> writer, Placement placement)
    {
        writer.WriteVarint(placement.Group);
        writer.WriteList(placement.Replicas, static (target, replica) => target.WriteVarint(replica));
    }

    internal static Placement ReadPlacement(this ref WireReader reader)
    {
        uint group = reader.ReadUInt32();
        uint[] replicas = reader.ReadList(Placement.MaxReplicas, ReadUInt32);
        reader.Require(replicas.Length == 0 || Placement.IsValid(replicas));
        return new Placement(group, replicas);
    }

    internal static void WriteOwners(this IBufferWriter<byte> writer, RangeTable<uint> owners) =>
        writer.WriteList(owners.Ranges, static (target, range) =>
        {
            target.WriteKey(range.Start);
            target.WriteVarint(range.Value);
        });

    internal static RangeTable<uint> ReadOwners(this ref WireReader reader)
    {
        List<(StoreKey Start, uint)> ranges = [];
        for (int count = reader.ReadCount(); count > 0 && !reader.HasFailed; count--)
        {
            StoreKey start = reader.ReadBound();
            reader.Require(ranges.Count == 0 || ranges[^1].Start < start);
            ranges.Add((start, reader.ReadUInt32()));
        }

        return reader.HasFailed ? RangeTable<uint>.Empty : new RangeTable<uint>(ranges);
    }
}
