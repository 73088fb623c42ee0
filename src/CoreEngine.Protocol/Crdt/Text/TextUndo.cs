using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using CoreEngine.Protocol.Crdt.Text;

namespace CoreEngine;

/// <summary>Undoes and redoes the local edits of a <see cref="SharedText"/>, and leaves other editors' edits alone.
/// Not thread-safe.</summary>
/// <remarks>An undo is an ordinary edit and replicates like one. Deleted text comes back as new characters, so if two
/// editors delete the same range and both undo, it appears twice.</remarks>
public sealed class TextUndo
{
    private readonly SharedText _text;
    private readonly int _maxSteps;
    private readonly List<List<Record>> _undo = [];
    private readonly List<List<Record>> _redo = [];

    /// <summary>The deleted characters that came back, as runs whose right origin is the first new ID.</summary>
    private readonly RunTree _restored = new();
    private List<Record> _open = [];
    private bool _isReverting;

    /// <summary>Starts recording a text's local edits.</summary>
    /// <param name="text">The text, which can have one history.</param>
    /// <param name="maxSteps">How many steps to keep. Older ones are dropped.</param>
    /// <exception cref="InvalidOperationException">The text already has a history.</exception>
    public TextUndo(SharedText text, int maxSteps = 100)
    {
        ArgumentNullException.ThrowIfNull(text);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(maxSteps);
        (_text, _maxSteps) = (text, maxSteps);
        text.Undo = text.Undo is null
            ? this
            : throw new InvalidOperationException("The text already has a TextUndo. Use that one.");
    }

    /// <summary>Whether there is a step to undo.</summary>
    public bool CanUndo => _open.Count > 0 || _undo.Count > 0;

    /// <summary>Whether there is a step to redo. A new local edit clears these steps.</summary>
    public bool CanRedo => _redo.Count > 0;

    /// <summary>Ends the current step. The edits between two calls are undone together.</summary>
    public void EndStep() => Close(_undo);

    /// <summary>Reverts the latest step.</summary>
    /// <param name="patches">Receives the visible changes, in order.</param>
    /// <returns>False if there is no step.</returns>
    public bool Undo(ICollection<TextPatch>? patches = null) => Revert(_undo, _redo, patches);

    /// <summary>Reverts the latest undo.</summary>
    /// <param name="patches">Receives the visible changes, in order.</param>
    /// <returns>False if there is no step.</returns>
    public bool Redo(ICollection<TextPatch>? patches = null) => Revert(_redo, _undo, patches);

    internal void RecordInsertion(ulong id, int length)
    {
        if (_open.Count > 0 && _open[^1] is { Content: null } last && last.End == id)
        {
            _open[^1] = last with { Length = last.Length + length };
        }
        else
        {
            Add(new(id, length));
        }
    }

    internal void RecordDeletion(RunSpot spot, int length)
    {
        RunTree tree = _text.Tree;
        int point = tree.SizeBefore(spot).Points;
        Add(new(spot.Id, length, tree.ContentOf(spot, length).ToString(), point == 0 ? 0 : tree.Seek(point - 1).Id));
    }

    /// <summary>Gives the deletions whose tombstones are gone the nearest place that remains.</summary>
    /// <param name="lost">From <see cref="TextCollection.Lost"/>.</param>
    internal void Reanchor(RunTree lost)
    {
        foreach (List<Record> step in (List<Record>[])[.. _undo, .. _redo, _open])
        {
            foreach (ref Record record in CollectionsMarshal.AsSpan(step))
            {
                RunSpot spot = lost.Find(record.Id) is { IsNone: false } first ? first : lost.Find(record.Anchor);
                record = spot.IsNone ? record : record with { Anchor = spot.Run.Right };
            }
        }
    }

    private void Add(Record record)
    {
        _open.Add(record);
        if (!_isReverting)
        {
            _redo.Clear();
        }
    }

    private void Close(List<List<Record>> steps)
    {
        if (_open.Count > 0)
        {
            steps.Add(_open);
            steps.RemoveRange(0, int.Max(0, steps.Count - _maxSteps));
            _open = [];
        }
    }

    private bool Revert(List<List<Record>> source, List<List<Record>> target, ICollection<TextPatch>? patches)
    {
        EndStep();
        if (source.Count == 0)
        {
            return false;
        }

        _isReverting = true;
        for (List<Record> step = source[^1]; step.Count > 0;)
        {
            if (step[^1].Content is null)
            {
                Delete(step, patches);
            }
            else
            {
                Restore(step, patches);
            }
        }

        _isReverting = false;
        source.RemoveAt(source.Count - 1);
        Close(target);
        return true;
    }

    /// <summary>Takes an insertion off a step, and deletes its characters and those that replaced them.</summary>
    private void Delete(List<Record> step, ICollection<TextPatch>? patches)
    {
        (RunTree tree, Record record, int count) = (_text.Tree, step[^1], 0);
        step.RemoveAt(step.Count - 1);
        for (ulong id = record.Id; id < record.End; id += (ulong)count)
        {
            RunSpot spot = tree.Find(id, out count);
            count = int.Min(count, (int)(record.End - id));
            if (!spot.IsNone && !spot.Run.IsDeleted)
            {
                patches?.Add(new(tree.SizeBefore(spot).Units, tree.ContentOf(spot, count).Length, ""));
                _text.DeleteAt(spot, count);
            }
        }

        for (ulong id = record.Id; id < record.End; id += (ulong)count)
        {
            if (ReplacementOf(id, out count) is not 0 and ulong replacement)
            {
                step.Add(new(replacement, int.Min(count, (int)(record.End - id))));
            }
        }
    }

    /// <summary>Takes a range of deleted IDs off a step, and inserts their content again.</summary>
    /// <remarks>The result must not depend on where runs are split, which a snapshot changes.</remarks>
    private void Restore(List<Record> step, ICollection<TextPatch>? patches)
    {
        (RunTree tree, int first) = (_text.Tree, step.Count - 1);
        while (first > 0 && step[first - 1].IsContinuedBy(step[first]))
        {
            first--;
        }

        (Record record, ulong end) = (step[first], step[^1].End);
        ReadOnlySpan<char> rest = record.End == end
            ? record.Content
            : string.Concat(step[first..].ConvertAll(static part => part.Content));
        step.RemoveRange(first, step.Count - first);
        for ((ulong id, ulong previous) = (record.Id, record.Previous); id < end; previous = id - 1)
        {
            // Each piece goes next to its tombstone, so that it keeps its place among what others have inserted.
            int count = Adjacent(id, (int)ulong.Min(end - id, TextRun.LengthMax));
            RunSpot left = tree.Find(id + (ulong)count - 1);
            if (left.IsNone)
            {
                RunSpot restored = tree.Find(ReplacementOf(previous, out _));
                left = tree.Find(record.Anchor);
                left = restored.CompareTo(left) > 0 ? restored : left;
            }

            ReadOnlySpan<char> content = rest[..CodePoints.UnitsOf(rest, count)];
            var run = new TextRun { Id = id, Length = (ushort)count, Right = _text.InsertAfter(left, content, count) };
            _restored.Append(ref run, default);
            patches?.Add(new(tree.SizeBefore(tree.Find(run.Right)).Units, 0, content.ToString()));
            rest = rest[content.Length..];
            id = run.End;
        }
    }

    /// <summary>How many IDs from one on are next to each other in the text. If it is gone: how many are gone too.
    /// </summary>
    private int Adjacent(ulong id, int countMax)
    {
        RunSpot spot = _text.Tree.Find(id, out int count);
        while (!spot.IsNone && count < countMax && spot.Next is { IsNone: false } next && next.Id == spot.Run.End)
        {
            (spot, count) = (next, count + next.Remaining);
        }

        return int.Min(count, countMax);
    }

    /// <returns>0 if the character has not been restored.</returns>
    private ulong ReplacementOf(ulong id, out int count) =>
        _restored.Find(id, out count) is { IsNone: false } spot ? spot.Run.Right + (ulong)spot.Offset : 0;

    /// <param name="Content">Null for an insertion.</param>
    /// <param name="Previous">The visible character before deleted text, which an earlier undo may bring back.</param>
    /// <param name="Anchor">Once the tombstones are gone, the nearest earlier character that remains.</param>
    private readonly record struct Record(
        ulong Id, int Length, string? Content = null, ulong Previous = 0, ulong Anchor = 0)
    {
        internal ulong End => Id + (ulong)Length;

        internal bool IsContinuedBy(Record next) => Content is not null && End == next.Id && Previous == next.Previous;
    }
}
