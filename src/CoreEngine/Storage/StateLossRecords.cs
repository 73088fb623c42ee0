using System;
using System.Collections.Generic;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;

namespace CoreEngine.Storage;

/// <summary>What recovery doubts, until the log says it.</summary>
/// <remarks>
/// A doubt comes of a place that cannot be read, and would go with the segment in which that stands. So it is noted
/// before any segment is given up, for the groups too that no host has opened yet, and carried forward until a leader
/// has confirmed what there is. Shard's thread only.
/// </remarks>
internal sealed class StateLossRecords
{
    private readonly Queue<(uint Group, StateLoss Doubt)> _unwritten = new();

    /// <summary>Takes note of what is doubted of a group, if anything is.</summary>
    internal void Add(uint group, StateLoss doubt)
    {
        if (doubt != StateLoss.None)
        {
            _unwritten.Enqueue((group, doubt));
        }
    }

    /// <summary>Stages what is not in the log yet.</summary>
    /// <returns>False when the log has no room now: nothing may be given up, and no group opened, before the
    /// rest.</returns>
    internal bool TryStage(SegmentedLog log)
    {
        Span<byte> record = stackalloc byte[RecordHeader.Bytes];
        while (_unwritten.TryPeek(out (uint Group, StateLoss Doubt) note))
        {
            RecordHeader.Seal(record, 0, RecordType.Doubt, 0, note.Group, (ulong)note.Doubt, 0);
            if (!log.TryAppend(record))
            {
                log.KeepsAll = true;
                return false;
            }

            _ = _unwritten.Dequeue();
        }

        log.KeepsAll = false;
        return true;
    }
}
