using System;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;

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
    internal (ulong Term, uint Vote) Promise => (Doubt & StateLoss.Vote) != 0 && Suffix.LastTerm > Term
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
    internal StateLoss Doubt { get; set; }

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
    internal bool IsDamaged => Doubt != StateLoss.None || Suffix.Holes.Count > 0;

    /// <summary>Nothing of it stands in the log, nor in a snapshot.</summary>
    internal bool IsUntouched => Descriptor is null && IsBlank;

    /// <summary>It was opened but never formed, so it holds no data and has promised nothing.</summary>
    internal bool IsUnused => IsBlank && !IsDamaged;

    private bool IsBlank => First is null && Snapshot is null && Term == 0
        && Suffix.LastIndex == 0 && Trimmed.Index == 0 && LostBase == 0 && !IsRestarted && ProtocolState is null;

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
        Doubt = StateLoss.None;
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

    /// <summary>What an <see cref="IProtocolRecovery"/> has collected for its factory.</summary>
    internal object? ProtocolState { get; set; }

    /// <summary>The last promise counts, whatever came before it.</summary>
    internal void SetHardState(ulong term, uint vote, ulong commit)
    {
        Term = term;
        Vote = vote;
        Commit = commit;
        Doubt &= ~StateLoss.Vote;
    }
}
