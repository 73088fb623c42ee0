using System;
using System.IO;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Membership;
using CoreEngine.Recovery;

namespace CoreEngine.Backup;

/// <summary>Writes each item of a backup as a snapshot file that has a <see cref="RestorePoint"/>.</summary>
internal sealed class RestoredSnapshots(string directory, ulong backup, ulong incarnation) : IDisposable
{
    private readonly byte[] _chunk = new byte[SnapshotFormat.SlabBytes];
    private SnapshotManifest _manifest;
    private FileStream? _file;
    private string _home = string.Empty;

    /// <summary>Turns HotStuff groups into signed Raft groups, which a test can run on one replica.</summary>
    internal bool IsForTest { get; init; }

    /// <summary>The new shard count, if it exceeds the backup's. Groups then go where a joining replica will put them.
    /// Documents stay, and so does the control group, whose ID maps to shard 0.</summary>
    internal int? RaisedShards { get; init; }

    /// <summary>The superblock's feature bits that the snapshots need.</summary>
    internal uint Features { get; private set; }

    /// <summary>The name of a group that is not restored, or null.</summary>
    internal string? Omitted { get; init; }

    /// <summary>The first eight bytes of the backup's checksum.</summary>
    internal ulong Backup => backup;

    public void Dispose() => _file?.Dispose();

    internal bool Omits(ItemHeader item) => item.Name == Omitted;

    internal int ShardOf(ItemHeader item) =>
        RaisedShards is { } shards && !item.IsDocument ? ShardPlacement.Of(item.Id, shards) : item.Shard;

    internal void Begin(ItemHeader item)
    {
        Publish();
        if (item.Index == 0 || Omits(item))
        {
            return;
        }

        _home = ShardStorage.DirectoryOf(directory, ShardOf(item));
        _ = PrivateFiles.CreateDirectory(_home);
        _file = PrivateFiles.Create(Path.Combine(_home, SnapshotFormat.TemporaryOf(item.Id)));
        _file.Position = SnapshotFormat.FirstChunk;
        ulong contract = IsForTest && item.Kind == ItemKind.HotStuff ? Contract.Raft.Fingerprint() : item.Contract;
        var commit = new CommitCertificate(
            contract, item.Id, Configuration.FirstEpoch, item.Term, item.Index, Voters: 1, item.Stamp);
        _manifest = new SnapshotManifest(item.Index, item.Term, item.Stamp, commit, item.Digest, 0, 0, 0, 0, 0, 0);
        ReadOnlySpan<byte> point =
            new RestorePoint(backup, incarnation, item.RestoredName, item.IsDocument).ToSection();
        Add(SnapshotSection.Configuration, SnapshotCodec.None, point.Length, point);
        ReadOnlySpan<byte> ledger = CheckpointLedger.NewHistory;
        if (item.IsSigned)
        {
            Add(SnapshotSection.Checkpoints, SnapshotCodec.None, ledger.Length, ledger);
        }
    }

    internal void Add(SnapshotSection section, SnapshotCodec codec, int raw, ReadOnlySpan<byte> stored)
    {
        if (_file is null)
        {
            return;
        }

        stored.CopyTo(_chunk.AsSpan(SnapshotChunk.HeaderBytes));
        var chunk = SnapshotChunk.Seal(_chunk, section, codec, _manifest.Chunks, stored.Length, raw);
        _file.Write(_chunk, 0, chunk.Size);
        _manifest = _manifest with
        {
            Chunks = _manifest.Chunks + 1,
            Content = chunk.ChainTo(_manifest.Content),
            FileBytes = _file.Position,
            ConfigurationBytes = _manifest.ConfigurationBytes + (section == SnapshotSection.Configuration ? raw : 0),
            SessionsBytes = _manifest.SessionsBytes + (section == SnapshotSection.Sessions ? raw : 0),
            MachineBytes = _manifest.MachineBytes + (section == SnapshotSection.Machine ? raw : 0),
        };
        Features |= LogFormat.FeaturesOfSnapshot(section == SnapshotSection.Releases, _manifest.SessionsBytes);
    }

    /// <summary>Makes the current file, if there is one, durable under its final name.</summary>
    internal void Publish()
    {
        if (_file is null)
        {
            return;
        }

        _manifest.Write(_chunk);
        _file.Position = 0;
        _file.Write(_chunk, 0, SnapshotManifest.Bytes);
        _file.Dispose();
        _file = null;
        uint group = _manifest.Group;
        DurableFile.Publish(_home, SnapshotFormat.TemporaryOf(group), SnapshotFormat.NameOf(group, _manifest.Index));
    }
}
