using System;
using CoreEngine.IO.Log;
using CoreEngine.Model;

namespace CoreEngine.Storage;

/// <summary>The bodiless records that store a repair's progress.</summary>
internal static class RepairRecords
{
    /// <returns>False if the log has no space now.</returns>
    internal static bool TryAppend(SegmentedLog log, uint group, ushort flags, ulong index, ulong term)
    {
        Span<byte> record = stackalloc byte[RecordHeader.Bytes];
        RecordHeader.Seal(record, 0, RecordType.Repair, flags, group, index, term);
        return log.TryAppend(record);
    }

    /// <summary>Records that the log continues after an index, whatever was written beyond it before.</summary>
    internal static bool TryAppendCut(SegmentedLog log, uint group, ulong index) =>
        TryAppend(log, group, RepairFlags.Cut, index, ulong.MaxValue);
}
