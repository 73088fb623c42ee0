using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Recovery;

namespace CoreEngine.Backup;

/// <summary>Copies a fresh snapshot or view of one group into a backup.</summary>
internal sealed class GroupBackup(IEngineShard shard, GroupRuntime group) : IDisposable
{
    private const int OpenAttemptsMax = 16;

    private SnapshotResult _taken;
    private StreamedBackup? _streamed;

    internal bool IsBehind { get; private set; }

    internal string Name => group.Name;

    internal uint Id => group.Id;

    internal ItemKind Kind => group.Options.Factory.Kind == ProtocolKind.HotStuff ? ItemKind.HotStuff
        : group.Options.Keys is not null ? ItemKind.SignedRaft
        : ItemKind.Raft;

    public void Dispose() => _streamed?.Dispose();

    internal async ValueTask PrepareAsync(bool allowStale, CancellationToken cancellationToken)
    {
        var handle = new Group(group);
        bool isWitness = group.Configuration.Find(shard.Loop.Shard.Replica) is { Kind: MemberKind.Witness };
        EngineBackup.ThrowIfRefused(group, isWitness ? new Refusal(RefusalCode.WitnessServesNothing) : default);
        if (allowStale && Kind == ItemKind.HotStuff)
        {
            await StreamAsync(cancellationToken).ConfigureAwait(false);
            return;
        }

        Read level = (allowStale ? Read.Local : Read.Linearizable) with { IgnoresDispute = true };
        ReadResult read = await handle.ReadAsync(level, cancellationToken).ConfigureAwait(false);

        // A survivor that has crashed cannot replay its log alone, but its snapshot may be the last copy.
        IsBehind = allowStale && read.Refusal is { Code: RefusalCode.NotReached, First: > 0 };
        if (!IsBehind)
        {
            EngineBackup.ThrowIfRefused(group, read.Refusal);
        }

        if (!allowStale && Kind != ItemKind.HotStuff && group.Machine is IJournaledViews)
        {
            await StreamAsync(cancellationToken).ConfigureAwait(false);
            return;
        }

        _taken = await handle.SnapshotAsync(cancellationToken).ConfigureAwait(false);
        EngineBackup.ThrowIfRefused(group, _taken.Refusal);
        if (IsBehind)
        {
            group.EngineOptions.Report(LogEvent.BackupInconsistent, BackupFormat.BehindWarning(Name, _taken.Index));
        }
    }

    internal async Task WriteAsync(BackupWriter writer, CancellationToken cancellationToken)
    {
        if (_streamed is not null)
        {
            var item = new ItemHeader(Kind, Id, shard.Number, Name, group.Contract.Fingerprint());
            await _streamed.WriteAsync(writer, item).ConfigureAwait(false);
            return;
        }

        using var buffer = new AlignedSlab(SnapshotFormat.SlabBytes);
        using IIoRing ring = shard.OpenReader();
        var io = new BlockingIo(ring);
        int file = await OpenNewestAsync(io, cancellationToken).ConfigureAwait(false);
        try
        {
            await CopyAsync(ReadAt, writer).ConfigureAwait(false);
        }
        finally
        {
            _ = io.Run(new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0));
        }

        ReadOnlySpan<byte> ReadAt(long offset)
        {
            int read = io.Run(new IoOp(IoKind.Read, IoFlags.None, file, offset, buffer.Address, buffer.Length));
            return buffer.GetSpan()[..int.Max(read, 0)];
        }
    }

    private Task StreamAsync(CancellationToken cancellationToken)
    {
        _streamed = new StreamedBackup(shard.Loop, group);
        return _streamed.CaptureAsync(cancellationToken);
    }

    private async Task CopyAsync(Func<long, ReadOnlySpan<byte>> readAt, BackupWriter writer)
    {
        Require(SnapshotManifest.TryRead(readAt(0), out SnapshotManifest manifest));

        // A snapshot that HotStuff has downloaded since has no digest to check a restore against.
        Require(manifest.Index >= _taken.Index
            && (Kind != ItemKind.HotStuff || manifest.StateDigest != 0 || _taken.StateDigest == 0));
        await writer.AddItemAsync(new ItemHeader(Kind, group.Id, shard.Number, Name, manifest.Commit.Contract)
        {
            Index = manifest.Index,
            Term = manifest.Term,
            Stamp = manifest.Timestamp,
            Digest = manifest.StateDigest,
            IsBehind = IsBehind,
        }).ConfigureAwait(false);
        ulong content = 0;
        long offset = SnapshotFormat.FirstChunk;
        for (uint i = 0; i < manifest.Chunks; i++)
        {
            Require(SnapshotChunk.TryRead(readAt(offset), out SnapshotChunk chunk, out ReadOnlySpan<byte> stored));
            offset += chunk.Size;
            content = chunk.ChainTo(content);
            if (BackupFormat.Includes(chunk.Section))
            {
                await writer.AddChunkAsync(chunk.Section, chunk.Codec, chunk.Raw, stored).ConfigureAwait(false);
            }
        }

        Require(content == manifest.Content);
    }

    /// <summary>A newer snapshot deletes the file, which stays readable once it is open.</summary>
    private async Task<int> OpenNewestAsync(BlockingIo io, CancellationToken cancellationToken)
    {
        EngineLoop loop = shard.Loop;
        int file = -1;
        for (int attempt = 0; file < 0; attempt++)
        {
            SnapshotFile? newest = await EngineBackup.OnShardAsync(
                loop, () => loop.Shard.Snapshots.Newest(group.Id))
                .WaitAsync(cancellationToken).ConfigureAwait(false);
            Require(newest is not null && attempt < OpenAttemptsMax);
            file = io.Run(new IoOp(IoKind.Open, IoFlags.ReadOnly, 0, 0, 0, 0, newest!.Name));
        }

        return file;
    }

    private void Require(bool holds)
    {
        if (!holds)
        {
            throw new BackupException(
                $"Cannot back up {group.Context.Identity}: its snapshot on this replica is unreadable or has been "
                + "replaced. Try again, or back up another replica.")
            {
                Refusal = new Refusal(RefusalCode.SnapshotFailed),
            };
        }
    }
}
