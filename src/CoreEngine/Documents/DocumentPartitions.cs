using System;
using System.Globalization;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Recovery;

namespace CoreEngine.Documents;

/// <summary>Names the partitions. A partition is the numbered document that stores one shard's named documents.
/// </summary>
/// <remarks>All of this is part of the stored format, and must be the same on every replica.</remarks>
internal static class DocumentPartitions
{
    private const uint FirstId = 0xFFD0_C000;

    internal static uint IdOf(int shard) => FirstId + (uint)shard;

    internal static string NameOf(int shard) =>
        string.Create(CultureInfo.InvariantCulture, $"coreengine.documents.{shard}");

    /// <summary>The shard of a new name. It never falls as the shard count rises.</summary>
    internal static int ShardOf(ReadOnlySpan<byte> name, int shards) => ShardPlacement.Of(Crc32C.Compute(name), shards);

    internal static bool IsPartition(uint id, string name) =>
        id is >= FirstId and < FirstId + ShardPlacement.ShardsMax
        && name == NameOf((int)(id - FirstId));

    /// <summary>Whether a partition is registered.</summary>
    internal static bool AnyIn(ControlState control, int shards)
    {
        bool any = false;
        for (int shard = 0; shard < shards && !any; shard++)
        {
            any = control.Find(IdOf(shard)) is { } known && IsPartition(known.Id, known.Name);
        }

        return any;
    }
}
