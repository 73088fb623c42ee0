using System;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;
using CoreEngine.Storage;

namespace CoreEngine.Recovery;

/// <summary>Handles a group whose log continues from a missing or corrupt snapshot.</summary>
/// <remarks>
/// The group opens empty and marked as having lost state (CTRL, FAST'18, for entries whose identifiers are lost too).
/// It neither votes nor leads until a leader elected without it has confirmed its log; that leader sends its snapshot
/// or whole log. Term and vote are kept. A record that is carried forward preserves the mark across restarts.
/// </remarks>
internal static class LostState
{
    /// <summary>Discards the unusable log, but keeps the members, from which the state is fetched.</summary>
    internal static void DiscardLog(RecoveredGroup group)
    {
        LogSuffix suffix = group.Suffix;
        ulong known = ulong.Clamp(group.Commit, suffix.BaseIndex, suffix.LastIndex);
        Configuration members = suffix.Configurations.At(known);
        group.LostBase = suffix.BaseIndex;
        suffix.Reset(0, 0);
        group.Commit = 0;
        group.PossibleLoss |= StateLoss.Log;
        group.IsGap = false;
        group.IsDisconnected = false;
        if (ConfigurationSection.TryRead(group.SalvagedConfiguration.Span, out Configuration? read) && read is not null
            && read.Epoch > members.Epoch)
        {
            members = read;
        }

        // The members may have changed since bootstrap. A received snapshot's configuration replaces this one.
        if (members.Epoch > suffix.Configurations.Base.Epoch)
        {
            suffix.Configurations.SetBase(members);
        }
    }

    /// <summary>Stages the markers of the discarded log, after the <see cref="StateLossRecords"/>.</summary>
    /// <returns>False if the log has no space now.</returns>
    internal static bool TryStage(SegmentedLog log, uint group)
    {
        Span<byte> marks = stackalloc byte[2 * RecordHeader.Bytes];
        Span<byte> cut = marks[..RecordHeader.Bytes];
        RecordHeader.Seal(cut, 0, RecordType.Repair, RepairFlags.Cut, group, 0, ulong.MaxValue);
        RecordHeader.Seal(marks[RecordHeader.Bytes..], 0, RecordType.Trim, 0, group, 0, 0);
        return log.TryAppend(marks);
    }

    /// <summary>Stages the records that end the state loss.</summary>
    /// <param name="unknown">The unidentified ranges that this covers. Later corruption is not covered.</param>
    /// <returns>False if the log has no space now.</returns>
    internal static bool TryStageRepairComplete(SegmentedLog log, uint group, LostRanges unknown)
    {
        int bodyBytes = unknown.BodyBytes;
        int completeBytes = RecordHeader.SizeOf(bodyBytes);
        Span<byte> marks = stackalloc byte[RecordHeader.SizeOf(LostRanges.BodyBytesMax) + RecordHeader.Bytes];
        Span<byte> complete = marks[..completeBytes];
        complete.Clear();
        unknown.Write(complete.Slice(RecordHeader.Bytes, bodyBytes));
        RecordHeader.Seal(complete, bodyBytes, RecordType.Repair, RepairFlags.Settled, group, 0, 0);
        RecordHeader.Seal(
            marks.Slice(completeBytes, RecordHeader.Bytes), 0, RecordType.Doubt, 0, group, 0, 0);
        return log.TryAppend(marks[..(completeBytes + RecordHeader.Bytes)]);
    }
}
