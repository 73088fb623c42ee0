using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>
/// Identifies the records of corrupt batches during a scan: from the batch's own run list, from the next batch's copy
/// of it, or from index gaps (CTRL, FAST'18: store an entry's identity apart from the entry).
/// </summary>
internal sealed class LostRecordTracker
{
    private readonly SortedDictionary<uint, ulong> _last = [];
    private readonly SortedDictionary<(uint Group, RecordType Type), (ulong First, ulong Last)> _ranges = [];
    private List<Run> _lost = [];

    /// <summary>The records from the corrupt batch up to this LSN are identified.</summary>
    private ulong _identifiedTo;

    /// <summary>The LSN of the last identified batch; zero if there is none.</summary>
    private ulong _identifiedBatch;
    private ulong _badFrom;

    /// <summary>A corrupt range has begun and has not been reported yet.</summary>
    internal bool IsOpen { get; private set; }

    internal ulong Segment { get; private set; }

    internal long Offset { get; private set; }

    internal ulong EndLsn { get; set; }

    internal PageFinding Finding { get; private set; }

    internal void OnRecord(in RecordHeader header)
    {
        bool isLogEntry = RunList.IsLogEntry(header.Type) && header.Index > 0;
        if (isLogEntry || header.Type is RecordType.Truncate or RecordType.Snapshot)
        {
            _last[header.Group] = header.Index;
        }
    }

    /// <summary>Begins a corrupt range. The batch's own run list may still be readable.</summary>
    /// <param name="batch">Null if its whole segment is missing.</param>
    internal void Begin(BatchAssembler? batch, ulong segment, long offset, ulong lsn, PageFinding finding)
    {
        Invariant.Holds(!IsOpen);
        IsOpen = true;
        _ranges.Clear();
        _lost = [];
        _badFrom = lsn;
        _identifiedTo = lsn;
        _identifiedBatch = 0;
        EndLsn = lsn + LogFormat.StreamBytes;
        (Segment, Offset, Finding) = (segment, offset, finding);
        if (batch is { HasHeader: true } && batch.Finding != PageFinding.Inconsistent
            && batch.Runs.Count == batch.Header.Runs)
        {
            AddLost(batch.Runs);
            _identifiedTo = batch.Header.EndLsn;
            _identifiedBatch = lsn;
            EndLsn = batch.Header.EndLsn;
        }
    }

    /// <summary>Ends the corrupt range and reports what was lost.</summary>
    /// <param name="next">The next batch with a readable header, if any.</param>
    internal LogCorruption Take(BatchAssembler next, bool hasNext)
    {
        Invariant.Holds(IsOpen);
        IsOpen = false;
        bool isExact = _identifiedBatch != 0;
        if (hasNext && next.HasHeader)
        {
            isExact = OnNext(next);
        }

        var ranges = new List<LostRange>();
        foreach (((uint group, RecordType type), (ulong first, ulong last)) in _ranges)
        {
            ranges.Add(new LostRange(group, type, first, last));
        }

        // The contents are unknown, so any entry after the last one read may be missing.
        if (ranges.Count == 0 && !isExact)
        {
            foreach ((uint group, ulong last) in _last)
            {
                ranges.Add(new LostRange(group, RecordType.Entry, last + 1, ulong.MaxValue));
            }
        }

        if (isExact)
        {
            FollowLost();
        }

        return new LogCorruption(Segment, Offset, _badFrom, EndLsn, Finding, ranges) { Lost = isExact ? _lost : null };
    }

    /// <summary>Discards the range, which turned out to be the end of the log.</summary>
    internal void Drop() => IsOpen = false;

    /// <returns>True if every lost record is identified.</returns>
    private bool OnNext(BatchAssembler next)
    {
        ulong previous = next.Header.PreviousLsn;
        bool hasCopy = next.PreviousRuns.Count == next.Header.PreviousRuns;
        bool isIdentified = _identifiedBatch != 0 && previous == _identifiedBatch;
        if (previous >= _identifiedTo && hasCopy)
        {
            isIdentified = previous == _identifiedTo;
            AddLost(next.PreviousRuns);
        }

        if (!isIdentified)
        {
            AddGaps(next.PreviousRuns);
            AddGaps(next.Runs);
        }

        return isIdentified;
    }

    private void AddLost(RunList runs)
    {
        foreach (Run run in runs.Runs)
        {
            _lost.Add(run);
            AddRange(run.Group, run.Type, run.First, run.Type == RecordType.Entry ? run.Last : run.First);
        }
    }

    private void AddGaps(RunList runs)
    {
        foreach (Run run in runs.Runs)
        {
            ulong known = _last.GetValueOrDefault(run.Group);
            if (run.Type == RecordType.Entry && run.First > known + 1)
            {
                AddRange(run.Group, RecordType.Entry, known + 1, run.First - 1);
            }
        }
    }

    /// <summary>Counts identified lost entries as seen, so that later gaps are measured from them.</summary>
    private void FollowLost()
    {
        foreach (Run run in _lost)
        {
            if (run.Type is RecordType.Entry or RecordType.Truncate)
            {
                _last[run.Group] = run.Type == RecordType.Entry ? run.Last : run.First;
            }
        }
    }

    private void AddRange(uint group, RecordType type, ulong first, ulong last)
    {
        if (_ranges.TryGetValue((group, type), out (ulong First, ulong Last) known))
        {
            first = Math.Min(first, known.First);
            last = Math.Max(last, known.Last);
        }

        _ranges[(group, type)] = (first, last);
    }
}
