using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Snapshots;
using CoreEngine.Lifecycle;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Backup;

/// <summary>Copies a group that has no state machine here into a backup: its snapshot, and the log that follows.
/// </summary>
/// <remarks>The log may end with entries that were never committed. As in a forced recovery they are kept, because
/// they may have been acknowledged.</remarks>
/// <param name="holder">The replica with the most recent copy.</param>
internal sealed class UnopenedBackup(StoredItems stored, uint holder, UnopenedCopy copy)
{
    private const string IsSigned = "it has signing keys, whose history only an open group can end";

    internal uint Id => copy.Id;

    internal bool HasLog => copy.LastIndex > copy.SnapshotIndex;

    /// <summary>Reads the first pages, so that most failures come before the backup's first byte.</summary>
    internal async Task PrepareAsync(CancellationToken token)
    {
        Require(!copy.IsSigned, IsSigned);
        Require(copy.IsIntact, "it is corrupt there");
        if (copy.SnapshotIndex > 0)
        {
            ReadOnlyMemory<byte> page = await ReadAsync(StoredAction.ReadSnapshot, SnapshotFormat.FirstChunk, token)
                .ConfigureAwait(false);
            while (SnapshotChunk.TryRead(page.Span, out SnapshotChunk chunk, out _))
            {
                Require(chunk.Section != SnapshotSection.Checkpoints, IsSigned);
                page = page[int.Min(chunk.Size, page.Length)..];
            }
        }

        if (HasLog)
        {
            ulong next = copy.SnapshotIndex + 1;
            _ = Rewrite((await ReadAsync(StoredAction.ReadLog, next, token).ConfigureAwait(false)).Span, ref next);
        }
    }

    internal async Task WriteAsync(BackupWriter writer, CancellationToken token)
    {
        SnapshotManifest manifest = default;
        if (copy.SnapshotIndex > 0)
        {
            ReadOnlyMemory<byte> page = await ReadAsync(StoredAction.ReadSnapshot, 0, token).ConfigureAwait(false);
            Require(SnapshotManifest.TryRead(page.Span, out manifest), "its snapshot is corrupt there");
        }

        ItemKind kind = HasLog ? ItemKind.Logged : ItemKind.Raft;
        await writer.AddItemAsync(new ItemHeader(kind, copy.Id, copy.Shard, copy.Name, copy.Contract)
        {
            Index = manifest.Index,
            Term = manifest.Term,
            Stamp = manifest.Timestamp,
            Digest = manifest.StateDigest,
            LastIndex = HasLog ? copy.LastIndex : 0,
        }).ConfigureAwait(false);
        await CopySnapshotAsync(manifest, writer, token).ConfigureAwait(false);
        for (ulong next = copy.SnapshotIndex + 1; next <= copy.LastIndex;)
        {
            ReadOnlyMemory<byte> page = await ReadAsync(StoredAction.ReadLog, next, token).ConfigureAwait(false);
            await writer.AddLogAsync(Rewrite(page.Span, ref next)).ConfigureAwait(false);
        }
    }

    private async Task CopySnapshotAsync(SnapshotManifest manifest, BackupWriter writer, CancellationToken token)
    {
        (ulong content, long offset) = (0, SnapshotFormat.FirstChunk);
        ReadOnlyMemory<byte> page = default;
        for (uint i = 0; i < manifest.Chunks; i++)
        {
            if (page.Length < SnapshotFormat.SlabBytes && offset + page.Length < manifest.FileBytes)
            {
                page = await ReadAsync(StoredAction.ReadSnapshot, (ulong)offset, token).ConfigureAwait(false);
            }

            bool isIntact = SnapshotChunk.TryRead(page.Span, out SnapshotChunk chunk, out ReadOnlySpan<byte> bytes);
            Require(isIntact, "its snapshot is corrupt there");
            Require(chunk.Section != SnapshotSection.Checkpoints, IsSigned);
            (page, offset, content) = (page[chunk.Size..], offset + chunk.Size, chunk.ChainTo(content));
            if (BackupFormat.Includes(chunk.Section))
            {
                await writer.AddChunkAsync(chunk.Section, chunk.Codec, chunk.Raw, bytes).ConfigureAwait(false);
            }
        }

        Require(content == manifest.Content, "its snapshot is corrupt there");
    }

    /// <summary>Turns the protocol's own entries into no-ops, because they name the old cluster's members.</summary>
    private ReadOnlyMemory<byte> Rewrite(ReadOnlySpan<byte> page, ref ulong next)
    {
        var records = new ByteBuffer();
        for (; !page.IsEmpty; next++)
        {
            Entry entry = default;
            Require(
                RecordHeader.TryRead(page, out RecordHeader header, out ReadOnlySpan<byte> record)
                    && EntryCodec.TryRead(header, record, out entry) && header.Index == next,
                "its log is corrupt there");
            bool isControl = (entry.Flags & EntryFlags.Key) == EntryFlags.SessionControl;
            Require(!isControl || entry.Identity.Third != (ulong)SessionControl.Checkpoint, IsSigned);
            page = page[record.Length..];
            if ((entry.Flags & EntryFlags.OwnMask) == 0)
            {
                records.Raw(record);
                continue;
            }

            Span<byte> noOp = records.Take(EntryCodec.RecordSize(EntryFlags.NoOp, 0));
            EntryCodec.Write(noOp, copy.Id, next, header.Term, entry.Stamp, EntryFlags.NoOp, default, []);
        }

        return records.Memory;
    }

    private async Task<ReadOnlyMemory<byte>> ReadAsync(StoredAction action, ulong position, CancellationToken token)
    {
        CallResult result;
        try
        {
            result = await stored.CallAsync(holder, new(action, copy, position), token).ConfigureAwait(false);
        }
        catch (BackupException error)
        {
            throw Failure(error.Message);
        }

        return result.Status == CallStatus.Replied && !result.Reply.IsEmpty
            ? result.Reply
            : throw Failure(result.Error ?? "that replica is leaving the cluster");
    }

    private void Require(bool holds, string cause)
    {
        if (!holds)
        {
            throw Failure(cause);
        }
    }

    private BackupException Failure(string cause) => new(
        $"'{copy.Name}' with ID {copy.Id} is stored on replica {holder} but is not open, and cannot be saved: "
        + $"{cause.TrimEnd('.')}. Open the group. If it is no longer needed, delete it on every replica with "
        + $"Engine.DeleteGroupAsync({copy.Id}) or the host's Delete setting.");
}
