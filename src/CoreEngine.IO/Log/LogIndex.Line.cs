using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Where one group's entries stand.</summary>
internal sealed partial class LogIndex
{
    /// <summary>The points of one group, rising in index and in LSN.</summary>
    internal sealed class Line(uint group)
    {
        private Point[] _points = new Point[PointsFirst];
        private int _count;
        private ulong _spacing = SpacingFirst;
        private bool _breaks;

        internal uint Group => group;

        internal ulong Last { get; private set; }

        internal ulong NewestPoint => _count > 0 ? _points[_count - 1].Lsn : 0;

        /// <summary>The newest copy of each repaired or relocated entry; null until there is one.</summary>
        private RangeMap<Copies>? _copies;
        private Copies? _newestCopies;

        /// <summary>The batch of the first needed entry that is still read from its original position.</summary>
        private ulong _needed = ulong.MaxValue;

        /// <summary>Record bytes of all original entries so far.</summary>
        private long _bytes;

        /// <summary>The index of a trim marker whose snapshot is lost; the marker may still be carried forward.
        /// </summary>
        private ulong _voidTrim = ulong.MaxValue;

        /// <summary>Entries that follow as copies: they stand for others and end nothing.</summary>
        private ulong _copiesLeft;

        /// <summary>How many repairs were noted, ever.</summary>
        internal int Repairs { get; private set; }

        /// <summary>The batch of the first entry that is not trimmed; <see cref="ulong.MaxValue"/>: no entry is
        /// needed.</summary>
        internal ulong Needed
        {
            get
            {
                ulong needed = _needed;
                foreach (RangeMap<Copies>.Item copy in CopiesFrom(Trimmed + 1))
                {
                    needed = ulong.Min(needed, copy.Value.BatchLsn);
                }

                return needed;
            }
        }

        /// <summary>Entries up to this index are not needed.</summary>
        internal ulong Trimmed { get; private set; }

        /// <summary>Some untrimmed entries are read from copies.</summary>
        internal bool HasCopies => !CopiesFrom(Trimmed + 1).IsEmpty;

        /// <summary>Changes whenever entries are removed at either end.</summary>
        internal long Version { get; private set; }

        /// <summary>The next copies are relocated entries: cursors may keep reading the originals.</summary>
        internal bool IsRelocating { get; set; }

        internal void Add(ulong index, ulong batchLsn, ulong lsn, int bytes, int groups)
        {
            if (_copiesLeft > 0)
            {
                _copiesLeft--;
                _newestCopies!.Bytes += bytes;
                return;
            }

            bool follows = !_breaks && _count > 0 && index == Last + 1;
            if (!follows)
            {
                DropFrom(index);
            }

            Last = index;
            _bytes += bytes;
            _needed = ulong.Min(_needed, batchLsn);
            if (follows && lsn - _points[_count - 1].Lsn < _spacing)
            {
                return;
            }

            if (_count == _points.Length)
            {
                MakeRoom(int.Clamp(PointsShared / groups, PointsMin, PointsMax));
            }

            _points[_count++] = new Point(index, lsn, batchLsn, _bytes - bytes, !follows);
            _breaks = false;
        }

        internal void Extend(ulong last, int bytes)
        {
            Invariant.Holds(_copiesLeft == 0);
            Invariant.Holds(last >= Last);
            _bytes += bytes;
            Last = last;
        }

        internal void Truncate(ulong last)
        {
            if (last >= Last)
            {
                return;
            }

            DropFrom(last + 1);
            Last = last;
            _breaks = true;
            Version++;
        }

        /// <summary>Nothing from this position on may be given up while the line needs entries.</summary>
        internal void Need(ulong lsn) => _needed = ulong.Min(_needed, lsn);

        /// <summary>The entry that comes next gets a point of its own.</summary>
        internal void Break() => _breaks = true;

        internal void Lose(ulong first, ulong last)
        {
            DropFrom(first);
            Last = last;
            _breaks = true;
        }

        internal void Repair(ulong first, ulong last, ulong batchLsn, ulong lsn)
        {
            _copiesLeft = last - first + 1;
            _newestCopies = new Copies(batchLsn, lsn, (long)_copiesLeft);
            (_copies ??= new RangeMap<Copies>()).Set(first, last, _newestCopies);
            Reach(last);
            Repairs += IsRelocating ? 0 : 1;
            IsRelocating = false;
        }

        /// <summary>A copy shows that the log reaches an index, even if the original has been deleted.</summary>
        internal void Reach(ulong index)
        {
            _breaks |= index > Last;
            Last = ulong.Max(Last, index);
        }

        /// <summary>The last entry that may be stored before an LSN.</summary>
        internal ulong LastBefore(ulong lsn)
        {
            int point = FirstPointFrom(lsn);
            return point < _count ? _points[point].First - 1 : Last;
        }

        /// <summary>The approximate record bytes of the needed entries after an index.</summary>
        internal long BytesAfter(ulong index)
        {
            int point = int.Max(PlaceOf(index + 1), FirstPointFrom(_needed));
            long bytes = point < _count && index < Last ? _bytes - _points[point].BytesBefore : 0;
            foreach (RangeMap<Copies>.Item copy in CopiesFrom(index + 1))
            {
                bytes += copy.Value.Bytes * (long)(copy.Last - copy.First + 1) / copy.Value.Count;
            }

            return bytes;
        }

        /// <summary>Whether an entry is in a copy of a minimum size that is stored at or after an LSN.</summary>
        internal bool HasCopyFrom(ulong lsn, ulong index, int bytesMin, out ulong last)
        {
            ReadOnlySpan<RangeMap<Copies>.Item> copies = CopiesFrom(index);
            last = copies.IsEmpty ? 0 : copies[0].Last;
            return copies is [var copy, ..] && copy.First <= index
                && copy.Value.BatchLsn >= lsn && copy.Value.Bytes >= bytesMin;
        }

        /// <summary>The originals up to an index are no longer needed: they are trimmed, or have been copied.</summary>
        internal void ReleaseOriginals(ulong index)
        {
            int point = PlaceOf(index + 1);
            if (index >= Last)
            {
                (_needed, _breaks) = (ulong.MaxValue, true);
            }
            else if (point >= 0)
            {
                // Thinning must keep this point, because the ones before it are deleted with their segments.
                _points[point] = _points[point] with { IsBreak = true };
                _needed = ulong.Max(_needed, _points[point].BatchLsn);
            }
        }

        /// <summary>The newest copy of an entry counts, before its place on the line.</summary>
        internal bool TryFindPiece(ulong index, out LogPiece piece)
        {
            bool found = TryFind(index, out ulong batchLsn);
            ReadOnlySpan<RangeMap<Copies>.Item> copies = CopiesFrom(index);
            if (copies is [var copy, ..] && copy.First <= index)
            {
                piece = new LogPiece(copy.Value.BatchLsn, copy.Value.Lsn, copy.Last);
                return true;
            }

            piece = new LogPiece(batchLsn, 0, copies.IsEmpty ? ulong.MaxValue : copies[0].First - 1);
            return found;
        }

        /// <summary>The line goes on behind an index that is not in the log.</summary>
        internal void Restart(ulong index)
        {
            _copies = null;
            _copiesLeft = 0;
            _voidTrim = ulong.MaxValue;
            Version++;
            Trimmed = index;
            _count = 0;
            Last = index;
            _needed = ulong.MaxValue;
            _breaks = true;
        }

        /// <summary>Entries up to an index are of no use any more.</summary>
        internal void Trim(ulong index)
        {
            if (index == _voidTrim)
            {
                return;
            }

            if (index < Trimmed)
            {
                NeedAll();
            }

            // The points stay as long as their segments: a snapshot may turn out to be damaged at the next opening.
            _count = index > Last ? 0 : _count;
            Version += index == Trimmed ? 0 : 1;
            (Trimmed, _voidTrim) = (index, ulong.MaxValue);
            Reach(index);
            ReleaseOriginals(index);
        }

        /// <summary>What was trimmed is needed after all, as far as it is there.</summary>
        internal void Untrim(ulong index)
        {
            (_voidTrim, Trimmed) = (Trimmed, index);
            NeedAll();
        }

        /// <summary>The log begins at this position from now on.</summary>
        internal void DropBelow(ulong lsn)
        {
            int gone = FirstPointFrom(lsn);
            Array.Copy(_points, gone, _points, 0, _count - gone);
            _count -= gone;
            _copies?.RemoveAll(lsn, static (oldest, copies) => copies.BatchLsn < oldest);
        }

        internal ulong IndexBefore(ulong index, ulong bytes)
        {
            int place = PlaceOf(index);
            if (place < 0)
            {
                return 0;
            }

            ulong end = _points[place].Lsn;
            while (place >= 0 && end - _points[place].Lsn < bytes)
            {
                place--;
            }

            return place < 0 ? 0 : _points[place].First - 1;
        }

        internal bool TryFind(ulong index, out ulong batchLsn)
        {
            int place = PlaceOf(index);
            batchLsn = place >= 0 ? _points[place].BatchLsn : 0;
            return place >= 0 && index <= Last;
        }

        internal bool IsInForce(ulong index, ulong lsn)
        {
            int place = PlaceOf(index);
            return place >= 0 && index <= Last && _points[place].Lsn <= lsn;
        }

        internal void AddWithin(ulong lsn, ulong end, List<(uint Group, ulong First, ulong Last)> found)
        {
            for (int i = 0; i < _count; i++)
            {
                // An entry so far behind its point would have one of its own.
                bool isLast = i + 1 == _count;
                ulong reach = _points[i].Lsn + _spacing;
                ulong until = isLast ? reach : ulong.Min(reach, _points[i + 1].Lsn);
                if (_points[i].Lsn < end && until > lsn)
                {
                    found.Add((Group, _points[i].First, isLast ? Last : _points[i + 1].First - 1));
                }
            }

            foreach (RangeMap<Copies>.Item copies in CopiesFrom(0))
            {
                if (copies.Value.BatchLsn >= lsn && copies.Value.BatchLsn < end)
                {
                    found.Add((Group, copies.First, copies.Last));
                }
            }
        }

        private void NeedAll() => Need(_count > 0 ? _points[0].BatchLsn : ulong.MaxValue);

        private ReadOnlySpan<RangeMap<Copies>.Item> CopiesFrom(ulong index) =>
            _copies is null ? default : _copies.From(index);

        private int FirstPointFrom(ulong lsn)
        {
            int point = 0;
            while (point < _count && _points[point].BatchLsn < lsn)
            {
                point++;
            }

            return point;
        }

        private void DropFrom(ulong index)
        {
            _copies?.RemoveAbove(index - 1);
            while (_count > 0 && _points[_count - 1].First >= index)
            {
                _count--;
            }
        }

        /// <summary>The last point at or below an index.</summary>
        private int PlaceOf(ulong index)
        {
            int low = 0;
            int high = _count;
            while (low < high)
            {
                int middle = (low + high) / 2;
                if (_points[middle].First <= index)
                {
                    low = middle + 1;
                }
                else
                {
                    high = middle;
                }
            }

            return low - 1;
        }

        private int Breaks()
        {
            int breaks = 0;
            for (int i = 0; i < _count; i++)
            {
                breaks += _points[i].IsBreak ? 1 : 0;
            }

            return breaks;
        }

        private void MakeRoom(int share)
        {
            // Thinning cannot remove breaks, so a group with many of them exceeds its share.
            if (_count < share || (_count < PointsMax && Breaks() > _count / 4))
            {
                // A group that has filled so many is busy: it gets all at once, and allocates nothing from then on.
                int wanted = _count < PointsQuiet ? _count * 2 : int.Max(share, _count * 2);
                Array.Resize(ref _points, int.Min(wanted, PointsMax));
                return;
            }

            int kept = 0;
            for (int i = 0; i < _count; i++)
            {
                if (_points[i].IsBreak || i % 2 == 0)
                {
                    _points[kept++] = _points[i];
                }
            }

            // Nothing but breaks: forget the oldest half. What lies below is then not found, which is safe.
            if (kept == _count)
            {
                kept = _count / 2;
                Array.Copy(_points, _count - kept, _points, 0, kept);
            }

            _count = kept;
            _spacing *= 2;
        }
    }
}
