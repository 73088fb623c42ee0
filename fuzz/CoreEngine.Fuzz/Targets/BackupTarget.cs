using System;
using System.Buffers.Binary;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Threading.Tasks;
using CoreEngine.Backup;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Fuzz.Targets;

/// <summary>Backup files, as a restore validates them.</summary>
internal static class BackupTarget
{
    private const int HeadBytes = BackupFormat.FrameHeadBytes;

    internal static Target Target { get; } = new(
        "backup",
        Decode,
        [Seed(BackupFormat.Version), Seed(BackupFormat.OwnedVersion), Seed(BackupFormat.LoggedVersion)],
        Seal);

    private static bool Decode(ReadOnlySpan<byte> bytes)
    {
        using var stream = new MemoryStream(bytes.ToArray());
        try
        {
            BackupSummary info = Engine.VerifyBackupAsync(stream).AsTask().GetAwaiter().GetResult();
            Invariant.Holds(info.Bytes == bytes.Length);
            Invariant.Holds(bytes[BackupFormat.Magic.Length] > 1 || info.Items.All(item => item.OwnedGroups == 0));
            return true;
        }
        catch (BackupException)
        {
            return false;
        }
    }

    private static byte[] Seed(byte version) => SeedAsync(version).GetAwaiter().GetResult();

    private static async Task<byte[]> SeedAsync(byte version)
    {
        using var stream = new MemoryStream();
        using var state = new MemoryStream(new byte[300]);
        var info = new BackupSummary { Replica = 1, Shards = 2, CreatedAt = DateTimeOffset.UnixEpoch };
        using var writer = new BackupWriter(stream, info, default);
        await writer.BeginAsync(version);
        ItemKind store = version == BackupFormat.Version ? ItemKind.Raft : ItemKind.Owned;
        await writer.AddItemAsync(new ItemHeader(store, 8, 0, store == ItemKind.Raft ? "shop@map" : "shop", 7));
        await writer.AddItemAsync(new ItemHeader(store, 9, 1, store == ItemKind.Raft ? "shop@1#9" : "shop", 7));
        await writer.AddChunkAsync(SnapshotSection.Machine, SnapshotCodec.None, 2, [1, 0]);
        await writer.AddItemAsync(new ItemHeader(ItemKind.Raft, 1, 1, "orders", 7));
        await writer.AddChunkAsync(SnapshotSection.Sessions, SnapshotCodec.None, 3, [1, 2, 3]);
        await writer.AddItemAsync(new ItemHeader(ItemKind.Document, 2, 0, "carts", 7));
        await writer.AddStateAsync(state);
        if (version == BackupFormat.LoggedVersion)
        {
            byte[] entry = new byte[EntryCodec.RecordSize(EntryFlags.None, 1)];
            EntryCodec.WriteCommand(entry, 3, 2, 1, 0, [7]);
            await writer.AddItemAsync(new ItemHeader(ItemKind.Logged, 3, 0, "dropped", 7) { LastIndex = 2 });
            await writer.AddChunkAsync(BackupFormat.LogSection, SnapshotCodec.None, entry.Length, entry);
        }

        await writer.EndAsync();
        return stream.ToArray();
    }

    private static void Seal(Span<byte> bytes)
    {
        for (int at = BackupFormat.Magic.Length + 1; at + HeadBytes <= bytes.Length;)
        {
            int length = BinaryPrimitives.ReadInt32LittleEndian(bytes[(at + 1)..]);
            if (length < 0 || length > bytes.Length - at - HeadBytes - sizeof(uint))
            {
                return;
            }

            Span<byte> frame = bytes.Slice(at, HeadBytes + length);
            _ = frame[0] == (byte)BackupFrame.End && SHA256.TryHashData(bytes[..at], frame[HeadBytes..], out _);
            BinaryPrimitives.WriteUInt32LittleEndian(bytes[(at + frame.Length)..], Crc32C.Compute(frame));
            at += frame.Length + sizeof(uint);
        }
    }
}
