using System;
using System.Buffers;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using CoreEngine.Protocol.Crdt.Text;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>A text in memory that several editors can change concurrently (a sequence CRDT in FugueMax order). Texts
/// that have applied the same updates are equal. Not thread-safe.</summary>
/// <remarks>Edits take effect at once. Exchange them with <see cref="TakeUpdate"/> and <see cref="Apply"/>, or get
/// the text from a document, which replicates them. An edit that throws has changed nothing.</remarks>
public sealed class SharedText
{
    /// <summary>The most UTF-16 code units that local edits can grow a text to.</summary>
    public const int MaxLength = 64 * 1024 * 1024;

    private readonly TextOutbox _outbox = new();
    private readonly TextUpdate _update = new();
    private readonly ByteBuffer _encoded = new(0);

    /// <summary>What the latest collection dropped, for cursors. See <see cref="TextCollection.Lost"/>.</summary>
    private RunTree? _collected;

    /// <summary>Creates an empty text.</summary>
    /// <param name="editor">An ID that no other instance of the text uses, such as a random number. Concurrent
    /// insertions at one position are ordered by it.</param>
    public SharedText(ulong editor)
    {
        var editors = new EditorTable();
        _ = editors.Add(editor);
        Sequence = new TextSequence(editors, new RunTree());
    }

    /// <summary>The ID of the editor who makes the local edits.</summary>
    public ulong Editor => Sequence.Editors[TextOutbox.Self];

    /// <summary>The number of UTF-16 code units.</summary>
    public int Length => Tree.Units;

    /// <summary>The number of code points.</summary>
    public int CodePointCount => Tree.Points;

    /// <summary>Whether there are local edits that no update has carried yet.</summary>
    public bool HasUpdate => !_outbox.IsEmpty;

    /// <summary>How many pulls have found that the document collected this text's tombstones or origins.</summary>
    /// <remarks>That takes 250,000 tombstone runs, or a replica of 0.2.0. No content is lost, but edits that were
    /// concurrent with the collection may have moved, and cursors should be created again.</remarks>
    public int CollectionCount { get; private set; }

    internal TextSequence Sequence { get; private set; }

    internal RunTree Tree => Sequence.Tree;

    internal TextUndo? Undo { get; set; }

    /// <summary>Called during each local edit. It must not use the text.</summary>
    internal Action? Editing { get; set; }

    /// <summary>Whether a document takes and applies the updates.</summary>
    internal bool IsInDocument { get; init; }

    /// <summary>Loads what <see cref="Save"/> returned.</summary>
    /// <param name="saved">The encoded text.</param>
    /// <param name="editor">A new editor ID. An earlier one is safe only if it made no edit after the save.</param>
    /// <exception cref="FormatException">The bytes are truncated, corrupt or not a saved text.</exception>
    public static SharedText Load(ReadOnlySpan<byte> saved, ulong editor)
    {
        var text = new SharedText(editor);
        text.Sequence = TextSnapshot.Read(saved, text.Sequence.Editors) ?? throw new FormatException(
            "The bytes are not a saved text, or are truncated or corrupt. Pass exactly what SharedText.Save returned.");
        if (text.Sequence.CollectedBelow.TryGetValue(TextOutbox.Self, out long next))
        {
            for (RunSpot spot = text.Tree.First; !spot.IsNone; spot = spot.Next)
            {
                bool isOwn = CharId.EditorOf(spot.Id) == TextOutbox.Self;
                next = isOwn ? long.Max(next, CharId.CounterOf(spot.Run.End)) : next;
            }

            text._outbox.Resume(next);
        }

        return text;
    }

    /// <summary>Inserts text at an offset.</summary>
    /// <exception cref="ArgumentException">The offset is out of range or inside a surrogate pair, the text has an
    /// unpaired surrogate, or the result would exceed <see cref="MaxLength"/>.</exception>
    public void Insert(int offset, ReadOnlySpan<char> text, TextUnit unit = TextUnit.Utf16) =>
        Replace(offset, 0, text, unit);

    /// <summary>Deletes a range.</summary>
    /// <exception cref="ArgumentException">The range is outside the text or splits a surrogate pair.</exception>
    public void Delete(int offset, int count, TextUnit unit = TextUnit.Utf16) => Replace(offset, count, default, unit);

    /// <summary>Deletes a range and inserts text in its place.</summary>
    /// <exception cref="ArgumentException">See <see cref="Insert"/> and <see cref="Delete"/>.</exception>
    public void Replace(int offset, int count, ReadOnlySpan<char> text, TextUnit unit = TextUnit.Utf16)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        int point = PointAt(offset, unit, nameof(offset));
        count = count == 0 ? 0 : PointAt((long)offset + count, unit, nameof(count)) - point;
        int points = CodePoints.Count(text);
        if (points < 0 || (points > 0 && text.Length > MaxLength - Length))
        {
            ThrowInvalid(points < 0, nameof(text));
        }

        while (count > 0)
        {
            RunSpot spot = Tree.Seek(point);
            int deleted = int.Min(count, spot.Remaining);
            DeleteAt(spot, deleted);
            count -= deleted;
        }

        if (points > 0)
        {
            _ = InsertAfter(point == 0 ? default : Tree.Seek(point - 1), text, points);
        }
    }

    /// <summary>Converts an offset between units.</summary>
    /// <exception cref="ArgumentException">The offset is out of range or inside a surrogate pair.</exception>
    public int ConvertOffset(int offset, TextUnit from, TextUnit to)
    {
        int point = PointAt(offset, from, nameof(offset));
        return to == TextUnit.CodePoint ? point
            : point == CodePointCount ? Length
            : Tree.SizeBefore(Tree.Seek(point)).Units;
    }

    /// <summary>Copies a range.</summary>
    /// <exception cref="ArgumentException">The range is outside the text or splits a surrogate pair.</exception>
    public string Substring(int offset, int count, TextUnit unit = TextUnit.Utf16)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        int point = PointAt(offset, unit, nameof(offset));
        _ = PointAt((long)offset + count, unit, nameof(count));
        int units = ConvertOffset(offset + count, unit, TextUnit.Utf16) - ConvertOffset(offset, unit, TextUnit.Utf16);
        return string.Create(
            units, (Tree, point), static (target, from) => from.Tree.CopyTo(from.Tree.Seek(from.point), target));
    }

    /// <summary>Copies the whole text.</summary>
    public override string ToString() => Sequence.ToString();

    /// <summary>Creates a cursor at a UTF-16 offset.</summary>
    /// <param name="offset">The position.</param>
    /// <param name="followsNext">False to stay after the previous character, true to stay before the next one.</param>
    /// <exception cref="ArgumentException">The offset is out of range or inside a surrogate pair.</exception>
    public TextCursor CursorAt(int offset, bool followsNext = false)
    {
        int point = PointAt(offset, TextUnit.Utf16, nameof(offset)) - (followsNext ? 0 : 1);
        if (point < 0 || point == CodePointCount)
        {
            return new(0, 0, followsNext);
        }

        ulong id = Tree.Seek(point).Id;
        return new(Sequence.Editors[CharId.EditorOf(id)], CharId.CounterOf(id) + 1, followsNext);
    }

    /// <summary>Finds a cursor's UTF-16 offset. If its character was deleted, that is where it used to be.</summary>
    /// <returns>Null if the character has not arrived yet, or was removed with the whole text. Also if its
    /// tombstone was collected, unless that was by the latest collection and this instance had it.</returns>
    public int? OffsetOf(TextCursor cursor)
    {
        if (cursor.Character == 0)
        {
            return cursor.IsBefore ? Length : 0;
        }

        ulong id = cursor.Character is < 0 or > CharId.CounterMax
            ? 0
            : CharId.Of(Sequence.Editors.Find(cursor.Editor), cursor.Character - 1);
        (RunSpot spot, int side) = (Tree.Find(id), cursor.IsBefore ? 0 : 1);
        if (spot.IsNone && _collected?.Find(id) is { IsNone: false } lost)
        {
            if (lost.Run.Right == 0)
            {
                return 0;
            }

            (spot, side) = (Tree.Find(lost.Run.Right), 1);
        }

        return spot.IsNone ? null : Tree.SizeBefore(spot with { Offset = spot.Offset + side }).Units;
    }

    /// <summary>Encodes the local edits since the previous update, for the other replicas to apply.</summary>
    /// <exception cref="InvalidOperationException">The text belongs to a document.</exception>
    public byte[] TakeUpdate() => EncodeOwn().ToArray();

    /// <summary>Like <see cref="TakeUpdate"/>, without allocating.</summary>
    /// <exception cref="InvalidOperationException">The text belongs to a document.</exception>
    public void WriteUpdate(IBufferWriter<byte> target)
    {
        ArgumentNullException.ThrowIfNull(target);
        target.Write(EncodeOwn());
    }

    /// <summary>Merges another editor's update, entirely or not at all.</summary>
    /// <param name="update">From <see cref="TakeUpdate"/>. It is validated but has no checksum.</param>
    /// <param name="patches">Receives the visible changes, in order.</param>
    /// <exception cref="InvalidOperationException">The text belongs to a document.</exception>
    public TextApplyResult Apply(ReadOnlySpan<byte> update, ICollection<TextPatch>? patches = null)
    {
        ThrowIfInDocument();
        if (!_update.TryRead(update) || _update.Editors.Count > CharId.EditorsMax - Sequence.Editors.Count)
        {
            return TextApplyResult.Invalid;
        }

        if (_update.Editors[0] == Editor
            && !Sequence.HasSeen(CharId.Of(TextOutbox.Self, _update.First), _update.End - _update.First))
        {
            return TextApplyResult.DuplicateEditor;
        }

        if (!Sequence.IsReadyFor(_update))
        {
            return TextApplyResult.MissingUpdate;
        }

        _ = Sequence.Merge(_update, patches);
        return TextApplyResult.Applied;
    }

    /// <summary>Encodes the text with all that is needed to merge further updates. Deleted content, the undo history
    /// and which edits are unsent are not included.</summary>
    public byte[] Save() => TextSnapshot.Write(Sequence);

    /// <summary>Like <see cref="Save"/>, without tombstones and origins.</summary>
    /// <remarks>Use it once every replica has applied all updates, and then have every replica load the result. A
    /// replica that keeps its old state may order later edits differently.</remarks>
    public byte[] SaveCollected() => TextSnapshot.Write(TextCollection.Collect(Sequence, Tree));

    /// <summary>Replaces the sequence with one that has the same editor table and all unsent edits.</summary>
    internal void Rebuild(TextSequence rebuilt)
    {
        RunTree lost = TextCollection.Lost(Tree, rebuilt, out bool isCollected);
        Undo?.Reanchor(lost);
        (_collected, CollectionCount) = isCollected ? (lost, CollectionCount + 1) : (_collected, CollectionCount);
        Sequence = rebuilt;
    }

    /// <inheritdoc cref="TextOutbox.Reanchor"/>
    internal bool ReanchorUnsent(TextSequence rebuilt) => _outbox.Reanchor(Tree, rebuilt);

    /// <inheritdoc cref="TextOutbox.Peek"/>
    internal byte[] PeekUpdate() => _outbox.Peek(Tree, Sequence.Editors);

    /// <summary>Encodes unsent edits, up to about a size. The result is valid until the next call.</summary>
    internal ReadOnlySpan<byte> Encode(int bytesMax)
    {
        _encoded.Clear();
        _outbox.Take(Tree, Sequence.Editors, _encoded, bytesMax);
        return _encoded.Written;
    }

    /// <summary>Inserts valid text right after a character, which may be deleted, or at the start.</summary>
    /// <returns>The ID of the first new character.</returns>
    internal ulong InsertAfter(RunSpot left, ReadOnlySpan<char> text, int points)
    {
        RunTree tree = Tree;
        var run = new TextRun { Id = _outbox.Allocate(points), Left = left.IsNone ? 0 : left.Id };
        RunSpot gap = left.IsNone ? tree.Start : tree.GapAfter(left);
        RunSpot next = gap.Following;
        run.Right = next.IsNone || next.Run.IsSettled ? 0 : next.Run.Id;
        ulong first = run.Id;
        Undo?.RecordInsertion(first, points);
        Editing?.Invoke();
        for (; points > TextRun.LengthMax; points -= TextRun.LengthMax)
        {
            int units = CodePoints.UnitsOf(text, TextRun.LengthMax);
            run.Length = TextRun.LengthMax;
            RunSpot spot = tree.Insert(gap, ref run, text[..units]);
            text = text[units..];
            (gap, run.Id, run.Left) = (new(spot.Leaf, spot.Index + 1), run.End, run.End - 1);
        }

        run.Length = (ushort)points;
        _ = tree.Insert(gap, ref run, text);
        return first;
    }

    /// <summary>Deletes code points of one visible run.</summary>
    internal void DeleteAt(RunSpot spot, int count)
    {
        Undo?.RecordDeletion(spot, count);
        Editing?.Invoke();
        _outbox.AddDeletion(spot.Id, count);
        Tree.Delete(spot, count);
    }

    private ReadOnlySpan<byte> EncodeOwn()
    {
        ThrowIfInDocument();
        return Encode(int.MaxValue);
    }

    private int PointAt(long offset, TextUnit unit, string name)
    {
        int length = unit == TextUnit.CodePoint ? CodePointCount : Length;
        int point = offset < 0 || offset > length ? -1
            : unit == TextUnit.CodePoint ? (int)offset
            : Tree.PointAt((int)offset);
        if (point < 0)
        {
            ThrowBadOffset(offset, length, name);
        }

        return point;
    }

    private void ThrowIfInDocument()
    {
        if (IsInDocument)
        {
            throw new InvalidOperationException(
                "This text belongs to a document, which exchanges its updates. Flush and pull through its editor.");
        }
    }

    [DoesNotReturn]
    private static void ThrowBadOffset(long offset, int length, string name) => throw (offset < 0 || offset > length
        ? new ArgumentOutOfRangeException(name, $"Offset {offset} is outside the text, whose length is {length}.")
        : new ArgumentException($"Offset {offset} is inside a surrogate pair. Move it by one.", name));

    [DoesNotReturn]
    private static void ThrowInvalid(bool isMalformed, string name) => throw new ArgumentException(
        isMalformed
            ? "The text has an unpaired surrogate. Insert both halves of a pair together."
            : $"A text can have at most {MaxLength} UTF-16 code units. Split it into several texts.",
        name);
}
