using System;
using System.Buffers.Binary;
using System.IO;
using System.Security.Cryptography;
using System.Threading.Tasks;
using CoreEngine.Backup;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;

namespace CoreEngine.Fuzz.Targets;

/// <summary>Backup files, as a restore validates them.</summary>
internal static class BackupTarget
{
    private const int HeadBytes = BackupFormat.FrameHeadBytes;

    internal static Target Target { get; } = new("backup", Decode, [SeedAsync().GetAwaiter().GetResult()], Seal);

    private static bool Decode(ReadOnlySpan<byte> bytes)
    {
        using var stream = new MemoryStream(bytes.ToArray());
        try
        {
            BackupSummary info = Engine.VerifyBackupAsync(stream).AsTask().GetAwaiter().GetResult();
            Invariant.Holds(info.Bytes == bytes.Length);
            return true;
        }
        catch (BackupException)
        {
            return false;
        }
    }

    private static async Task<byte[]> SeedAsync()
    {
        using var stream = new MemoryStream();
        using var state = new MemoryStream(new byte[300]);
        var info = new BackupSummary { Replica = 1, Shards = 2, CreatedAt = DateTimeOffset.UnixEpoch };
        using var writer = new BackupWriter(stream, info, default);
        await writer.BeginAsync();
        await writer.AddItemAsync(new ItemHeader(ItemKind.Raft, 1, 1, "orders", 7));
        await writer.AddChunkAsync(SnapshotSection.Sessions, SnapshotCodec.None, 3, [1, 2, 3]);
        await writer.AddItemAsync(new ItemHeader(ItemKind.Document, 2, 0, "carts", 7));
        await writer.AddStateAsync(state);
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
