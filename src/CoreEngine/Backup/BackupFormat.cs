using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Unicode;
using CoreEngine.IO.Snapshots;
using CoreEngine.Lifecycle;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;
using CoreEngine.Recovery;

namespace CoreEngine.Backup;

internal enum BackupFrame : byte
{
    Header = 1,
    Item = 2,
    Chunk = 3,
    End = 4,
}

internal enum ItemKind : byte
{
    Raft = 0,
    SignedRaft = 1,
    HotStuff = 2,
    Document = 3,

    /// <summary>A group that an <see cref="IGroupOwner"/> supplied, under the owner's name.</summary>
    Owned = 4,

    /// <summary>A Raft group that was not open: its snapshot, if it has one, and the entries that follow.</summary>
    Logged = 5,
}

/// <summary>Constants of the format in docs/internals/backup-format.md.</summary>
internal static class BackupFormat
{
    internal const byte Version = 1;

    /// <summary>Adds <see cref="ItemKind.Owned"/>. Only a backup that has such an item uses it.</summary>
    internal const byte OwnedVersion = 2;

    /// <summary>Adds <see cref="ItemHeader.IsBehind"/>. Only a backup that has such an item uses it.</summary>
    internal const byte BehindVersion = 3;

    /// <summary>Named documents may have packed names, which an older build would take for unused.</summary>
    internal const byte PackedVersion = 4;

    /// <summary>Adds <see cref="ItemKind.Logged"/>. Only a backup that has such an item uses it.</summary>
    internal const byte LoggedVersion = 5;

    /// <summary>The section of such an item's entries. No snapshot has it.</summary>
    internal const SnapshotSection LogSection = (SnapshotSection)byte.MaxValue;

    internal const int FrameHeadBytes = 5;
    internal const int PayloadBytesMax = SnapshotFormat.ChunkBytesMax + 16;
    internal const int ItemsMax = 1 << 20;

    internal static ReadOnlySpan<byte> Magic => "CoreEngine backup\n"u8;

    /// <summary>Members and signatures belong to the old cluster and are left out.</summary>
    internal static bool Includes(SnapshotSection section) =>
        section is SnapshotSection.Sessions or SnapshotSection.Releases or SnapshotSection.Machine;

    internal static void Complete(BackupSummary info, byte[] checksum, List<ItemHeader> items)
    {
        info.Id = Convert.ToHexStringLower(checksum);
        info.Items =
        [
            .. items.Where(static item => item is { Id: not 0, Kind: not ItemKind.Owned }).Select(static item =>
                new BackupItem(item.Name, item.Id, item.IsDocument, item.IsDocument ? 0 : item.SavedIndex)),
            .. items.Where(static item => item.Kind == ItemKind.Owned).GroupBy(static item => item.Name).Select(
                static owned => new BackupItem(owned.Key, owned.First().Id, false, 0) { OwnedGroups = owned.Count() }),
        ];
        info.Warnings =
        [
            .. items.Where(static item => item.Kind is ItemKind.Raft or ItemKind.Logged)
                .Select(static item => GroupCatalog.StoreOf(item.Name, item.Id)).OfType<string>().Distinct()
                .Select(static store =>
                $"The backup holds the groups of sharded store '{store}' one by one, so the store opens only with the "
                + "same replica IDs. Either it was not open, or an older release saved the groups of one replica, "
                + "each at its own moment. In that case check its data, because transactions may be restored in part."),
            .. items.Where(static item => item.IsBehind).Select(static item => BehindWarning(item.Name, item.Index)),
        ];
    }

    internal static string BehindWarning(string name, ulong index) =>
        $"Group '{name}' is saved up to index {index} and may lack writes that its replica had applied before it "
        + "restarted. Back up again once it has a leader and has replayed its log.";
}

/// <summary>Precedes the chunks of one group or document.</summary>
internal sealed record ItemHeader(ItemKind Kind, uint Id, int Shard, string Name, ulong Contract)
{
    /// <summary>Leaves room for a restored group to continue without overflow.</summary>
    internal const ulong PositionMax = 1UL << 60;

    internal ulong Index { get; init; } = 1;

    internal ulong Term { get; init; } = 1;

    internal ulong Stamp { get; init; }

    internal ulong Digest { get; init; }

    /// <summary>The replica had not replayed its log after a crash.</summary>
    internal bool IsBehind { get; init; }

    /// <summary>The last entry of a logged item, whose other fields describe its snapshot. Otherwise 0.</summary>
    internal ulong LastIndex { get; init; }

    internal ulong SavedIndex => ulong.Max(Index, LastIndex);

    internal bool IsDocument => Kind == ItemKind.Document;

    internal bool IsSigned => Kind is ItemKind.SignedRaft or ItemKind.HotStuff;

    internal string RestoredName => Kind == ItemKind.Owned ? Name + RestorePoint.AnyName : Name;

    /// <returns>Null if the bytes are malformed.</returns>
    internal static ItemHeader? Read(ReadOnlySpan<byte> payload, int shards, byte version)
    {
        var reader = new FieldReader(payload);
        ReadOnlySpan<byte> name = reader.Bytes(Limits.GroupNameBytesMax);
        var kind = (ItemKind)reader.Number((ulong)(version == BackupFormat.Version ? ItemKind.Document
            : version < BackupFormat.LoggedVersion ? ItemKind.Owned
            : ItemKind.Logged));
        var item = new ItemHeader(
            kind,
            (uint)reader.Number(uint.MaxValue),
            (int)reader.Number((ulong)shards - 1),
            Encoding.UTF8.GetString(name),
            reader.Number())
        {
            Index = reader.Number(PositionMax),
            Term = reader.Number(PositionMax),
            Stamp = reader.Number(),
            Digest = reader.Number(),
            LastIndex = kind == ItemKind.Logged ? reader.Number(PositionMax) : 0,
            IsBehind = version >= BackupFormat.BehindVersion && !reader.IsComplete && reader.Flag(),
        };
        return reader.IsComplete && Utf8.IsValid(name)
            && Encoding.UTF8.GetByteCount(item.RestoredName) <= Limits.GroupNameBytesMax
            && item is { Name.Length: > 0, Contract: > 0 } and not { Kind: ItemKind.Owned or ItemKind.Logged, Id: 0 }
            && item.HasValidPosition() ? item : null;
    }

    internal void Write(ByteBuffer target)
    {
        target.Bytes(Encoding.UTF8.GetBytes(Name));
        ReadOnlySpan<ulong> fields = [(ulong)Kind, Id, (ulong)Shard, Contract, Index, Term, Stamp, Digest];
        foreach (ulong field in fields)
        {
            target.Varint(field);
        }

        if (Kind == ItemKind.Logged)
        {
            target.Varint(LastIndex);
        }

        if (IsBehind)
        {
            target.Varint(1);
        }
    }

    private bool HasValidPosition() =>
        Kind == ItemKind.Logged ? LastIndex > Index && (Index == 0) == (Term == 0) : Index > 0 && Term > 0;
}
