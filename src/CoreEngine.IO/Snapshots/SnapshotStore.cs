using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.IO.Pools;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Snapshots;

/// <summary>A reader or writer that issues file operations through the snapshot store.</summary>
internal interface ISnapshotIo
{
    /// <summary>Handles a completion.</summary>
    void OnEvent(int code, int result);

    /// <summary>Frees the buffers; nothing may be in flight.</summary>
    void Free();

    /// <summary>A file name that was busy may now be free; see <see cref="SnapshotStore.TryClaim"/>.</summary>
    void NameFreed()
    {
        // Readers claim no names.
    }
}

/// <summary>A complete snapshot in the data directory.</summary>
internal sealed record SnapshotFile(SnapshotManifest Manifest, string Name)
{
    /// <summary>The configuration section, read at opening because a replica needs it before it may vote.</summary>
    internal ReadOnlyMemory<byte> Configuration { get; init; }

    /// <summary>The certificate section, if any. Set once the file has been written or restored.</summary>
    internal ReadOnlyMemory<byte> Certificate { get; set; }

    /// <summary>The bytes that <see cref="SnapshotTrailer"/> describes; empty if there are none or they are corrupt.
    /// </summary>
    internal ReadOnlyMemory<byte> Trailer { get; init; }
}

/// <summary>Manages the snapshot files of a shard's groups.</summary>
/// <remarks>
/// Shard's thread only. A group's snapshot is deleted once a newer one is durable. Its readers keep their open file.
/// </remarks>
internal sealed class SnapshotStore : IDisposable
{
    /// <summary>The top byte of the store's tokens; no other user of the ring may use it.</summary>
    private const byte Owner = 0x53;

    private const int DeleteCode = 1;

    /// <summary>Enough pooled buffers for one snapshot being written and one being read.</summary>
    private const int SlabsKeptMax = 4;

    private readonly IIoRing _ring;
    private readonly ColdPool<AlignedSlab> _slabs;
    private readonly Dictionary<uint, SnapshotFile> _newest = [];
    private readonly List<ISnapshotIo?> _users = [null];
    private readonly Queue<string> _toDelete = new();

    /// <summary>Names that new files are about to take. Deletions of these names are held back.</summary>
    private readonly HashSet<string> _claimed = [];

    /// <summary>The temporary files that sinks are writing or deleting.</summary>
    private readonly HashSet<string> _temporaries = [];

    /// <summary>The file whose deletion is in flight, if any.</summary>
    private string? _deleting;

    internal SnapshotStore(IIoRing ring, SlabPool? slabs = null)
    {
        _ring = ring;
        Slabs = slabs;

        // Buffers are not cleared: every user writes before it reads.
        _slabs = new ColdPool<AlignedSlab>(
            () => new AlignedSlab(SnapshotFormat.SlabBytes, slabs), static _ => true, SlabsKeptMax);
    }

    /// <summary>The memory pool for buffers; null allocates from the system.</summary>
    internal SlabPool? Slabs { get; }

    /// <summary>The readable parts of corrupt snapshots, by group. The files stay until replaced.</summary>
    private readonly Dictionary<uint, SnapshotFile> _corrupt = [];

    /// <summary>Describes the problems found at opening.</summary>
    internal List<string> Notes { get; } = [];

    /// <summary>Bytes that sinks have started to write since the store was opened.</summary>
    internal long BytesWritten { get; set; }

    /// <summary>Snapshots that were aborted because the disk was full.</summary>
    internal long OutOfSpaceFailures { get; set; }

    /// <summary>The first failure to write a snapshot, other than a full disk. The shard must stop: a disk that fails
    /// a write or sync of one file is not trusted with another.</summary>
    internal string? Fault { get; set; }

    /// <summary>The groups that have a snapshot.</summary>
    internal IReadOnlyCollection<uint> Groups => _newest.Keys;

    /// <summary>
    /// Verifies all snapshots, keeps each group's newest intact one, and deletes unfinished and outdated files. Blocks,
    /// and needs exclusive use of the ring.
    /// </summary>
    internal static SnapshotStore Open(IIoRing ring, SlabPool? slabs = null, bool isReadOnly = false)
    {
        var store = new SnapshotStore(ring, slabs);
        var io = new BlockingIo(ring);
        using var window = new AlignedSlab(SnapshotVerifier.WindowBytes, slabs);
        var verifier = new SnapshotVerifier(io, window);
        bool isChanged = false;
        string[] names = [.. ring.ListFiles()];
        HashSet<string> marks = isReadOnly ? [] : [.. names];
        foreach (string name in names)
        {
            bool isWhole = SnapshotFormat.TryParse(name, out uint group, out _);
            string? old = SnapshotFormat.IsUnfinished(name) ? name : null;
            bool skipsState = marks.Contains(SnapshotFormat.IncludedMarkOf(name));
            SnapshotVerdict? verdict = isWhole ? verifier.Verify(name, skipsState) : null;
            if (verdict is { IsIntact: true, File: { } found })
            {
                // Names sort by index, so a later one is newer unless the group was reset in between.
                SnapshotFile? before = store._newest.GetValueOrDefault(group);
                bool isNewer = before is null || found.Manifest.Term >= before.Manifest.Term;
                old = isNewer ? before?.Name : name;
                store._newest[group] = isNewer ? found : before!;
            }
            else if (verdict is not null)
            {
                store.Notes.Add($"{name}: {verdict.Error}; it is kept until a new snapshot replaces it");
                store._corrupt[group] = verdict.File ?? new SnapshotFile(default, name);
            }

            if (old is not null && !isReadOnly)
            {
                _ = io.Run(new IoOp(IoKind.Delete, IoFlags.None, 0, 0, 0, 0, old));
                isChanged = true;
            }
        }

        if (isChanged)
        {
            _ = io.Run(new IoOp(IoKind.SyncDirectory, IoFlags.None, 0, 0, 0, 0));
        }

        return store;
    }

    /// <summary>Lets the next opening leave the state in a snapshot unread.</summary>
    internal static void MarkIncluded(string directory, SnapshotFile snapshot) =>
        PrivateFiles.CreateIfMissing(Path.Combine(directory, SnapshotFormat.IncludedMarkOf(snapshot.Name)));

    internal SnapshotFile? Newest(uint group) => _newest.GetValueOrDefault(group);

    /// <summary>The size of the largest file, finished or not, and the total of those being written.</summary>
    internal (long Largest, long Unfinished) MeasureFiles()
    {
        (long largest, long unfinished) = (0, 0);
        foreach ((_, SnapshotFile file) in _newest)
        {
            largest = long.Max(largest, file.Manifest.FileBytes);
        }

        foreach (ISnapshotIo? user in _users)
        {
            long bytes = (user as SnapshotSink)?.Offset ?? 0;
            (largest, unfinished) = (long.Max(largest, bytes), unfinished + bytes);
        }

        return (largest, unfinished);
    }

    /// <summary>The readable parts of a group's corrupt snapshot, if any. Even its manifest may be default.</summary>
    internal SnapshotFile? CorruptOf(uint group) => _corrupt.GetValueOrDefault(group);

    /// <summary>Stops using a corrupt snapshot. Its file stays until a new one is durable, because it may be readable
    /// again after a restart, or still supply the group's members.</summary>
    internal void Discard(SnapshotFile file)
    {
        uint group = file.Manifest.Group;
        if (Newest(group) == file && _newest.Remove(group))
        {
            // The next opening finds a corrupt file that this one displaces.
            _corrupt[group] = file;
        }
    }

    /// <summary>Forgets the snapshot of a group that was reset. Queues its deletion, but does not start it.</summary>
    internal void DeleteNewest(uint group)
    {
        if (_newest.Remove(group, out SnapshotFile? file))
        {
            _toDelete.Enqueue(file.Name);
        }
    }

    /// <summary>Forgets a group's snapshot, whose file the caller takes over.</summary>
    internal void Disown(uint group) => _newest.Remove(group);

    /// <summary>Whether a snapshot of the group is being written, published or aborted.</summary>
    internal bool IsWriting(uint group) =>
        _temporaries.Contains(SnapshotFormat.TemporaryOf(group))
        || _temporaries.Contains(SnapshotFormat.IncomingOf(group));

    /// <summary>Deletes all snapshots of a group. Returns true once the files are gone.</summary>
    internal bool TryDeleteAll(uint group)
    {
        while (_newest.Remove(group, out SnapshotFile? file) || _corrupt.Remove(group, out file))
        {
            _toDelete.Enqueue(file.Name);
        }

        PumpDeletions();
        return !_toDelete.Append(_deleting ?? "")
            .Any(name => SnapshotFormat.TryParse(name, out uint owner, out _) && owner == group);
    }

    /// <summary>Deletes a group's snapshots before an index, including those that an earlier attempt left.</summary>
    /// <returns>True once the directory has none, and no unfinished snapshot of the group.</returns>
    internal bool TryDeleteBefore(uint group, ulong index)
    {
        if (Newest(group) is not { } newest || newest.Manifest.Index < index || IsWriting(group))
        {
            return false;
        }

        bool isClean = true;
        foreach (string name in _ring.ListFiles())
        {
            if (SnapshotFormat.TryParse(name, out uint owner, out ulong at) && owner == group && at < index)
            {
                isClean = false;
                _ = CorruptOf(group)?.Name == name && _corrupt.Remove(group);
                if (name != _deleting && !_toDelete.Contains(name))
                {
                    _toDelete.Enqueue(name);
                }
            }
        }

        PumpDeletions();
        return isClean;
    }

    /// <summary>
    /// Protects a name from deletion until a new file is published under it or the claim is released.
    /// </summary>
    /// <returns>False while a deletion of that name is in flight, since it could hit the new file.</returns>
    internal bool TryClaim(string name)
    {
        if (name == _deleting)
        {
            return false;
        }

        _ = _claimed.Add(name);
        return true;
    }

    /// <summary>Reserves a temporary file name; false while another sink uses it.</summary>
    internal bool TryOwnTemporary(string name) => _temporaries.Add(name);

    internal void ReleaseTemporary(string name)
    {
        _ = _temporaries.Remove(name);
        AnnounceFreeName();
    }

    /// <summary>Withdraws a claim.</summary>
    internal void Release(string name)
    {
        if (_claimed.Remove(name))
        {
            PumpDeletions();
        }
    }

    /// <summary>Registers a durable snapshot, and deletes the older of it and the group's previous one.</summary>
    internal void Publish(SnapshotFile file)
    {
        _ = _claimed.Remove(file.Name);
        uint group = file.Manifest.Group;
        SnapshotFile? old = _newest.GetValueOrDefault(group);
        if (old is not null && old.Manifest.Index > file.Manifest.Index)
        {
            // A newer snapshot was published while this one was being received.
            _toDelete.Enqueue(file.Name);
        }
        else
        {
            Keep(file, old);
        }

        PumpDeletions();
    }

    private void Keep(SnapshotFile file, SnapshotFile? old)
    {
        _newest[file.Manifest.Group] = file;
        if (_corrupt.Remove(file.Manifest.Group, out SnapshotFile? corrupt) && corrupt.Name != file.Name)
        {
            _toDelete.Enqueue(corrupt.Name);
        }

        for (int i = _toDelete.Count; i > 0; i--)
        {
            // The new file may reuse a name that is queued for deletion.
            string name = _toDelete.Dequeue();
            if (name != file.Name)
            {
                _toDelete.Enqueue(name);
            }
        }

        if (old is not null && old.Name != file.Name)
        {
            _toDelete.Enqueue(old.Name);
        }
    }

    /// <summary>Allocates a buffer, which the caller frees once no I/O uses it.</summary>
    internal AlignedSlab NewSlab(int bytes) => new(bytes, Slabs);

    /// <summary>The pooled chunk buffers; all must be returned before the store is disposed.</summary>
    internal ColdPool<AlignedSlab> StreamSlabs => _slabs;

    /// <summary>Rents an uncleared chunk buffer, which the caller returns once no I/O uses it.</summary>
    internal AlignedSlab RentSlab() => _slabs.Rent();

    internal void Return(AlignedSlab slab) => _slabs.Return(slab);

    /// <summary>Assigns a slot, which routes completions to the user.</summary>
    internal int Register(ISnapshotIo user)
    {
        int slot = _users.IndexOf(null, 1);
        if (slot < 0)
        {
            slot = _users.Count;
            _users.Add(null);
        }

        _users[slot] = user;
        return slot;
    }

    /// <summary>Frees the slot of a user that has nothing in flight.</summary>
    internal void Forget(int slot) => _users[slot] = null;

    internal bool TryEnqueue(int slot, in IoOp op, int code) =>
        _ring.TryEnqueue(in op, ((ulong)Owner << 56) | ((ulong)slot << 8) | (uint)code);

    /// <summary>Handles a completion; returns false if its token is not the store's.</summary>
    internal bool OnEvent(in IoEvent ended)
    {
        if ((byte)(ended.Token >> 56) != Owner)
        {
            return false;
        }

        int slot = (int)((ended.Token >> 8) & 0xFFFF_FFFF);
        if (slot == 0)
        {
            _deleting = null;
            PumpDeletions();
            AnnounceFreeName();
            return true;
        }

        ISnapshotIo? user = _users[slot];
        Invariant.Holds(user is not null);
        user.OnEvent((int)(ended.Token & 0xFF), ended.Result);
        return true;
    }

    /// <summary>Frees the buffers. Dispose the ring first.</summary>
    public void Dispose()
    {
        foreach (ISnapshotIo? user in _users)
        {
            user?.Free();
        }

        _users.Clear();
        _slabs.Dispose();
    }

    private void AnnounceFreeName()
    {
        for (int i = 1; i < _users.Count; i++)
        {
            _users[i]?.NameFreed();
        }
    }

    /// <summary>Deletes queued files one at a time. A failed deletion is left to the next opening.</summary>
    private void PumpDeletions()
    {
        for (int left = _toDelete.Count; left > 0 && _deleting is null; left--)
        {
            string name = _toDelete.Dequeue();
            var delete = new IoOp(IoKind.Delete, IoFlags.Background, 0, 0, 0, 0, name);
            if (!_claimed.Contains(name) && TryEnqueue(0, in delete, DeleteCode))
            {
                _deleting = name;
            }
            else
            {
                _toDelete.Enqueue(name);
            }
        }
    }
}
