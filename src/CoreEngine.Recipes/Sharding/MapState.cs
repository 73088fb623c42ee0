using System;
using System.Buffers;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>A split, merge or move that has begun.</summary>
/// <param name="Remaining">The keys that the map still assigns to the source.</param>
/// <param name="Stop">The reason to end after the slice in flight, or None.</param>
internal sealed record PendingMove(UInt128 Id, KeyRange Remaining, uint Source, uint Target, StoreRefusalCode Stop);

/// <summary>The immutable state of the map's group.</summary>
internal sealed record MapState
{
    internal const int MaxRanges = 1024;
    internal const int MaxBytes = 256 * 1024;
    internal const int MaxFinished = 64;

    /// <summary>The map's group and its data groups take consecutive IDs, which are never reused.</summary>
    internal const uint GroupIds = 1 << 20;

    /// <summary>0 before the first layout and 1 while its groups are created. It then rises when a move begins and
    /// after each slice, so it also identifies the slice in flight.</summary>
    internal ulong Version { get; init; }

    /// <summary>A later version that was seen elsewhere, which proves that this map was rolled back; or 0.</summary>
    internal ulong OutdatedBy { get; init; }

    internal required uint NextGroup { get; init; }

    internal RangeTable<uint> Owners { get; init; } = RangeTable<uint>.Empty;

    /// <summary>The groups that own a range or are the target of the move.</summary>
    internal ImmutableSortedDictionary<uint, Placement> Groups { get; init; } =
        ImmutableSortedDictionary<uint, Placement>.Empty;

    internal PendingMove? Move { get; init; }

    /// <summary>The latest moves, oldest first, with the reason if they stopped early.</summary>
    internal ImmutableList<(UInt128 Id, StoreRefusalCode Stop)> Finished { get; init; } = [];

    /// <summary>From a backup until the store is created. The ranges exist already at version 0.</summary>
    internal bool IsRestoring { get; init; }

    internal bool IsCreated => Version > 1;

    internal bool HasWork => OutdatedBy == 0 && (!IsCreated || Move is not null);

    /// <summary>Returns null if the bytes are malformed.</summary>
    internal static MapState? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        reader.Require(reader.ReadByte() == ShardingWire.Version);
        var map = new MapState
        {
            Version = reader.ReadVarint(),
            OutdatedBy = reader.ReadVarint(),
            NextGroup = reader.ReadUInt32(),
            Owners = reader.ReadOwners(),
            Groups = ReadGroups(ref reader),
            Move = reader.ReadBool()
                ? new(reader.ReadMoveId(), reader.ReadRange(), reader.ReadUInt32(), reader.ReadUInt32(),
                    (StoreRefusalCode)reader.ReadByte())
                : null,
            Finished = [.. reader.ReadList(MaxFinished, ReadFinished)],
            IsRestoring = reader.Rest is [1] && reader.ReadBool(),
        };
        return reader.IsComplete ? map : null;
    }

    internal ReadOnlyMemory<byte> Encode()
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.WriteByte(ShardingWire.Version);
        writer.WriteVarint(Version);
        writer.WriteVarint(OutdatedBy);
        writer.WriteVarint(NextGroup);
        writer.WriteOwners(Owners);
        writer.WriteList([.. Groups.Values], ShardingWire.WritePlacement);
        writer.WriteBool(Move is not null);
        if (Move is not null)
        {
            writer.WriteMoveId(Move.Id);
            writer.WriteRange(Move.Remaining);
            writer.WriteVarint(Move.Source);
            writer.WriteVarint(Move.Target);
            writer.WriteByte((byte)Move.Stop);
        }

        writer.WriteCount(Finished.Count);
        foreach ((UInt128 id, StoreRefusalCode stop) in Finished)
        {
            writer.WriteMoveId(id);
            writer.WriteByte((byte)stop);
        }

        writer.Write<byte>(IsRestoring ? [1] : []);
        return writer.WrittenMemory;
    }

    /// <summary>Whether a map with these owners is within the limits.</summary>
    internal bool Fits(RangeTable<uint> owners) =>
        owners.Count <= MaxRanges && (this with { Owners = owners, Finished = [] }).Encode().Length <= MaxBytes;

    /// <summary>Null while the move is pending or if it is unknown.</summary>
    internal StoreRefusalCode? ResultOf(UInt128 move) =>
        Finished.Where(done => done.Id == move).Select(static done => (StoreRefusalCode?)done.Stop).FirstOrDefault();

    /// <summary>Ends the pending move, and retires the groups that own nothing.</summary>
    internal MapState Finish(PendingMove move, StoreRefusalCode stop)
    {
        HashSet<uint> owners = [.. Owners.Ranges.Select(static range => range.Value)];
        return this with
        {
            Move = null,
            Groups = Groups.RemoveRange(Groups.Keys.Where(group => !owners.Contains(group))),
            Finished = [.. Finished.TakeLast(MaxFinished - 1), (move.Id, stop)],
        };
    }

    private static ImmutableSortedDictionary<uint, Placement> ReadGroups(ref WireReader reader)
    {
        var groups = ImmutableSortedDictionary.CreateBuilder<uint, Placement>();
        for (int count = reader.ReadCount(); count > 0; count--)
        {
            Placement group = reader.ReadPlacement();
            groups[group.Group] = group;
        }

        return groups.ToImmutable();
    }

    private static (UInt128, StoreRefusalCode) ReadFinished(ref WireReader reader) =>
        (reader.ReadMoveId(), (StoreRefusalCode)reader.ReadByte());
}
