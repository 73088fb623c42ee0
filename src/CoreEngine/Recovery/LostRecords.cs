using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;

namespace CoreEngine.Recovery;

/// <summary>
/// Accounts for corrupt records during replay. If a neighbouring batch describes them, entries become holes to repair.
/// Otherwise the next entry may prove what is missing, or the group may have lost state.
/// </summary>
internal static class LostRecords
{
    /// <summary>Replays corrupt records from their summary in a neighbouring batch.</summary>
    internal static void OnLost(RecoveredGroup group, in Run run)
    {
        switch (run.Type)
        {
            case RecordType.Entry when run.First > 0:
                Lose(group, run);
                break;
            case RecordType.Truncate:
                GroupRecovery.Truncate(group, run.First);
                break;
            case RecordType.Snapshot:
                group.Restart(run.First, run.Term);
                break;
            case RecordType.Trim:
                group.RecordTrim(run.First, run.Term);
                break;
            case RecordType.Doubt:
                group.PossibleLoss |= (StateLoss)run.First & StateLoss.All;
                break;
            case RecordType.Repair when run.Term == ulong.MaxValue:
                OnRepair(group, RepairFlags.Cut, run.First, run.Term);
                break;
            case RecordType.Repair:
                (group.Copies ??= new RecoveredCopies(group)).AddLost(run);
                break;
            default:
                // A lost descriptor is written again when the group opens.
                break;
        }
    }

    /// <summary>Handles a corrupt range that could have held any record.</summary>
    internal static void OnUnknown(RecoveredGroup group)
    {
        group.PossibleLoss = StateLoss.All;
        group.IsGap = true;
        group.Copies?.RecordGap();
    }

    /// <summary>Replays the record that a leader had confirmed this replica's log.</summary>
    /// <param name="isAll">The record covers every unidentified range found so far.</param>
    internal static void OnRepairComplete(RecoveredGroup group, bool isAll)
    {
        if (isAll)
        {
            group.PossibleLoss = StateLoss.None;
            group.IsGap = false;
        }
    }

    /// <summary>Replays a repair's progress record.</summary>
    internal static void OnRepair(RecoveredGroup group, ushort flags, ulong index, ulong term)
    {
        if (flags == RepairFlags.Begun && group.IsUntouched)
        {
            group.PossibleLoss = StateLoss.None;
            group.IsGap = false;
        }
        else if (flags == RepairFlags.Cut && GroupRecovery.TryTruncate(group, index))
        {
            group.IsGap = false;
            group.IsDisconnected = false;
        }
        else if (flags == RepairFlags.Copies)
        {
            group.CopiesLeft = term - index + 1;
            group.Suffix.Holes.Fill(index, term);
        }
    }

    /// <summary>Whether the next entry on disk can be attached to the group's log.</summary>
    internal static bool MayTake(RecoveredGroup group, ulong index, ulong term) =>
        !group.IsDisconnected && (!group.IsGap || TryJoin(group, index, term));

    private static void Lose(RecoveredGroup group, in Run run)
    {
        if (group.IsDisconnected || (group.IsGap && !TryJoin(group, run.First, run.Term)))
        {
            return;
        }

        group.BeginAt(run.First);
        if (run.First != group.Suffix.LastIndex + 1 || run.Term < group.Suffix.LastTerm)
        {
            group.Error ??= $"the lost entry {run.First} of term {run.Term} follows entry "
                + $"{group.Suffix.LastIndex} of term {group.Suffix.LastTerm}";
            return;
        }

        group.Suffix.AppendLost(new Hole(run.First, run.Last, run.Term, run.Checksum, IsChecked: true));
    }

    /// <summary>
    /// Bridges a gap of unidentified records. If the entry has the same term as the last one before the gap, nothing
    /// was overwritten in between, since that needs a newer term. So the missing entries have that term too.
    /// </summary>
    private static bool TryJoin(RecoveredGroup group, ulong index, ulong term)
    {
        LogSuffix suffix = group.Suffix;
        bool joins = term == suffix.LastTerm && index > suffix.LastIndex;
        group.IsGap = false;
        group.IsDisconnected = !joins;
        if (!joins)
        {
            return false;
        }

        if (index > suffix.LastIndex + 1)
        {
            suffix.AppendLost(new Hole(suffix.LastIndex + 1, index - 1, term, 0, IsChecked: false));
        }

        group.PossibleLoss &= ~StateLoss.Log;
        return true;
    }
}
