using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Peers;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;
using CoreEngine.Storage;

namespace CoreEngine.Recovery;

/// <summary>Rebuilds every group from the log's records, in production and in the simulator alike.</summary>
/// <param name="chunkBytes">The chunk size of each group's <see cref="LogSuffix"/>.</param>
/// <param name="capacityBytes">The memory limit of each suffix.</param>
internal sealed class GroupRecovery(
    IReadOnlyList<IProtocolRecovery> protocols,
    int chunkBytes = LogSuffix.DefaultChunkBytes,
    int capacityBytes = LogSuffix.DefaultCapacityBytes) : ILogVisitor
{
    private readonly Dictionary<uint, RecoveredGroup> _groups = [];

    /// <summary>Some lost records are unidentified, so they may belong to any group.</summary>
    private bool _isUnknown;

    /// <summary>The group of the last record. Most records belong to the same group as the one before.</summary>
    private (uint Number, RecoveredGroup? Group) _recent;

    /// <summary>A group's recovered state; empty if the log has no record of it.</summary>
    /// <remarks>It stays here until <see cref="Release"/>: a refused opening must not make the next one see an empty
    /// group.</remarks>
    internal RecoveredGroup Find(uint group)
    {
        // An empty state in place of a closed or deleted group's would let it vote again.
        Invariant.Holds(!Closed.Names.ContainsKey(group));
        Invariant.Holds(!Deleted.Contains(group));
        if (!_groups.TryGetValue(group, out RecoveredGroup? found))
        {
            // All of the group's records may have been lost.
            found = Make(group);
            StateLosses.Add(group, found.PossibleLoss);
        }

        return found;
    }

    /// <summary>The recovered state of a group that is not open; null if there is none.</summary>
    internal RecoveredGroup? Peek(uint group) => _groups.GetValueOrDefault(group);

    /// <summary>The IDs of the unopened groups found in the log or in snapshots.</summary>
    internal IEnumerable<uint> Groups => _groups.Keys;

    internal bool HasGroups => _groups.Count > 0;

    /// <summary>The voters of the groups that are not open, with repeats.</summary>
    /// <param name="withLone">Whether to count those with one initial member, as each document has.</param>
    internal IEnumerable<uint> StoredVoters(bool withLone) => _groups.Values
        .Where(group => withLone || group.Descriptor is not { Members.Length: 1 })
        .Select(static group => group.Suffix.Configurations.Latest is { Epoch: not 0 } latest ? latest : group.First)
        .SelectMany(static members => members?.Members.ToArray() ?? [])
        .Where(static row => row.IsVoter).Select(static row => row.Replica);

    internal ClosedGroups Closed { get; } = new();

    /// <summary>The groups that have a tombstone.</summary>
    internal HashSet<uint> Deleted { get; } = [];

    /// <summary>The corrupt ranges whose records are unidentified.</summary>
    internal LostRanges UnknownRanges { get; } = new();

    /// <summary>Possible state loss that has yet to be recorded in the log.</summary>
    internal StateLossRecords StateLosses { get; } = new();

    /// <summary>All corrupt ranges of the log.</summary>
    internal List<LogCorruption> Corruptions { get; } = [];

    /// <summary>Matches each group's log with its newest snapshot, which decides where the log begins.</summary>
    /// <param name="index">The same log's index; null if no entries will be read back.</param>
    internal void Join(SnapshotStore snapshots, LogIndex? index = null)
    {
        foreach (uint id in (uint[])[.. snapshots.Groups])
        {
            RecoveredGroup group = Of(id);
            SnapshotFile newest = snapshots.Newest(id)!;
            if (newest.Manifest.Term <= group.VoidTerm)
            {
                snapshots.DeleteNewest(id);
            }
            else
            {
                group.Snapshot = newest;
            }
        }

        foreach (uint id in Deleted)
        {
            Release(id);
        }

        Join(_groups, snapshots, index);
        Peers.HasFormed = Corruptions.Count > 0 || StoredVoters(withLone: true).Distinct().Count() > 1;
    }

    /// <summary>An empty recovery with the same settings, for replaying closed groups.</summary>
    internal GroupRecovery CreateEmpty() => new(protocols, chunkBytes, capacityBytes);

    /// <summary>Takes over a closed group from a replay, so that it can be opened like one found at startup.</summary>
    internal void Adopt(uint id, RecoveredGroup group, SnapshotStore snapshots, LogIndex index)
    {
        Closed.Remove(id);
        _groups.Add(id, group);
        Join(new() { [id] = group }, snapshots, index);
    }

    /// <summary>The name of a group that a restore has written and the log has no record of; otherwise null.</summary>
    internal string? RestoredNameOf(uint id) =>
        Corruptions.Count == 0 && Peek(id) is { Descriptor: null, NeedsSnapshotMarker: true } group
        && RestorePoint.Of(group.Snapshot) is { IsDocument: false } point ? point.Name : null;

    /// <summary>Forgets such a group, and returns its snapshot.</summary>
    internal SnapshotFile TakeRestored(uint id, SnapshotStore snapshots)
    {
        SnapshotFile file = _groups[id].Snapshot!;
        snapshots.Disown(id);
        Release(id);
        return file;
    }

    /// <summary>Takes over such a group from another shard, once its file is in this one's directory.</summary>
    internal void AddRestored(SnapshotFile file, SnapshotStore snapshots)
    {
        uint id = file.Manifest.Group;
        snapshots.Publish(file);
        Of(id).Snapshot = file;
        Join(new() { [id] = Of(id) }, snapshots, null);
    }

    /// <summary>The group's tombstone is in the log.</summary>
    internal void Delete(uint group)
    {
        _ = Deleted.Add(group);
        Closed.Remove(group);
        Release(group);
    }

    private void Join(Dictionary<uint, RecoveredGroup> groups, SnapshotStore snapshots, LogIndex? index)
    {
        foreach ((uint id, RecoveredGroup group) in groups)
        {
            group.SalvagedConfiguration = snapshots.CorruptOf(id)?.Configuration ?? default;
            group.Copies?.Prepend();
            group.Copies = null;
            SnapshotJoin.Join(group);
            if (group.LostBase == 0 && group.Trimmed.Index > (group.Snapshot?.Manifest.Index ?? 0))
            {
                // The snapshot that allowed the trim is gone, so replay starts at an older one or at the beginning.
                index?.Untrim(id, group.Suffix.BaseIndex);
            }

            StateLosses.Add(id, group.PossibleLoss);
        }
    }

    /// <summary>Forgets a group's recovered state, which the open group now owns.</summary>
    internal void Release(uint group)
    {
        _ = _groups.Remove(group);
        _recent = default;
    }

    /// <summary>The peers' incarnations, as recorded in the log.</summary>
    internal PeerIncarnations Peers { get; } = new();

    public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record)
    {
        if (header.Type == RecordType.Peer)
        {
            _ = Peers.TryReplay(header, record);
            return;
        }

        RecoveredGroup group = Of(header.Group);
        switch (header.Type)
        {
            case RecordType.Entry when BlockReferences.IsReference(header):
                // The block that holds its command is corrupt.
                OnLost(new Run(header.Group, RecordType.Entry, 1, header.Index, header.Term));
                break;
            case RecordType.Entry when header.Flags == (ushort)EntryFlags.NoOp:
                PassToProtocols(group, header, record);
                AddEntry(group, header, record);
                break;
            case RecordType.Entry:
                AddEntry(group, header, record);
                break;
            case RecordType.Truncate:
                Truncate(group, header.Index);
                break;
            case RecordType.Repair when header.Flags == RepairFlags.Settled:
                LostRecords.OnRepairComplete(
                    group, UnknownRanges.AreAllIn(record.Slice(RecordHeader.Bytes, header.BodyLength)));
                break;
            case RecordType.Repair:
                LostRecords.OnRepair(group, header.Flags, header.Index, header.Term);
                break;
            case RecordType.Snapshot:
                group.Restart(header.Index, header.Term);
                break;
            case RecordType.Trim:
                group.RecordTrim(header.Index, header.Term);
                break;
            case RecordType.Tombstone:
                Delete(header.Group);
                break;
            case RecordType.Doubt:
                group.PossibleLoss |= (StateLoss)header.Index & StateLoss.All;
                break;
            case RecordType.Configuration:
                group.Describe(GroupDescriptor.Read(header, record));
                break;
            default:
                PassToProtocols(group, header, record);
                break;
        }
    }

    public void OnCorruption(LogCorruption corruption)
    {
        Corruptions.Add(corruption);
        if (corruption.Lost is null)
        {
            UnknownRanges.Add(corruption);
            _isUnknown = true;
            foreach (RecoveredGroup group in _groups.Values)
            {
                LostRecords.OnUnknown(group);
                foreach (IProtocolRecovery protocol in protocols)
                {
                    protocol.OnLost(group, default);
                }
            }

            return;
        }

        foreach (Run run in corruption.Lost)
        {
            if (run.Type == RecordType.Peer)
            {
                Peers.ReplayLost(run.First, run.Term);
            }
            else if (run.Type == RecordType.Tombstone)
            {
                Delete(run.Group);
            }
            else
            {
                OnLost(run);
            }
        }
    }

    private void OnLost(in Run run)
    {
        LostRecords.OnLost(Of(run.Group), run);
        foreach (IProtocolRecovery protocol in protocols)
        {
            protocol.OnLost(Of(run.Group), run);
        }
    }

    private void PassToProtocols(RecoveredGroup group, in RecordHeader header, ReadOnlySpan<byte> record)
    {
        for (int i = 0; i < protocols.Count; i++)
        {
            protocols[i].OnRecord(group, header, record);
        }
    }

    private static void AddEntry(RecoveredGroup group, in RecordHeader header, ReadOnlySpan<byte> record)
    {
        LogSuffix suffix = group.Suffix;
        if (group.CopiesLeft > 0)
        {
            group.CopiesLeft--;
            suffix.AdoptFromCopy(header, record);
            (group.Copies ??= new RecoveredCopies(group)).Add(header, record, endsChunk: group.CopiesLeft == 0);
            return;
        }

        if (!LostRecords.MayTake(group, header.Index, header.Term))
        {
            return;
        }

        group.BeginAt(header.Index);
        if (header.Index != suffix.LastIndex + 1 || header.Term < suffix.LastTerm)
        {
            group.Error ??= $"entry {header.Index} of term {header.Term} follows entry {suffix.LastIndex} "
                + $"of term {suffix.LastTerm}";
            return;
        }

        bool isOfMembers = (header.Flags & (ushort)EntryFlags.Configuration) != 0;
        if (header.Codec > PackedHead.Codec || (isOfMembers
            && (!EntryCodec.TryRead(header, record, out Entry entry)
                || !ConfigurationBody.TryRead(entry.Payload, header.Index, out _))))
        {
            group.Error ??= $"entry {header.Index} cannot be read by this build, which speaks feature levels up to "
                + $"{FeatureLevels.Highest}";
            return;
        }

        bool added = suffix.AppendRecord(header, record);
        Invariant.Holds(added);
        suffix.ReleaseThrough(header.Index);
    }

    /// <summary>An empty log may be one whose beginning was trimmed.</summary>
    private static bool MayBegin(RecoveredGroup group) => !group.IsRestarted && !group.IsGap;

    /// <summary>Discards the entries above an index.</summary>
    internal static void Truncate(RecoveredGroup group, ulong index)
    {
        if (group.IsDisconnected || TryTruncate(group, index))
        {
            return;
        }

        if (group.IsGap)
        {
            group.IsDisconnected = true;
            return;
        }

        group.Error ??= $"a truncation to {index} is past the last entry, {group.Suffix.LastIndex}";
    }

    /// <returns>False if the group's log ends before the index.</returns>
    internal static bool TryTruncate(RecoveredGroup group, ulong index)
    {
        LogSuffix suffix = group.Suffix;
        bool isEmpty = suffix.LastIndex == suffix.BaseIndex;
        if (index < suffix.BaseIndex || (isEmpty && index > suffix.LastIndex && MayBegin(group)))
        {
            // The truncated entries began before the oldest segment, so the log continues after this index.
            suffix.Reset(index, 0);
            group.Copies?.TruncateTo(index);
            return true;
        }

        if (index > suffix.LastIndex)
        {
            return false;
        }

        suffix.TruncateTo(index);
        group.Copies?.TruncateTo(index);
        return true;
    }

    private RecoveredGroup Of(uint id)
    {
        if (_recent.Number == id && _recent.Group is { } same)
        {
            return same;
        }

        if (!_groups.TryGetValue(id, out RecoveredGroup? group))
        {
            group = Make(id);
            _groups.Add(id, group);
        }

        _recent = (id, group);
        return group;
    }

    private RecoveredGroup Make(uint id)
    {
        var group = new RecoveredGroup(id, chunkBytes, capacityBytes);
        if (_isUnknown)
        {
            LostRecords.OnUnknown(group);
        }

        return group;
    }
}
