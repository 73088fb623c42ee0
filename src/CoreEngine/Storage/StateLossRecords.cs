using System;
using System.Collections.Generic;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;

namespace CoreEngine.Storage;

/// <summary>Writes to the log which groups may have lost state, as found by recovery.</summary>
/// <remarks>
/// The evidence is a corrupt range, which would disappear with its segment. So it is recorded before any segment is
/// deleted, even for groups that are not open, and carried forward until a leader has confirmed the group's log.
/// Shard's thread only.
/// </remarks>
internal sealed class StateLossRecords
{
    private readonly Queue<(uint Group, StateLoss Loss)> _unwritten = new();

    internal void Add(uint group, StateLoss loss)
    {
        if (loss != StateLoss.None)
        {
            _unwritten.Enqueue((group, loss));
        }
    }

    /// <summary>Stages the pending records.</summary>
    /// <returns>
    /// False if the log has no space now. Until it has, no segment may be deleted and no group opened.
    /// </returns>
    internal bool TryStage(SegmentedLog log)
    {
        Span<byte> record = stackalloc byte[RecordHeader.Bytes];
        while (_unwritten.TryPeek(out (uint Group, StateLoss Loss) pending))
        {
            RecordHeader.Seal(record, 0, RecordType.Doubt, 0, pending.Group, (ulong)pending.Loss, 0);
            if (!log.TryAppend(record))
            {
                log.IsTrimSuspended = true;
                return false;
            }

            _ = _unwritten.Dequeue();
        }

        log.IsTrimSuspended = false;
        return true;
    }
}
