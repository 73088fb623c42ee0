using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.IO.Snapshots;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Snapshots;

namespace CoreEngine.Backup;

/// <summary>Streams one replica's state into a backup, without writing a snapshot.</summary>
/// <remarks>That spares a database a second copy, and a HotStuff replica the quorum that signs snapshots.</remarks>
internal sealed class StreamedBackup(EngineLoop loop, GroupRuntime group) : IDisposable
{
    /// <summary>A journal may grow by this much, or by the state's size, while the view waits for the target.</summary>
    private const long JournalBytesMin = 64 * 1024 * 1024;

    private StateExport? _export;
    private ViewReader? _state;

    public void Dispose()
    {
        _export?.Dispose();
        _state?.Dispose();
    }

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
        _state = new ViewReader(_export.Machine.AsStream());
        if (group.EngineOptions.Memory is null)
        {
            _state.SpoolWhen(CostOf(_state), group.EngineOptions.Directory, _export.Dispose);
        }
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
            using ViewReader state = _state!;
            await writer.AddStateAsync(state.FillAsync).ConfigureAwait(false);
        }
        catch (Exception error) when (error == export.Producer.Error)
        {
            throw Failure(error);
        }
    }

    /// <summary>A database's view makes its journal grow. Any other keeps the group from taking and installing
    /// snapshots.</summary>
    private Func<bool> CostOf(ViewReader state)
    {
        if (group.Machine is not IJournaledViews database)
        {
            return () => state.IsStalled;
        }

        long limit = database.JournalBytes + long.Max(JournalBytesMin, group.Snapshots.Size.Bytes);
        return () => database.JournalBytes > limit;
    }

    private StateExport Begin()
    {
        bool hasStopped = group.Fault is not null || group.IsClosing;
        EngineBackup.ThrowIfRefused(group, new Refusal(hasStopped ? RefusalCode.GroupFaulted : RefusalCode.None));
        StateExports exports = group.Snapshots.Exports ??= new();
        if (exports.IsTaken)
        {
            throw new BackupException($"Cannot back up {group.Context.Identity} during another stale backup; retry.")
            {
                Refusal = new Refusal(RefusalCode.QueueFull, 1),
            };
        }

        var export = new StateExport(group.Context, group.Applier);
        exports.Add(export);
        loop.Activate(group);
        return export;
    }

    private BackupException Failure(Exception error) =>
        new($"Cannot back up {group.Context.Identity}: its state was not written: {error.Message}", error)
        {
            Refusal = new Refusal(RefusalCode.SnapshotFailed),
        };
}
