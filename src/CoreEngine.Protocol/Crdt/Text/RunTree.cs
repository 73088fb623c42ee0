using System;
using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>A B+ tree of runs in document order, searchable by visible position and by character ID.</summary>
/// <remarks>Content is appended to one buffer. The content of deleted runs is dropped when the buffer is full or
/// mostly garbage. The tree does not decide where a run belongs; see <see cref="FugueOrder"/>.</remarks>
internal sealed class RunTree
{
    private readonly List<RunNode> _leaves = [new RunNode(1)];
    private readonly LeafIndex _index = new();
    private RunNode _root;
    private RunNode _last;
    private char[] _content;
    private int _used;

    /// <summary>The leaf of the last search by position, and its start. Null once another leaf has changed.</summary>
    private RunNode? _finger;
    private int _fingerStart;

    /// <param name="capacity">The code units to reserve.</param>
    internal RunTree(int capacity = 0)
    {
        _root = _last = _leaves[0];
        _content = new char[capacity];
    }

    /// <summary>The number of visible code points.</summary>
    internal int Points { get; private set; }

    /// <summary>The number of visible UTF-16 code units.</summary>
    internal int Units { get; private set; }

    /// <summary>The last settled character; 0 if there is none.</summary>
    internal ulong LastSettled { get; private set; }

    /// <summary>The gap before everything.</summary>
    internal RunSpot Start => new(_leaves[0], 0);

    /// <summary>The first run, if any.</summary>
    internal RunSpot First => Start.Following;

    /// <summary>The visible character at a position below <see cref="Points"/>.</summary>
    internal RunSpot Seek(int point)
    {
        bool isNear = _finger?.Parent is { } parent
            && point >= _fingerStart && point - _fingerStart < parent.Sizes[_finger.Slot].Points;
        RunNode node = isNear ? _finger! : Descend(point);
        point -= _fingerStart;
        TextRun[] runs = node.Runs;
        int index = 0;
        for (; point >= runs[index].Points; index++)
        {
            point = unchecked(point - runs[index].Points);
        }

        return new(node, index, point);
    }

    /// <summary>Converts a UTF-16 offset to code points; -1 if it is inside a surrogate pair.</summary>
    internal int PointAt(int unit)
    {
        if (Points == Units || unit == Units)
        {
            return unit - (Units - Points);
        }

        (RunNode node, int point, int index) = (_root, 0, 0);
        while (!node.IsLeaf)
        {
            int child = 0;
            for (; unit >= node.Sizes[child].Units; child++)
            {
                (unit, point) = (unit - node.Sizes[child].Units, point + node.Sizes[child].Points);
            }

            node = node.Children[child];
        }

        for (; unit >= node.Runs[index].Units; index++)
        {
            (unit, point) = (unit - node.Runs[index].Units, point + node.Runs[index].Points);
        }

        int inside = CodePoints.Count(_content.AsSpan(node.Runs[index].Content, unit));
        return inside < 0 ? -1 : point + inside;
    }

    /// <summary>The size of the visible text before a character. The offset may be the run's length.</summary>
    internal TextSize SizeBefore(RunSpot spot)
    {
        (int points, int units) = spot.Leaf.SizeBefore(spot.Index);
        for (RunNode node = spot.Leaf; node.Parent is { } parent; node = parent)
        {
            TextSize before = parent.SizeBefore(node.Slot);
            (points, units) = (points + before.Points, units + before.Units);
        }

        return spot.Run.IsDeleted
            ? new(points, units)
            : new(points + spot.Offset, units + UnitsIn(spot.Run, spot.Offset));
    }

    internal bool Contains(ulong id) => _index.Find(id, out _) != 0;

    internal RunSpot Find(ulong id) => Find(id, out _);

    /// <param name="length">How many IDs from this one on are in the same run, or are unknown too; at least 1.</param>
    internal RunSpot Find(ulong id, out int length)
    {
        int number = _index.Find(id, out length);
        if (number == 0)
        {
            return default;
        }

        RunNode leaf = _leaves[number - 1];
        TextRun[] runs = leaf.Runs;
        int index = 0;
        while (unchecked(id - runs[index].Id) >= runs[index].Length)
        {
            index++;
        }

        length = (int)(runs[index].End - id);
        return new(leaf, index, (int)(id - runs[index].Id));
    }

    /// <summary>The content of some code points of one run; empty if it is deleted.</summary>
    internal ReadOnlySpan<char> ContentOf(RunSpot spot, int count)
    {
        ref TextRun run = ref spot.Run;
        return run.IsDeleted
            ? default
            : _content.AsSpan(run.Content)[UnitsIn(run, spot.Offset)..UnitsIn(run, spot.Offset + count)];
    }

    /// <summary>Fills a span with the visible text from a character on.</summary>
    internal void CopyTo(RunSpot spot, Span<char> target)
    {
        int skipped = target.IsEmpty || spot.Run.IsDeleted ? 0 : UnitsIn(spot.Run, spot.Offset);
        for ((RunNode leaf, int first, _) = spot; !target.IsEmpty; (leaf, first) = (leaf.Next!, 0))
        {
            foreach (ref TextRun run in leaf.Runs.AsSpan(first..leaf.Count))
            {
                if (!run.IsDeleted)
                {
                    int units = int.Min(run.Units - skipped, target.Length);
                    _content.AsSpan(run.Content + skipped, units).CopyTo(target);
                    target = target[units..];
                    skipped = 0;
                }
            }
        }
    }

    /// <summary>The gap right after a character. Splits its run if necessary.</summary>
    internal RunSpot GapAfter(RunSpot spot)
    {
        if (spot.Remaining > 1)
        {
            spot = MakeSpace(spot);
            Split(spot.Leaf, spot.Index, spot.Offset + 1);
        }

        return new(spot.Leaf, spot.Index + 1);
    }

    /// <summary>Puts a run with unused IDs into a gap.</summary>
    /// <param name="content">Empty for a deleted run.</param>
    /// <returns>The run's first character.</returns>
    internal RunSpot Insert(RunSpot gap, ref TextRun run, ReadOnlySpan<char> content)
    {
        Store(ref run, content);
        RunSpot spot;
        if (gap.Index > 0 && gap.Leaf.Runs[gap.Index - 1].IsContinuedBy(run))
        {
            ref TextRun previous = ref gap.Leaf.Runs[gap.Index - 1];
            spot = new(gap.Leaf, gap.Index - 1, previous.Length);
            previous.Length += run.Length;
            previous.Units += run.Units;
        }
        else
        {
            spot = MakeSpace(gap);
            Open(spot.Leaf, spot.Index) = run;
        }

        _index.Assign(run.Id, run.Length, spot.Leaf.Number);
        Resize(spot.Leaf, run.Points, run.Units);
        return spot;
    }

    /// <summary>Adds a run at the end. Unlike <see cref="Insert"/>, it leaves the leaves nearly full.</summary>
    internal void Append(ref TextRun run, ReadOnlySpan<char> content)
    {
        if (_last.Count > RunNode.Capacity - 2)
        {
            _ = SplitLeaf(_last, _last.Count);
        }

        _ = Insert(new(_last, _last.Count), ref run, content);
        LastSettled = run.IsSettled ? run.End - 1 : LastSettled;
    }

    /// <summary>Whether a tree that was built with <see cref="Append"/> has an ID twice.</summary>
    internal bool HasDuplicates()
    {
        _index.Flush();
        return _index.HasOverwritten;
    }

    /// <summary>Turns some code points of one visible run into a tombstone.</summary>
    internal void Delete(RunSpot spot, int count)
    {
        (RunNode leaf, int index, int offset) = MakeSpace(spot);
        if (offset > 0)
        {
            Split(leaf, index++, offset);
        }

        if (count < leaf.Runs[index].Length)
        {
            Split(leaf, index, count);
        }

        Resize(leaf, -count, -leaf.Runs[index].Units);
        leaf.Runs[index].Units = 0;
        MergeTombstones(leaf, index);
        MergeTombstones(leaf, index - 1);
        if (_content.Length / 4 > CapacityFor(0))
        {
            Compact(0);
        }
    }

    /// <summary>Moves the finger to the leaf that holds a position.</summary>
    private RunNode Descend(int point)
    {
        (RunNode node, int rest) = (_root, point);
        while (!node.IsLeaf)
        {
            TextSize[] sizes = node.Sizes;
            int child = 0;
            for (; rest >= sizes[child].Points; child++)
            {
                rest = unchecked(rest - sizes[child].Points);
            }

            node = node.Children[child];
        }

        _fingerStart = point - rest;
        return _finger = node;
    }

    private int UnitsIn(in TextRun run, int points) =>
        run.Units == run.Length ? points : CodePoints.UnitsOf(_content.AsSpan(run.Content, run.Units), points);

    private void Resize(RunNode leaf, int points, int units)
    {
        Points += points;
        Units += units;
        leaf.Resize(points, units);
        if (leaf != _finger)
        {
            _finger = null;
        }
    }

    private void Store(ref TextRun run, ReadOnlySpan<char> content)
    {
        if (content.Length > _content.Length - _used)
        {
            Compact(content.Length);
        }

        (run.Content, run.Units) = (_used, (ushort)content.Length);
        content.CopyTo(_content.AsSpan(_used));
        _used += content.Length;
    }

    /// <summary>The spare room is proportional to the cost of compacting, which is therefore amortized.</summary>
    private int CapacityFor(int more) => Units + (Units / 2) + more + (_leaves.Count * RunNode.Capacity * 2);

    private void Compact(int more)
    {
        char[] content = new char[CapacityFor(more)];
        _used = 0;
        for (RunNode? leaf = _leaves[0]; leaf is not null; leaf = leaf.Next)
        {
            foreach (ref TextRun run in leaf.Runs.AsSpan(0, leaf.Count))
            {
                if (!run.IsDeleted)
                {
                    _content.AsSpan(run.Content, run.Units).CopyTo(content.AsSpan(_used));
                    run.Content = _used;
                    _used += run.Units;
                }
            }
        }

        _content = content;
    }

    /// <summary>Makes sure that the spot's leaf can take two more runs.</summary>
    private RunSpot MakeSpace(RunSpot spot)
    {
        const int Half = RunNode.Capacity / 2;
        if (spot.Leaf.Count <= RunNode.Capacity - 2)
        {
            return spot;
        }

        RunNode sibling = SplitLeaf(spot.Leaf, Half);
        return spot.Index < Half ? spot : new(sibling, spot.Index - Half, spot.Offset);
    }

    private RunNode SplitLeaf(RunNode leaf, int kept)
    {
        var sibling = new RunNode(_leaves.Count + 1) { Count = leaf.Count - kept, Next = leaf.Next };
        _leaves.Add(sibling);
        leaf.Runs.AsSpan(kept, sibling.Count).CopyTo(sibling.Runs);
        (leaf.Count, leaf.Next) = (kept, sibling);
        foreach (ref TextRun run in sibling.Runs.AsSpan(0, sibling.Count))
        {
            _index.Assign(run.Id, run.Length, sibling.Number);
        }

        _last = leaf == _last ? sibling : _last;
        _root = leaf.AddSibling(sibling) ?? _root;
        return sibling;
    }

    private void Split(RunNode leaf, int index, int offset)
    {
        ref TextRun second = ref Open(leaf, index + 1);
        ref TextRun first = ref leaf.Runs[index];
        int units = first.IsDeleted ? 0 : UnitsIn(first, offset);
        second.Id = first.Id + (ulong)offset;
        second.Left = first.LeftAt(offset);
        second.Right = first.Right;
        second.Content = first.Content + units;
        second.Length = (ushort)(first.Length - offset);
        second.Units = (ushort)(first.Units - units);
        first.Length = (ushort)offset;
        first.Units = (ushort)units;
    }

    private static ref TextRun Open(RunNode leaf, int index)
    {
        leaf.Runs.AsSpan(index, leaf.Count++ - index).CopyTo(leaf.Runs.AsSpan(index + 1));
        return ref leaf.Runs[index];
    }

    /// <summary>Merges a run with the next if both are deleted, as after a series of backspaces.</summary>
    private static void MergeTombstones(RunNode leaf, int index)
    {
        TextRun[] runs = leaf.Runs;
        if (index >= 0 && index + 1 < leaf.Count && runs[index].IsDeleted && runs[index].IsContinuedBy(runs[index + 1]))
        {
            runs[index].Length += runs[index + 1].Length;
            runs.AsSpan(index + 2, leaf.Count-- - index - 2).CopyTo(runs.AsSpan(index + 1));
        }
    }
}
