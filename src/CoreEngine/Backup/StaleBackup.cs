using System;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Snapshots;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Snapshots;

namespace CoreEngine.Backup;

/// <summary>Streams the state of one HotStuff replica into a backup, without a quorum or disk space.</summary>
internal sealed class StaleBackup(EngineLoop loop, GroupRuntime group) : IDisposable
{
    private StateExport? _export;

    public void Dispose() => _export?.Dispose();

    internal async Task CaptureAsync(CancellationToken cancellationToken)
    {
        // Not cancellable, because an export that nobody disposes would block the group's snapshots.
        _export = await EngineBackup.OnShardAsync(loop, Begin).ConfigureAwait(false);
        Refusal refusal = await _export.Captured.WaitAsync(cancellationToken).ConfigureAwait(false);
        if (_export.Producer is { HasView: false, Error: { } error })
        {
            throw Failure(error);
        }

        EngineBackup.ThrowIfRefused(group, refusal);
    }

    internal async Task WriteAsync(BackupWriter writer, ItemHeader item)
    {
        using StateExport export = _export!;
        (ulong index, ulong term, ulong stamp) = export.Position;
        item = index == 0 ? item : item with { Index = index, Term = term, Stamp = stamp };
        await writer.AddItemAsync(item with { Digest = export.Producer!.Digest }).ConfigureAwait(false);
        for (ChunkEncoder sections = export.Sections; !sections.IsAtEnd; sections.Taken())
        {
            sections.Encode();
            bool isValid = SnapshotChunk.TryRead(sections.Chunk, out SnapshotChunk chunk, out ReadOnlySpan<byte> bytes);
            Invariant.Holds(isValid);
            await writer.AddChunkAsync(chunk.Section, chunk.Codec, chunk.Raw, bytes).ConfigureAwait(false);
        }

        try
        {
            using Stream state = export.Machine.AsStream();
            await writer.AddStateAsync(state).ConfigureAwait(false);
        }
        catch (Exception error) when (error == export.Producer.Error)
        {
            throw Failure(error);
        }
    }

    private StateExport Begin()
    {
        bool hasStopped = group.Fault is not null || group.IsClosing;
        EngineBackup.ThrowIfRefused(group, new Refusal(hasStopped ? RefusalCode.GroupFaulted : RefusalCode.None));
        SignedSnapshots signed = group.Snapshots.Signed!;
        if (signed.Export is { IsOver: false })
        {
            throw new BackupException($"Cannot back up {group.Context.Identity} during another stale backup; retry.")
            {
                Refusal = new Refusal(RefusalCode.QueueFull, 1),
            };
        }

        signed.Export?.Cancel();
        signed.Export = new StateExport(group.Context, group.Applier);
        loop.Activate(group);
        return signed.Export;
    }

    private BackupException Failure(Exception error) =>
        new($"Cannot back up {group.Context.Identity}: its state was not written: {error.Message}", error)
        {
            Refusal = new Refusal(RefusalCode.SnapshotFailed),
        };
}
