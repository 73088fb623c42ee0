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
    private const uint FirstNumber = 0xFFD0_C000;

    internal static uint NumberOf(int shard) => FirstNumber + (uint)shard;

    internal static string NameOf(int shard) =>
        string.Create(CultureInfo.InvariantCulture, $"coreengine.documents.{shard}");

    /// <summary>The shard of a named document.</summary>
    internal static int ShardOf(ReadOnlySpan<byte> name, int shards) => ShardPlacement.Of(Crc32C.Compute(name), shards);

    internal static bool IsPartition(uint number, string name) =>
        number is >= FirstNumber and < FirstNumber + ShardPlacement.ShardsMax
        && name == NameOf((int)(number - FirstNumber));

    /// <summary>Whether a partition is registered.</summary>
    internal static bool AnyIn(ControlState control, int shards)
    {
        bool any = false;
        for (int shard = 0; shard < shards && !any; shard++)
        {
            any = control.Find(NumberOf(shard)) is { } known && IsPartition(known.Number, known.Name);
        }

        return any;
    }
}
