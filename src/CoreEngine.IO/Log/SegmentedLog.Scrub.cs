using System.Collections.Generic;

namespace CoreEngine.IO.Log;

/// <summary>Handles corruption that is found while the log is open.</summary>
internal sealed partial class SegmentedLog
{
    /// <summary>Carried records whose stored copy is corrupt and must be appended again from memory.</summary>
    private readonly Queue<CarriedRecords.Carried> _toRewrite = new();

    /// <summary>
    /// Records corruption below <see cref="DurableEnd"/>. Cursors skip the range, and the hard states, descriptors and
    /// markers in it are appended again. Each group repairs its own entries.
    /// </summary>
    internal void RecordCorruption(LogCorruption corruption)
    {
        Corrupt.Add(corruption.Lsn, corruption.EndLsn);
        _carried.AddWithin(corruption.Lsn, corruption.EndLsn, _toRewrite);
    }

    private void PumpRewrites()
    {
        while (_toRewrite.TryPeek(out CarriedRecords.Carried? record))
        {
            // A newer record may have replaced it meanwhile.
            bool isCorrupt = Corrupt.Skip(record.Lsn) != record.Lsn;
            if (isCorrupt && !TryAppend(record.Bytes))
            {
                return;
            }

            _ = _toRewrite.Dequeue();
        }
    }
}
