using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

internal sealed partial class LogIndex
{
    /// <summary>One group's log state: a sparse map from entry index to LSN, and the part that is needed.</summary>
    internal sealed class GroupIndex(uint group)
    {
        /// <summary>Ascending in both index and LSN.</summary>
        private Point[] _points = new Point[PointsFirst];

        /// <summary>The number of valid elements in <see cref="_points"/>.</summary>
        private int _count;

        /// <summary>The LSN distance after which an entry gets a new point. Doubles at each thinning.</summary>
        private ulong _spacing = SpacingFirst;

        /// <summary>The next entry must get a point that thinning keeps.</summary>
        private bool _breaks;

        internal uint Group => group;

        /// <summary>The group's last log index, durable or not. Its entry may be trimmed or lost.</summary>
        internal ulong Last { get; private set; }

        internal ulong NewestPoint => _count > 0 ? _points[_count - 1].Lsn : 0;

        /// <summary>The newest copy of each repaired or relocated entry; null until there is one.</summary>
        private RangeMap<Copies>? _copies;

        /// <summary>The append that <see cref="_copiesLeft"/> counts down; not null while that is positive.</summary>
        private Copies? _newestCopies;

        /// <summary>The LSN from which original entries are needed; <see cref="ulong.MaxValue"/> if none are.</summary>
        private ulong _needed = ulong.MaxValue;

        /// <summary>Record bytes of all original entries added so far, including truncated ones.</summary>
        private long _bytes;

        /// <summary>
        /// The index of a trim marker to ignore because its snapshot is lost (the marker may still be carried forward);
        /// <see cref="ulong.MaxValue"/> if there is none.
        /// </summary>
        private ulong _voidTrim = ulong.MaxValue;

        /// <summary>How many of the next entries are copies, which neither extend nor truncate the log.</summary>
        private ulong _copiesLeft;

        /// <summary>Counts appends of repaired entries; a change makes cursors seek again.</summary>
        internal int Repairs { get; private set; }

        /// <summary>
        /// The oldest LSN that untrimmed entries or their copies need; the maximum if there are none.
        /// </summary>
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

        /// <summary>
        /// Increases on a truncation, a restart or a change of the trim index; that ends a relocation.
        /// </summary>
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
                EnsureCapacity(int.Clamp(PointsShared / groups, PointsMin, PointsMax));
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

        /// <summary>Keeps the log from this LSN on, until the group's entries there are released.</summary>
        internal void Need(ulong lsn) => _needed = ulong.Min(_needed, lsn);

        /// <summary>Gives the next entry its own point.</summary>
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
            int point = int.Max(PointOf(index + 1), FirstPointFrom(_needed));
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
            int point = PointOf(index + 1);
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

        /// <summary>Finds where to read an entry. Its newest copy takes precedence over the original.</summary>
        internal bool TryFindExtent(ulong index, out LogExtent extent)
        {
            bool found = TryFind(index, out ulong batchLsn);
            ReadOnlySpan<RangeMap<Copies>.Item> copies = CopiesFrom(index);
            if (copies is [var copy, ..] && copy.First <= index)
            {
                extent = new LogExtent(copy.Value.BatchLsn, copy.Value.Lsn, copy.Last);
                return true;
            }

            extent = new LogExtent(batchLsn, 0, copies.IsEmpty ? ulong.MaxValue : copies[0].First - 1);
            return found;
        }

        /// <summary>Discards all entries and continues after an index, as after installing a snapshot.</summary>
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

        /// <summary>Marks the entries up to an index as no longer needed.</summary>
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

            // Points stay as long as their segments, because the snapshot may prove corrupt at the next opening.
            _count = index > Last ? 0 : _count;
            Version += index == Trimmed ? 0 : 1;
            (Trimmed, _voidTrim) = (index, ulong.MaxValue);
            Reach(index);
            ReleaseOriginals(index);
        }

        /// <summary>Lowers the trim index after a snapshot was lost; all stored entries are needed again.</summary>
        internal void Untrim(ulong index)
        {
            (_voidTrim, Trimmed) = (Trimmed, index);
            NeedAll();
        }

        /// <summary>Forgets the points and copies in deleted segments.</summary>
        internal void DropBelow(ulong lsn)
        {
            int gone = FirstPointFrom(lsn);
            Array.Copy(_points, gone, _points, 0, _count - gone);
            _count -= gone;
            _copies?.RemoveAll(lsn, static (oldest, copies) => copies.BatchLsn < oldest);
        }

        internal ulong IndexBefore(ulong index, ulong bytes)
        {
            int point = PointOf(index);
            if (point < 0)
            {
                return 0;
            }

            ulong end = _points[point].Lsn;
            while (point >= 0 && end - _points[point].Lsn < bytes)
            {
                point--;
            }

            return point < 0 ? 0 : _points[point].First - 1;
        }

        internal bool TryFind(ulong index, out ulong batchLsn)
        {
            int point = PointOf(index);
            batchLsn = point >= 0 ? _points[point].BatchLsn : 0;
            return point >= 0 && index <= Last;
        }

        internal bool IsCurrent(ulong index, ulong lsn)
        {
            int point = PointOf(index);
            return point >= 0 && index <= Last && _points[point].Lsn <= lsn;
        }

        internal void AddWithin(ulong lsn, ulong end, List<(uint Group, ulong First, ulong Last)> found)
        {
            for (int i = 0; i < _count; i++)
            {
                // An entry beyond this distance would have its own point.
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
        private int PointOf(ulong index)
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

        private void EnsureCapacity(int share)
        {
            // Thinning cannot remove breaks, so a group with many of them exceeds its share.
            if (_count < share || (_count < PointsMax && Breaks() > _count / 4))
            {
                // A group with this many points is busy. It gets its whole share now, to avoid later allocations.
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

            // All points are breaks: drop the older half. Lookups of those entries then fail, which is safe.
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
