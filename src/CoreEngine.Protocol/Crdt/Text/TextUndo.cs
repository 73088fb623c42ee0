using System;
using System.Collections.Generic;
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

    internal void RecordDeletion(RunSpot spot, int length) =>
        Add(new(spot.Id, length, _text.Tree.ContentOf(spot, length).ToString(), _text.Tree.SizeBefore(spot).Points));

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
            Record record = step[^1];
            step.RemoveAt(step.Count - 1);
            if (record.Content is null)
            {
                Delete(record, patches);
            }
            else
            {
                Restore(record, record.Content, source, patches);
            }
        }

        _isReverting = false;
        source.RemoveAt(source.Count - 1);
        Close(target);
        return true;
    }

    private void Delete(Record record, ICollection<TextPatch>? patches)
    {
        RunTree tree = _text.Tree;
        for (ulong id = record.Id; id < record.End;)
        {
            RunSpot spot = tree.Find(id, out int count);
            count = int.Min(count, (int)(record.End - id));
            if (!spot.IsNone && !spot.Run.IsDeleted)
            {
                patches?.Add(new(tree.SizeBefore(spot).Units, tree.ContentOf(spot, count).Length, ""));
                _text.DeleteAt(spot, count);
            }

            id += (ulong)count;
        }
    }

    private void Restore(Record record, string content, List<List<Record>> steps, ICollection<TextPatch>? patches)
    {
        // Each piece goes next to its tombstone, so that it keeps its place among what others have inserted.
        RunTree tree = _text.Tree;
        if (!tree.Find(record.Id, out int count).IsNone && count < record.Length)
        {
            int units = CodePoints.UnitsOf(content, count);
            steps[^1].Add(new(record.Id + (ulong)count, record.Length - count, content[units..], record.Point + count));
            (record, content) = (record with { Length = count }, content[..units]);
        }

        RunSpot left = tree.Find(record.End - 1);
        int point = int.Min(record.Point, tree.Points);
        left = left.IsNone && point > 0 ? tree.Seek(point - 1) : left;
        ulong id = _text.InsertAfter(left, content, record.Length);
        patches?.Add(new(tree.SizeBefore(tree.Find(id)).Units, 0, content));

        // Undoing the insertion of the old characters must now delete the new ones.
        foreach (List<Record> step in steps)
        {
            for (int i = step.Count - 1; i >= 0; i--)
            {
                (ulong from, ulong to) = (ulong.Max(step[i].Id, record.Id), ulong.Min(step[i].End, record.End));
                if (step[i].Content is null && from < to)
                {
                    step.Insert(i, new(id + (from - record.Id), (int)(to - from)));
                }
            }
        }
    }

    /// <param name="Content">Null for an insertion.</param>
    /// <param name="Point">Where deleted text was, in case its tombstone is collected.</param>
    private readonly record struct Record(ulong Id, int Length, string? Content = null, int Point = 0)
    {
        internal ulong End => Id + (ulong)Length;
    }
}
