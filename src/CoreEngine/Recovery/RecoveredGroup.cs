using System;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Recovery;

/// <summary>One group's state as recovered from disk.</summary>
internal sealed class RecoveredGroup(uint id, int chunkBytes, int capacityBytes)
{
    internal LogSuffix Suffix { get; } = new(id, capacityBytes, chunkBytes);

    internal ulong Term { get; set; }

    internal uint Vote { get; set; }

    /// <summary>
    /// The term and vote to continue with. If corruption hid the last hard state, the log may have entries of a newer
    /// term. That term was reached, and the vote in it is unknown.
    /// </summary>
    internal (ulong Term, uint Vote) TermAndVote => (PossibleLoss & StateLoss.Vote) != 0 && Suffix.LastTerm > Term
        ? (Suffix.LastTerm, 0)
        : (Term, Vote);

    /// <summary>The last stored commit index, a lower bound of the real one.</summary>
    internal ulong Commit { get; set; }

    /// <summary>Null unless the last hard state was written at a clean stop.</summary>
    internal CleanStop? Stop { get; set; }

    internal GroupDescriptor? Descriptor { get; set; }

    /// <summary>Null unless a restore wrote the group's first entries. Until the group is first opened, this is its
    /// only descriptor, and names no members.</summary>
    internal GroupDescriptor? Restored { get; private set; }

    /// <inheritdoc cref="GroupDescriptor.Backup"/>
    internal ulong Backup => Restored?.Backup ?? 0;

    /// <summary>The first configuration; null until the group has been bootstrapped here.</summary>
    internal Configuration? First { get; set; }
    /// <summary>The newest snapshot; null when there is none.</summary>
    internal SnapshotFile? Snapshot { get; set; }

    /// <summary>The snapshot's certificate, with the log's base index; default if there is no snapshot.</summary>
    internal TrimCertificate Base { get; set; }

    /// <summary>The configuration section salvaged from a corrupt snapshot; empty if there is none.</summary>
    internal ReadOnlyMemory<byte> SalvagedConfiguration { get; set; }

    /// <summary>The log's base index if the snapshot that it depends on is lost; otherwise 0.</summary>
    internal ulong LostBase { get; set; }

    /// <summary>The trim index recorded in the log, and the term of the entry there.</summary>
    internal (ulong Index, ulong Term) Trimmed { get; private set; }

    /// <summary>Describes a contradiction or malformed record in the log; null if there is none.</summary>
    internal string? Error { get; set; }

    /// <summary>The state that corruption may have destroyed.</summary>
    internal StateLoss PossibleLoss { get; set; }

    /// <summary>Records may be missing at this point of the replay. The next entry may prove which.</summary>
    internal bool IsGap { get; set; }

    /// <summary>Later entries do not fit the log, and are skipped until a marker says where it continues.</summary>
    internal bool IsDisconnected { get; set; }

    /// <summary>The number of entry copies still expected after their marker.</summary>
    internal ulong CopiesLeft { get; set; }

    /// <summary>The copies of entries that the scan has found; null if there are none.</summary>
    internal RecoveredCopies? Copies { get; set; }

    /// <summary>Some acknowledged state is, or may be, unreadable.</summary>
    internal bool IsCorrupt => PossibleLoss != StateLoss.None || Suffix.Holes.Count > 0;

    /// <summary>Neither the log nor a snapshot holds anything of the group.</summary>
    internal bool IsUntouched => Descriptor is null && IsBlank;

    /// <summary>It was opened but never formed, so it holds no data and has promised nothing.</summary>
    internal bool IsUnused => IsBlank && !IsCorrupt;

    /// <summary>It holds at most a backup's state, on which it has not formed. It has promised nothing.</summary>
    internal bool IsUnformed => IsUnused || (First is null && Term == Snapshot?.Manifest.Term && !IsCorrupt
        && Suffix.LastIndex == Suffix.BaseIndex && RestorePoint.Of(Snapshot) is not null);

    private bool IsBlank => First is null && Snapshot is null && Term == 0
        && Suffix.LastIndex == 0 && Trimmed.Index == 0 && LostBase == 0 && !IsRestarted && ProtocolState is null;

    /// <summary>Replays a descriptor.</summary>
    /// <param name="descriptor">Null if it is malformed.</param>
    internal void Describe(GroupDescriptor? descriptor)
    {
        Restored = descriptor is { Backup: not 0 } ? descriptor : null;
        Descriptor = Restored is { Members: [] } ? null : descriptor;
        Error ??= descriptor is null ? "its descriptor is malformed" : null;
    }

    /// <summary>Replays the replacement of the log by a snapshot at an index. Index 0 resets the group.</summary>
    internal void Restart(ulong index, ulong term)
    {
        (Copies, CopiedAt) = (null, index);
        if (index == 0)
        {
            Reset(term);
            return;
        }

        IsRestarted = true;
        IsGap = false;
        IsDisconnected = false;
        Suffix.Reset(index, term);
    }

    /// <summary>Resets the group (<see cref="FreshStart"/>), keeping its descriptor, term and vote.</summary>
    /// <param name="term">No discarded entry or snapshot has a newer term.</param>
    internal void Reset(ulong term)
    {
        IsRestarted = true;
        IsGap = false;
        IsDisconnected = false;
        NeedsSnapshotMarker = false;
        CopiesLeft = 0;
        Suffix.Reset(0, 0);
        Suffix.Configurations.Forget();
        (Term, Vote) = term > Term ? (term, 0) : (Term, Vote);
        Commit = 0;
        PossibleLoss = StateLoss.None;
        Error = null;
        Trimmed = default;
        LostBase = 0;
        Snapshot = null;
        Base = default;
        VoidTerm = term;
    }

    /// <summary>Snapshots up to this term predate the group's last reset; 0 if it was never reset.</summary>
    internal ulong VoidTerm { get; private set; }

    /// <summary>Replays a trim marker: entries up to the index may have been deleted.</summary>
    internal void RecordTrim(ulong index, ulong term)
    {
        Trimmed = index >= Trimmed.Index ? (index, term) : Trimmed;
        if (Suffix.LastIndex < index)
        {
            Suffix.Reset(index, term);
        }
    }

    /// <summary>
    /// Lets a log that is empty so far start at an index, since earlier entries were trimmed. A later marker or the
    /// snapshot gives the real base; an older marker may have been carried forward before it.
    /// </summary>
    internal void BeginAt(ulong index)
    {
        if (Suffix.LastIndex == Suffix.BaseIndex && index > Suffix.LastIndex + 1 && !IsRestarted)
        {
            Suffix.Reset(index - 1, 0);
        }
    }

    /// <summary>The log must restart after the snapshot, and opening the group has to write that marker.</summary>
    internal bool NeedsSnapshotMarker { get; set; }

    /// <summary>A snapshot marker was replayed, so later entries must follow it without a gap.</summary>
    internal bool IsRestarted { get; private set; }

    /// <summary>The index of the last snapshot that replaced the log, and so was not taken here.</summary>
    internal ulong CopiedAt { get; set; }

    /// <summary>What an <see cref="IProtocolRecovery"/> has collected for its factory.</summary>
    internal object? ProtocolState { get; set; }

    /// <summary>An intact hard state supersedes all earlier ones, including lost ones.</summary>
    internal void SetHardState(ulong term, uint vote, ulong commit)
    {
        Term = term;
        Vote = vote;
        Commit = commit;
        Stop = null;
        PossibleLoss &= ~StateLoss.Vote;
    }
}
