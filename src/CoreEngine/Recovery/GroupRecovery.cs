using System;
using System.Collections.Generic;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Recovery;

/// <summary>What the log holds of one group.</summary>
internal sealed class RecoveredGroup(uint number, int chunkBytes, int capacityBytes)
{
    /// <summary>The end of the group's log, as found.</summary>
    internal LogSuffix Suffix { get; } = new(number, capacityBytes, chunkBytes);

    internal ulong Term { get; set; }

    internal uint Vote { get; set; }

    /// <summary>Term and vote with which the group goes on. Where damage has hidden the last of them the log may hold
    /// entries of a newer term: it was reached, and who got the vote is not known.</summary>
    internal (ulong Term, uint Vote) Promise => (Doubt & Doubt.Vote) != 0 && Suffix.LastTerm > Term
        ? (Suffix.LastTerm, 0)
        : (Term, Vote);

    /// <summary>A commit index that was true when it was written; the truth may be further.</summary>
    internal ulong Commit { get; set; }

    internal GroupDescriptor? Descriptor { get; set; }

    /// <summary>The first configuration; null while nobody has founded the group here.</summary>
    internal Configuration? First { get; set; }
    /// <summary>The newest snapshot; null when there is none.</summary>
    internal SnapshotFile? Snapshot { get; set; }

    /// <summary>Proves the snapshot and names the log's base; default when there is none.</summary>
    internal TrimCertificate Base { get; set; }

    /// <summary>What could still be read of the configuration in a snapshot that is damaged; empty for
    /// nothing.</summary>
    internal ReadOnlyMemory<byte> Remains { get; set; }

    /// <summary>Where the log began whose snapshot cannot be read; 0 when none is missing.</summary>
    internal ulong LostBase { get; set; }

    /// <summary>T as the log has it, and the term of the entry there.</summary>
    internal (ulong Index, ulong Term) Trimmed { get; private set; }

    /// <summary>What the log contradicts itself in; null when sound.</summary>
    internal string? Complaint { get; set; }

    /// <summary>What damage has hidden.</summary>
    internal Doubt Doubt { get; set; }

    /// <summary>Records may be missing here: the next one tells, or does not.</summary>
    internal bool IsGap { get; set; }

    /// <summary>What follows cannot be joined to what came before: it is passed over, until the log says where it
    /// went on.</summary>
    internal bool IsCut { get; set; }

    /// <summary>Copies of lost entries that follow their marker.</summary>
    internal ulong CopiesLeft { get; set; }

    /// <summary>The copies of entries that the scan has found; null if there are none.</summary>
    internal RecoveredCopies? Copies { get; set; }

    /// <summary>Something of it was promised and cannot be read.</summary>
    internal bool IsDamaged => Doubt != Doubt.None || Suffix.Holes.Count > 0;

    /// <summary>Nothing of it stands in the log, nor in a snapshot.</summary>
    internal bool IsUntouched => Descriptor is null && First is null && Snapshot is null && Term == 0
        && Suffix.LastIndex == 0 && Trimmed.Index == 0 && LostBase == 0 && !IsRestarted;

    /// <summary>The log was replaced by a snapshot at this place; at 0 by nothing.</summary>
    internal void Restart(ulong index, ulong term)
    {
        Copies = null;
        if (index == 0)
        {
            BeginAnew(term);
            return;
        }

        IsRestarted = true;
        IsGap = false;
        IsCut = false;
        Suffix.Reset(index, term);
    }

    /// <summary>What came before is given up (<see cref="FreshStart"/>): the group's name, founders, term and vote
    /// stay.</summary>
    /// <param name="term">No entry or snapshot of the time before is of a newer one.</param>
    internal void BeginAnew(ulong term)
    {
        IsRestarted = true;
        IsGap = false;
        IsCut = false;
        IsBehindSnapshot = false;
        CopiesLeft = 0;
        Suffix.Reset(0, 0);
        Suffix.Configurations.Forget();
        (Term, Vote) = term > Term ? (term, 0) : (Term, Vote);
        Commit = 0;
        Doubt = Doubt.None;
        Complaint = null;
        Trimmed = default;
        LostBase = 0;
        Snapshot = null;
        Base = default;
        VoidTerm = term;
    }

    /// <summary>Snapshots up to this term are of the time before the group began anew; 0: it never did.</summary>
    internal ulong VoidTerm { get; private set; }

    /// <summary>Entries up to an index may be gone.</summary>
    internal void NoteTrim(ulong index, ulong term)
    {
        Trimmed = index >= Trimmed.Index ? (index, term) : Trimmed;
        if (Suffix.LastIndex < index)
        {
            Suffix.Reset(index, term);
        }
    }

    /// <summary>A line that is empty so far goes on at an index. What came before was trimmed; a mark further on, or
    /// the snapshot, tells where the log begins; an older mark may have been carried forward before that.</summary>
    internal void BeginAt(ulong index)
    {
        if (Suffix.LastIndex == Suffix.BaseIndex && index > Suffix.LastIndex + 1 && !IsRestarted)
        {
            Suffix.Reset(index - 1, 0);
        }
    }

    /// <summary>The log does not say yet that it goes on behind the snapshot: the group's opening writes it.</summary>
    internal bool IsBehindSnapshot { get; set; }

    /// <summary>The log holds the place where a snapshot replaced it: what follows must follow without a gap.</summary>
    internal bool IsRestarted { get; private set; }
}

/// <summary>
/// Rebuilds every group from the records of the log, the same code in production and in the simulator.
/// </summary>
/// <param name="chunkBytes">Size of a full chunk of each group's <see cref="LogSuffix"/>.</param>
/// <param name="capacityBytes">Bound of its memory.</param>
internal sealed class GroupRecovery(
    int chunkBytes = LogSuffix.DefaultChunkBytes, int capacityBytes = LogSuffix.DefaultCapacityBytes) : ILogVisitor
{
    private readonly Dictionary<uint, RecoveredGroup> _groups = [];

    /// <summary>Records are lost of which not even the groups are known.</summary>
    private bool _isUnknown;

    /// <summary>What the log holds of a group; nothing when the log does not know it.</summary>
    /// <remarks>It stays here until <see cref="Release"/>: a refused opening must not make the next one see an empty
    /// group.</remarks>
    internal RecoveredGroup Find(uint group)
    {
        if (!_groups.TryGetValue(group, out RecoveredGroup? found))
        {
            // All that the log held of it may be lost.
            found = Make(group);
            Doubts.Add(group, found.Doubt);
        }

        return found;
    }

    /// <summary>What the log holds of a group that is not open; null if it holds nothing.</summary>
    internal RecoveredGroup? Peek(uint group) => _groups.GetValueOrDefault(group);

    /// <summary>The groups of which the log, or a snapshot, holds anything.</summary>
    internal IEnumerable<uint> Groups => _groups.Keys;

    /// <summary>The places of which nothing tells what stood there.</summary>
    internal LostPlaces Unknown { get; } = new();

    /// <summary>What is doubted of any group, for the log to say.</summary>
    internal DoubtNotes Doubts { get; } = new();

    /// <summary>The places that cannot be read.</summary>
    internal List<LogDamage> Damages { get; } = [];

    /// <summary>
    /// Joins the log with the snapshots beside it: each group's log then begins where its snapshot lets it.
    /// </summary>
    /// <param name="index">Of the same log; null when nobody will read entries back.</param>
    internal void Join(SnapshotStore snapshots, LogIndex? index = null)
    {
        foreach (uint number in (uint[])[.. snapshots.Groups])
        {
            RecoveredGroup group = Of(number);
            SnapshotFile newest = snapshots.Newest(number)!;
            if (newest.Manifest.Term <= group.VoidTerm)
            {
                snapshots.Discard(newest);
            }
            else
            {
                group.Snapshot = newest;
            }
        }

        foreach ((uint number, RecoveredGroup group) in _groups)
        {
            group.Remains = snapshots.Remains(number)?.Configuration ?? default;
            group.Copies?.Prepend();
            group.Copies = null;
            SnapshotJoin.Join(group);
            if (group.LostBase == 0 && group.Trimmed.Index > (group.Snapshot?.Manifest.Index ?? 0))
            {
                // The snapshot that allowed it is gone: the log goes on from an older one, or from its beginning.
                index?.Untrim(number, group.Suffix.BaseIndex);
            }

            Doubts.Add(number, group.Doubt);
        }
    }

    /// <summary>The group has opened and owns what was found.</summary>
    internal void Release(uint group) => _groups.Remove(group);

    /// <summary>The other replicas' incarnations, as noted when they were met.</summary>
    internal PeerMemory Peers { get; } = new();

    public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record)
    {
        if (header.Type == RecordType.Peer)
        {
            _ = Peers.TryRecall(header, record);
            return;
        }

        RecoveredGroup group = Of(header.Group);
        switch (header.Type)
        {
            case RecordType.Entry:
                AddEntry(group, header, record);
                break;
            case RecordType.HardState:
                SetHardState(group, header, record);
                break;
            case RecordType.Founding:
                Found(group, header, record);
                break;
            case RecordType.Truncate:
                Truncate(group, header.Index);
                break;
            case RecordType.Repair when header.Flags == RepairFlags.Settled:
                LostRecords.OnSettled(group, Unknown.AreAllIn(record.Slice(RecordHeader.Bytes, header.BodyLength)));
                break;
            case RecordType.Repair:
                LostRecords.OnRepair(group, header.Flags, header.Index, header.Term);
                break;
            case RecordType.Snapshot:
                group.Restart(header.Index, header.Term);
                break;
            case RecordType.Trim:
                group.NoteTrim(header.Index, header.Term);
                break;
            case RecordType.Doubt:
                group.Doubt |= (Doubt)header.Index & Doubt.All;
                break;
            case RecordType.Configuration:
                group.Descriptor = GroupDescriptor.Read(header, record);
                group.Complaint ??= group.Descriptor is null ? "its descriptor is malformed" : null;
                break;
            default:
                break;
        }
    }

    public void OnDamage(LogDamage damage)
    {
        Damages.Add(damage);
        if (damage.Lost is null)
        {
            Unknown.Add(damage);
            _isUnknown = true;
            foreach (RecoveredGroup group in _groups.Values)
            {
                LostRecords.OnUnknown(group);
            }

            return;
        }

        foreach (Run run in damage.Lost)
        {
            if (run.Type == RecordType.Peer)
            {
                Peers.Recall(run.First, run.Term);
            }
            else
            {
                LostRecords.OnLost(Of(run.Group), run);
            }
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
            group.Complaint ??= $"entry {header.Index} of term {header.Term} follows entry {suffix.LastIndex} "
                + $"of term {suffix.LastTerm}";
            return;
        }

        bool isOfMembers = (header.Flags & (ushort)EntryFlags.Configuration) != 0;
        if (header.Codec > PackedHead.Codec || (isOfMembers
            && (!EntryCodec.TryRead(header, record, out Entry entry) || !ConfigurationRule.IsSound(header, entry))))
        {
            group.Complaint ??= $"entry {header.Index} cannot be read by this build, which speaks feature levels up to "
                + $"{FeatureLevels.Highest}";
            return;
        }

        bool added = suffix.AppendRecord(header, record);
        Invariant.Holds(added);
        suffix.ReleaseThrough(header.Index);
    }

    private static void SetHardState(RecoveredGroup group, in RecordHeader header, ReadOnlySpan<byte> record)
    {
        if (header.Term < group.Term || !Persister.TryReadHardState(record, out uint vote, out ulong commit))
        {
            group.Complaint ??= $"a hard state of term {header.Term} follows one of term {group.Term}";
            return;
        }

        SetHardState(group, header.Term, vote, commit);
    }

    /// <summary>The last promise counts, whatever came before it.</summary>
    internal static void SetHardState(RecoveredGroup group, ulong term, uint vote, ulong commit)
    {
        group.Term = term;
        group.Vote = vote;
        group.Commit = commit;
        group.Doubt &= ~Doubt.Vote;
    }

    private static void Found(RecoveredGroup group, in RecordHeader header, ReadOnlySpan<byte> record)
    {
        ReadOnlySpan<byte> body = record.Slice(RecordHeader.Bytes, header.BodyLength);
        if (!ConfigurationBody.TryRead(body, Configuration.FirstEpoch, out Configuration first))
        {
            group.Complaint ??= "its first configuration is malformed";
            return;
        }

        group.First = first;
    }

    /// <summary>An empty line may be one whose beginning was trimmed.</summary>
    private static bool MayBegin(RecoveredGroup group) => !group.IsRestarted && !group.IsGap;

    /// <summary>Entries above an index are void from here on.</summary>
    internal static void Truncate(RecoveredGroup group, ulong index)
    {
        if (group.IsCut || TryTruncate(group, index))
        {
            return;
        }

        if (group.IsGap)
        {
            group.IsCut = true;
            return;
        }

        group.Complaint ??= $"a truncation to {index} stands behind entry {group.Suffix.LastIndex}";
    }

    /// <returns>False when the line ends before the index.</returns>
    internal static bool TryTruncate(RecoveredGroup group, ulong index)
    {
        LogSuffix suffix = group.Suffix;
        bool isEmpty = suffix.LastIndex == suffix.BaseIndex;
        if (index < suffix.BaseIndex || (isEmpty && index > suffix.LastIndex && MayBegin(group)))
        {
            // What it cut off began before the oldest segment: the line goes on behind it.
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

    private RecoveredGroup Of(uint number)
    {
        if (!_groups.TryGetValue(number, out RecoveredGroup? group))
        {
            group = Make(number);
            _groups.Add(number, group);
        }

        return group;
    }

    private RecoveredGroup Make(uint number)
    {
        var group = new RecoveredGroup(number, chunkBytes, capacityBytes);
        if (_isUnknown)
        {
            LostRecords.OnUnknown(group);
        }

        return group;
    }
}
