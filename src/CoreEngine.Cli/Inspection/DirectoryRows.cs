using System;
using System.Collections.Generic;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Administration;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Raft;
using CoreEngine.Recovery;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.Cli.Inspection;

/// <summary>Reads a group's rows from the directory of a stopped replica, and writes nothing.</summary>
/// <remarks>The first scan of the log is a replica's recovery, which finds the group's snapshot and the terms of its
/// entries. The second one applies the entries that have these terms, and so skips those that were truncated.</remarks>
internal sealed class DirectoryRows(string directory, RowRequest request, bool onlyCommitted)
{
    private readonly List<string> _names = [];
    private readonly RowReplay _replay = new();
    private uint _replica;
    private uint _shards = 1;
    private bool _isDamaged;

    /// <exception cref="IOException">The directory is in use or corrupt.</exception>
    /// <exception cref="FormatException">It has no such group.</exception>
    internal async Task<(RowReplay Replay, string Source)> ReadAsync()
    {
        Syntax.Check(
            File.Exists(Path.Combine(directory, LogFormat.SuperblockFile)),
            $"{directory} is neither a backup nor a replica's data directory");
        using DirectoryLock? held = DirectoryLock.AcquireToRead(
            directory, "Use 'coreengine admin rows' for a running replica, or stop it first.");
        Require(!File.Exists(Path.Combine(directory, ShardStorage.RestoringFile)), "its restore was interrupted");
        for (int shard = 0; shard < _shards; shard++)
        {
            if (await TryReadAsync(ShardStorage.DirectoryOf(directory, shard)))
            {
                return (_replay, $"the directory of replica {_replica}");
            }
        }

        Require(!_isDamaged, "it is corrupt, and no intact part has such a group");
        throw request.UnknownGroup(_names);
    }

    private static string? NameOf(RecoveredGroup group) =>
        (group.Descriptor ?? group.Restored)?.Name ?? RestorePoint.Of(group.Snapshot)?.Name;

    private static Configuration? MembersOf(RecoveredGroup group) =>
        group.Suffix.Configurations.Latest is { Epoch: not 0 } latest ? latest : group.First;

    /// <summary>Its own disk is the quorum, so it records no commit index when it stops.</summary>
    private bool IsSoleVoter(RecoveredGroup group) => MembersOf(group) is { IsJoint: false } members
        && Array.FindAll(members.Members.ToArray(), static it => it.IsVoter) is [var only] && only.Replica == _replica;

    private async Task<bool> TryReadAsync(string home)
    {
        using PortableIoRing ring = PortableIoRing.OpenReadOnly(home);
        var recovery = new GroupRecovery([new RaftRecords()]);
        LogVerdict verdict = LogWalk.Run(ring, new Recovering(recovery), read => (_replica, _shards) =
            read.Refusal is null ? (read.Chosen.Identity.Replica, read.Chosen.Shards) : default);
        Require(verdict.Status is LogOpenStatus.Opened or LogOpenStatus.Damaged && _replica != 0, verdict.Message);
        using SnapshotStore snapshots = SnapshotStore.Open(ring, isReadOnly: true);
        recovery.Join(snapshots);
        _isDamaged |= !verdict.IsIntact || snapshots.Notes.Count > 0;
        foreach (uint id in recovery.Groups)
        {
            RecoveredGroup group = recovery.Peek(id)!;
            if (NameOf(group) == request.Group)
            {
                await ReplayAsync(ring, home, id, group);
                return true;
            }

            _names.AddRange(NameOf(group) is { } name && id != 0 ? [name] : []);
        }

        return false;
    }

    private async Task ReplayAsync(PortableIoRing ring, string home, uint id, RecoveredGroup group)
    {
        RequireWhole(group);
        if (group.Snapshot is { } snapshot)
        {
            ReadSnapshot(Path.Combine(home, snapshot.Name), snapshot.Manifest);
        }

        await _replay.EndSnapshotAsync(group.Snapshot?.Manifest.Index ?? 0);
        _replay.Committed = ulong.Max(_replay.Index, IsSoleVoter(group) ? group.Suffix.LastIndex : group.Commit);
        ulong last = ulong.Min(group.Suffix.LastIndex, onlyCommitted ? _replay.Committed : ulong.MaxValue);
        if (_replay.Index < last)
        {
            _ = LogWalk.Run(ring, new Applying(id, group.Suffix, last, _replay), static _ => { });
        }

        Require(_replay.Index >= last, $"entry {_replay.Index + 1} is corrupt");
    }

    private void RequireWhole(RecoveredGroup group)
    {
        if (group.Descriptor is { Protocol: not ProtocolKind.Raft })
        {
            throw request.NoRows(isKnown: true);
        }

        Require(group.Error is null, group.Error!);
        Require(group.LostBase == 0, "its snapshot is corrupt or missing");
        Require((group.PossibleLoss & StateLoss.Log) == 0, "its log is corrupt, or has not been repaired yet");
        Syntax.Check(
            MembersOf(group)?.Find(_replica) is not { Kind: MemberKind.Witness },
            $"replica {_replica} is a witness, which stores no rows; read another replica's directory");
    }

    private void ReadSnapshot(string path, SnapshotManifest manifest)
    {
        using SafeFileHandle file = File.OpenHandle(path);
        (byte[] slab, byte[] buffer) = (new byte[SnapshotFormat.SlabBytes], new byte[SnapshotFormat.ChunkBytesMax]);
        for (long offset = SnapshotFormat.FirstChunk; offset < manifest.FileBytes;)
        {
            ReadOnlySpan<byte> bytes = slab.AsSpan(0, RandomAccess.Read(file, slab, offset));
            Require(
                SnapshotChunk.TryRead(bytes, out SnapshotChunk chunk, out ReadOnlySpan<byte> stored)
                    && SnapshotCodecs.TryRestore(chunk.Codec, stored, buffer.AsSpan(0, chunk.Raw)),
                "its snapshot is corrupt");
            _replay.AddChunk(chunk.Section, buffer.AsSpan(0, chunk.Raw));
            offset += chunk.Size;
        }
    }

    private void Require(bool holds, string cause)
    {
        if (!holds)
        {
            throw new IOException(
                $"cannot read group '{request.Group}' in {directory}: {cause.TrimEnd('.')}. See 'coreengine verify', "
                + "and read a backup or another replica's directory");
        }
    }

    private sealed class Recovering(GroupRecovery recovery) : ILogScanObserver
    {
        public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record, ulong batchLsn, ulong lsn) =>
            recovery.OnRecord(header, record);

        public void OnCorruption(LogCorruption corruption) => recovery.OnCorruption(corruption);
    }

    /// <summary>An index and a term identify an entry (Raft paper, 5.3), wherever it has been copied to.</summary>
    private sealed class Applying(uint group, LogSuffix log, ulong last, RowReplay replay) : ILogScanObserver
    {
        /// <summary>Entries that precede an earlier one on disk, because that one was moved or repaired.</summary>
        private readonly Dictionary<ulong, byte[]> _early = [];

        public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record, ulong batchLsn, ulong lsn)
        {
            if (header.Type != RecordType.Entry || header.Group != group || header.Index <= replay.Index
                || header.Index > last || header.Term != log.TermAt(header.Index))
            {
                return;
            }

            _early[header.Index] = record.ToArray();
            while (_early.Remove(replay.Index + 1, out byte[]? next))
            {
                replay.Apply(next);
            }
        }
    }
}
