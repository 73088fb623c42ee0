namespace CoreEngine.IO.Log;

/// <summary>Removes trimmed records from the files, which otherwise keep them until they are overwritten.</summary>
internal sealed partial class SegmentedLog
{
    /// <summary>The groups must release the log before this LSN for an erasure to proceed. Zero if none waits for
    /// them.</summary>
    internal ulong ErasingBefore
    {
        get
        {
            ulong end = 0;
            foreach (SegmentEntry segment in _segments.All)
            {
                if (HasErasedPages(in segment))
                {
                    end = segment.End;
                }
            }

            // Entries that were copied to the newest segment now would have to be copied again.
            return end == ulong.MaxValue ? 0 : end;
        }
    }

    /// <summary>The LSN before which no file has a page any more; null while an erasure has not finished.</summary>
    internal ulong? ErasedBefore =>
        ErasingBefore == 0 && !HasErasedPages(_segments.Newest) && _dropped.Count == 0 && _spares.IsClean
        && !Compression.IsCopyingBefore(_spares.ErasedBefore)
            ? _spares.ErasedBefore
            : null;

    /// <summary>An erasure needs a new segment, for which the disk has no space.</summary>
    internal bool LacksSpaceToErase => IsOutOfSpace || _spares.IsGrowthLimited || IsWriteBlocked;

    /// <summary>A finished batch is already sealed for its position in the newest segment.</summary>
    private bool IsErasureRollDue =>
        HasErasedPages(_segments.Newest) && !_isRolling && !Staging.IsFinished && _spares.HasCleanSpare;

    /// <summary>Begins to remove all pages that are durable now. The log moves to a zeroed segment, and zeroes or
    /// deletes the older ones once the groups have released them (<see cref="ErasingBefore"/>).</summary>
    /// <remarks>Waits while the disk is full, and is forgotten at a restart.</remarks>
    internal void Erase() => _spares.ErasedBefore = DurableEnd;

    /// <summary>A recycled file may still hold pages of its previous generation.</summary>
    private bool HasErasedPages(in SegmentEntry segment) =>
        segment.Base - segment.Generation.Distance < _spares.ErasedBefore;
}
