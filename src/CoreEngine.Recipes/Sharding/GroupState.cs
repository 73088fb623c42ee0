using System;
using System.Buffers;
using System.Collections.Generic;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>A data group's part in the transfer of a slice. The values are stored in snapshots.</summary>
internal enum TransferPhase : byte
{
    /// <summary>Nothing moves at this version.</summary>
    None = 0,

    /// <summary>The target accepts chunks.</summary>
    Receiving = 1,

    /// <summary>The target has every chunk and owns the slice.</summary>
    Received = 2,

    /// <summary>The source no longer owns the slice, and keeps its data for export.</summary>
    Frozen = 3,

    /// <summary>The source is deleting its copy.</summary>
    Dropping = 4,

    /// <summary>The source has deleted its copy.</summary>
    Dropped = 5,
}

/// <summary>The latest transfer that a data group took part in.</summary>
/// <param name="Version">The map version that ordered it. The group ignores requests of earlier versions.</param>
internal sealed record Transfer(ulong Version, TransferPhase Phase)
{
    internal const int MaxCursorBytes = StoreLimits.KeyBytesMax + 64;

    /// <summary>An upper bound of the encoded size.</summary>
    internal const int MaxBytes = (2 * StoreLimits.KeyBytesMax) + MaxCursorBytes + 128;

    internal KeyRange Slice { get; init; }

    /// <summary>Known to the source only.</summary>
    internal Placement Target { get; init; } = Placement.None;

    /// <summary>Where the target's next chunk starts; empty before the first.</summary>
    internal ReadOnlyMemory<byte> Cursor { get; init; }

    /// <summary>The group holds data that it does not own, so no other transfer may start.</summary>
    internal bool IsInFlight => Phase is TransferPhase.Frozen or TransferPhase.Dropping
        || (Phase is TransferPhase.Receiving && !Cursor.IsEmpty);

    internal static Transfer Read(ref WireReader reader) =>
        new(reader.ReadVarint(), (TransferPhase)reader.ReadVarint((ulong)TransferPhase.Dropped))
        {
            Slice = reader.ReadRange(),
            Target = reader.ReadPlacement(),
            Cursor = reader.ReadBytes(MaxCursorBytes).ToArray(),
        };

    internal void Write(IBufferWriter<byte> writer)
    {
        writer.WriteVarint(Version);
        writer.WriteVarint((ulong)Phase);
        writer.WriteRange(Slice);
        writer.WritePlacement(Target);
        writer.WriteBytes(Cursor.Span);
    }
}

/// <summary>What a data group knows about itself. This, not the map, decides which keys it serves.</summary>
/// <param name="Owned">The group's ID for the keys that it owns, and 0 for the others.</param>
internal sealed record GroupState(Placement Self, RangeTable<uint> Owned, Transfer Transfer)
{
    internal static GroupState Read(ref WireReader reader) =>
        new(reader.ReadPlacement(), reader.ReadOwners(), Transfer.Read(ref reader));

    /// <summary>Encodes the reply to a survey. Without the transfers' keys, it fits in one call.</summary>
    internal static ReadOnlyMemory<byte> EncodeAll(IReadOnlyList<GroupState> groups)
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.WriteList(groups, static (target, group) =>
            (group with { Transfer = group.Transfer with { Slice = default, Cursor = default } }).Write(target));
        return writer.WrittenMemory;
    }

    /// <summary>Returns null if the bytes are malformed.</summary>
    internal static List<GroupState>? DecodeAll(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        List<GroupState> groups = [];
        for (int count = reader.ReadCount(); count > 0 && !reader.HasFailed; count--)
        {
            groups.Add(Read(ref reader));
        }

        return reader.IsComplete ? groups : null;
    }

    internal void Write(IBufferWriter<byte> writer)
    {
        writer.WritePlacement(Self);
        writer.WriteOwners(Owned);
        Transfer.Write(writer);
    }
}
