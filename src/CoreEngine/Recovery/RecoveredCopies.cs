using System;
using System.Collections.Generic;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Recovery;

/// <summary>Rebuilds the beginning of a group's log from copies whose originals were in deleted segments.</summary>
/// <remarks>
/// A copy was part of the group's log when it was written, and every later truncation follows it on disk. Copies
/// appear in any index order, so they are collected during the scan and put in front of the log at its end.
/// </remarks>
internal sealed class RecoveredCopies(RecoveredGroup group)
{
    private readonly RangeMap<ulong> _terms = new();
    private readonly RangeMap<bool> _readable = new();
    private readonly List<byte[]> _configurations = [];

    /// <summary>The copy with the highest index: the clock restarts from the last entry's timestamp.</summary>
    private byte[] _lastRecord = [];

    /// <summary>The first index and the term of the run of copies being read; 0 between runs.</summary>
    private ulong _runFirst;
    private ulong _runTerm;

    /// <summary>The term from an unreadable relocation marker, for the range marker that follows it.</summary>
    private ulong _lostTerm;

    /// <summary>The highest index that was copied and could not be joined to the log.</summary>
    private ulong _skippedThrough;
    private bool _hasCopiesBeforeGap;

    private bool IsLogEmpty => group.Suffix.LastIndex == group.Suffix.BaseIndex;

    /// <summary>A gap may hide a truncation, so entries from both sides of it must not be combined.</summary>
    private bool CanJoin => !group.IsDisconnected && (!group.IsGap || (IsLogEmpty && !_hasCopiesBeforeGap));

    /// <summary>Records a readable copy.</summary>
    internal void Add(in RecordHeader header, ReadOnlySpan<byte> record, bool endsChunk)
    {
        if (!TryExtendLog(header.Index, header.Term))
        {
            return;
        }

        if (_runFirst != 0 && header.Term != _runTerm)
        {
            EndRun(header.Index - 1);
        }

        (_runFirst, _runTerm) = (_runFirst == 0 ? header.Index : _runFirst, header.Term);
        if ((header.Flags & (ushort)EntryFlags.Configuration) != 0)
        {
            _configurations.Add(record.ToArray());
        }

        if (endsChunk)
        {
            EndRun(header.Index);
            _lastRecord = header.Index == group.Suffix.BaseIndex ? record.ToArray() : _lastRecord;
        }
    }

    /// <summary>Records an unreadable marker that a neighbouring batch describes.</summary>
    internal void AddLost(in Run marker)
    {
        ulong term = _lostTerm;
        _lostTerm = marker.First == 0 ? marker.Term : 0;
        if (marker.First > 0 && TryExtendLog(marker.Term, term) && term != 0)
        {
            _terms.Set(marker.First, marker.Term, term);
        }
    }

    /// <summary>Unknown records are missing at this point of the scan.</summary>
    internal void RecordGap() => _hasCopiesBeforeGap = !_terms.All.IsEmpty;

    internal void TruncateTo(ulong index)
    {
        _terms.RemoveAbove(index);
        _readable.RemoveAbove(index);
        _skippedThrough = ulong.Min(_skippedThrough, index);
    }

    /// <summary>Extends the log backwards as far as the copies reach. Unreadable copies become holes.</summary>
    internal void Prepend()
    {
        LogSuffix suffix = group.Suffix;
        group.PossibleLoss |= _skippedThrough > suffix.LastIndex ? StateLoss.Log : StateLoss.None;
        TruncateTo(suffix.BaseIndex);
        ReadOnlySpan<RangeMap<ulong>.Item> terms = _terms.All;
        for (int i = terms.Length - 1; i >= 0 && terms[i].Last == suffix.BaseIndex; i--)
        {
            suffix.PrependLost(new Hole(terms[i].First, terms[i].Last, terms[i].Value, 0, IsChecked: false));
        }

        foreach (RangeMap<bool>.Item range in _readable.All)
        {
            suffix.Holes.Fill(range.First, range.Last);
        }

        CacheLastEntry(suffix);
        _configurations.ForEach(record => suffix.AdoptFromCopy(RecordHeader.Read(record), record));
    }

    /// <summary>A copy proves that the log reaches at least to its index, even if no original is left.</summary>
    private bool TryExtendLog(ulong index, ulong term)
    {
        if (!CanJoin)
        {
            _skippedThrough = ulong.Max(_skippedThrough, index);
            return false;
        }

        if (IsLogEmpty && index > group.Suffix.LastIndex)
        {
            group.Suffix.Reset(index, term);
        }

        return true;
    }

    private void EndRun(ulong last)
    {
        _terms.Set(_runFirst, last, _runTerm);
        _readable.Set(_runFirst, last, true);
        _runFirst = 0;
    }

    private void CacheLastEntry(LogSuffix suffix)
    {
        if (RecordHeader.TryRead(_lastRecord, out RecordHeader header, out _)
            && (header.Index, header.Term) == (suffix.LastIndex, suffix.LastTerm)
            && suffix.FirstCached > header.Index
            && !IsLogEmpty
            && !suffix.Holes.Touches(header.Index, header.Index))
        {
            suffix.TruncateTo(header.Index - 1);
            bool isAdded = suffix.AppendRecord(header, _lastRecord);
            Invariant.Holds(isAdded);
            suffix.ReleaseThrough(header.Index);
        }
    }
}
