using System;
using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>The replicated state of a text, and the merging of updates into it.</summary>
/// <remarks>Merging is idempotent, and updates commute as long as each comes after the characters that it names. An
/// update that names unknown characters is merged too, but no longer commutes with the one that has them.</remarks>
internal sealed class TextSequence(EditorTable editors, RunTree tree)
{
    private readonly List<int> _indexes = [];
    private bool _hasMissed;

    internal EditorTable Editors => editors;

    internal RunTree Tree => tree;

    internal FugueOrder Order { get; } = new(tree, editors);

    /// <summary>By editor index: an unknown character with a lower counter was deleted and collected.</summary>
    internal Dictionary<int, long> CollectedBelow { get; } = [];

    /// <summary>In a document, the Lamport time of the latest batch that named an unknown character.</summary>
    internal ulong MissedAt { get; set; }

    public override string ToString() =>
        string.Create(tree.Units, tree, static (target, tree) => tree.CopyTo(tree.First, target));

    /// <summary>Whether every character that the update names is known here, or inserted by it.</summary>
    internal bool IsReadyFor(TextUpdate update)
    {
        foreach (TextEdit edit in update.Edits)
        {
            if (edit.Kind == EditKind.Delete
                ? !HasSeen(update, edit.Id, edit.Length)
                : !HasSeen(update, edit.Left, 1) || !HasSeen(update, edit.Right, 1))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Whether all characters of a range are here or were collected.</summary>
    internal bool HasSeen(ulong id, long length)
    {
        for (ulong end = id + (ulong)length; id < end;)
        {
            if (tree.Find(id, out int count).IsNone && (count = Collected(id, count)) == 0)
            {
                return false;
            }

            id += (ulong)count;
        }

        return true;
    }

    /// <param name="patches">Receives the visible changes.</param>
    /// <returns>False if the update named an unknown character.</returns>
    internal bool Merge(TextUpdate update, ICollection<TextPatch>? patches)
    {
        _hasMissed = false;
        _indexes.Clear();
        _indexes.Add(0);
        foreach (ulong editor in update.Editors)
        {
            _indexes.Add(editors.Add(editor));
        }

        foreach (TextEdit edit in update.Edits)
        {
            if (edit.Kind == EditKind.Delete)
            {
                Delete(Local(edit.Id), edit.Length, patches);
            }
            else
            {
                var run = new TextRun { Id = Local(edit.Id), Left = Local(edit.Left), Right = Local(edit.Right) };
                Insert(run, edit.Length, update.ContentOf(edit), patches);
            }
        }

        return !_hasMissed;
    }

    private ulong Local(ulong id) => CharId.Of(_indexes[CharId.EditorOf(id)], CharId.CounterOf(id));

    private bool HasSeen(TextUpdate update, ulong id, long length)
    {
        if (id == 0)
        {
            return true;
        }

        (int editor, long counter) = (CharId.EditorOf(id), CharId.CounterOf(id));
        length = editor == TextUpdate.Author ? long.Min(length, update.First - counter) : length;
        return length <= 0 || HasSeen(CharId.Of(editors.Find(update.Editors[editor - 1]), counter), length);
    }

    /// <summary>How many of some unknown characters, from the first on, were collected.</summary>
    private int Collected(ulong id, int length) =>
        CollectedBelow.Count > 0 && CollectedBelow.TryGetValue(CharId.EditorOf(id), out long below)
            ? (int)long.Clamp(below - CharId.CounterOf(id), 0, length)
            : 0;

    /// <summary>Inserts the parts of a run that are new.</summary>
    private void Insert(TextRun run, int length, ReadOnlySpan<char> content, ICollection<TextPatch>? patches)
    {
        while (length > 0)
        {
            bool isNew = tree.Find(run.Id, out int count).IsNone;
            count = int.Min(count, length);
            if (isNew && Collected(run.Id, count) is > 0 and int collected)
            {
                (isNew, count) = (false, collected);
            }

            int units = count == length || content.IsEmpty ? content.Length : CodePoints.UnitsOf(content, count);
            run.Length = (ushort)count;
            if (isNew)
            {
                Integrate(ref run, content[..units], patches);
            }
            else if (units == 0)
            {
                Delete(run.Id, count, patches);
            }

            content = content[units..];
            length -= count;
            (run.Id, run.Left) = (run.End, run.End - 1);
        }
    }

    private void Integrate(ref TextRun run, ReadOnlySpan<char> content, ICollection<TextPatch>? patches)
    {
        (ulong left, ulong right) = (run.Left, run.Right);
        RunSpot gap = Order.Place(ref run);
        _hasMissed |= run.Left != left || (run.Right != right && !tree.Contains(right));
        RunSpot spot = tree.Insert(gap, ref run, content);
        if (patches is not null && !content.IsEmpty)
        {
            patches.Add(new(tree.SizeBefore(spot).Units, 0, content.ToString()));
        }
    }

    private void Delete(ulong id, int length, ICollection<TextPatch>? patches)
    {
        while (length > 0)
        {
            RunSpot spot = tree.Find(id, out int count);
            count = int.Min(count, length);
            _hasMissed |= spot.IsNone;
            if (!spot.IsNone && !spot.Run.IsDeleted)
            {
                patches?.Add(new(tree.SizeBefore(spot).Units, tree.ContentOf(spot, count).Length, ""));
                tree.Delete(spot, count);
            }

            (id, length) = (id + (ulong)count, length - count);
        }
    }
}
