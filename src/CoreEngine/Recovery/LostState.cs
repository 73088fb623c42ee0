using System;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;
using CoreEngine.Storage;

namespace CoreEngine.Recovery;

/// <summary>
/// What becomes of a group whose log goes on from a snapshot that cannot be read: nobody may be served from a state
/// that is not there, and the log behind it leads to none.
/// </summary>
/// <remarks>
/// The group opens empty and in doubt (CTRL, FAST'18, for entries that not even their names are left of): it gives no
/// vote and does not lead until a leader that was elected without it has confirmed what there is, and that leader sends
/// its snapshot or its whole log. Term and vote are known, and stay. The doubt outlives restarts, by a record that is
/// carried forward until a leader has confirmed.
/// </remarks>
internal static class LostState
{
    /// <summary>Throws away what leads nowhere, but for whom to ask.</summary>
    internal static void Doubt(RecoveredGroup group)
    {
        LogSuffix suffix = group.Suffix;
        ulong known = ulong.Clamp(group.Commit, suffix.BaseIndex, suffix.LastIndex);
        Configuration members = suffix.Configurations.At(known);
        group.LostBase = suffix.BaseIndex;
        suffix.Reset(0, 0);
        group.Commit = 0;
        group.Doubt |= StateLoss.Log;
        group.IsGap = false;
        group.IsCut = false;
        if (ConfigurationSection.TryRead(group.Remains.Span, out Configuration? read) && read is not null
            && read.Epoch > members.Epoch)
        {
            members = read;
        }

        // Others than the founders may be members by now. What comes with a snapshot takes its place.
        if (members.Epoch > suffix.Configurations.Base.Epoch)
        {
            suffix.Configurations.SetBase(members);
        }
    }

    /// <summary>Stages the records by which the next opening knows all of this, behind the doubt itself
    /// (<see cref="StateLossRecords"/>).</summary>
    /// <returns>False when the log has no room now.</returns>
    internal static bool TryStage(SegmentedLog log, uint group)
    {
        Span<byte> marks = stackalloc byte[2 * RecordHeader.Bytes];
        Span<byte> cut = marks[..RecordHeader.Bytes];
        RecordHeader.Seal(cut, 0, RecordType.Repair, RepairFlags.Cut, group, 0, ulong.MaxValue);
        RecordHeader.Seal(marks[RecordHeader.Bytes..], 0, RecordType.Trim, 0, group, 0, 0);
        return log.TryAppend(marks);
    }

    /// <summary>Stages the records of the doubt's end.</summary>
    /// <param name="unknown">The places whose records nothing names: of these it is the end, and of no other.</param>
    /// <returns>False when the log has no room now.</returns>
    internal static bool TryStageSettled(SegmentedLog log, uint group, LostRanges unknown)
    {
        int bodyBytes = unknown.BodyBytes;
        int settledBytes = RecordHeader.SizeOf(bodyBytes);
        Span<byte> marks = stackalloc byte[RecordHeader.SizeOf(LostRanges.BodyBytesMax) + RecordHeader.Bytes];
        Span<byte> settled = marks[..settledBytes];
        settled.Clear();
        unknown.Write(settled.Slice(RecordHeader.Bytes, bodyBytes));
        RecordHeader.Seal(settled, bodyBytes, RecordType.Repair, RepairFlags.Settled, group, 0, 0);
        RecordHeader.Seal(
            marks.Slice(settledBytes, RecordHeader.Bytes), 0, RecordType.Doubt, 0, group, 0, 0);
        return log.TryAppend(marks[..(settledBytes + RecordHeader.Bytes)]);
    }
}
