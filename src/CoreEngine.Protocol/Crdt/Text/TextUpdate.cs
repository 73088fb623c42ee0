using System;
using System.Buffers;
using System.Collections.Generic;
using System.Text.Unicode;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>The kinds of edit in an update.</summary>
internal enum EditKind : byte
{
    Insert = 0,

    /// <summary>Characters that their editor deleted before it sent them. They have no content.</summary>
    InsertDeleted = 1,

    Delete = 2,
}

/// <summary>A decoded edit. The editor indexes in its IDs refer to <see cref="TextUpdate.Editors"/>.</summary>
internal readonly record struct TextEdit(
    EditKind Kind, ulong Id, int Length, ulong Left = 0, ulong Right = 0, int Content = 0, int Units = 0);

/// <summary>Decodes and validates a batch of one editor's edits. Reusable.</summary>
/// <remarks>The format is in docs/internals/text.md; <see cref="TextOutbox"/> writes it.</remarks>
internal sealed class TextUpdate
{
    internal const byte Tag = 1;
    internal const int KindBits = 2;

    /// <summary>The index of the editor who made the edits.</summary>
    internal const int Author = 1;

    private char[] _content = [];
    private int _used;
    private long _counter;

    internal List<ulong> Editors { get; } = [];

    internal List<TextEdit> Edits { get; } = [];

    /// <summary>The counter of the first inserted character. The others follow without a gap.</summary>
    internal long First { get; private set; }

    /// <summary>The counter after the last inserted character.</summary>
    internal long End => _counter;

    internal ReadOnlySpan<char> ContentOf(in TextEdit edit) => _content.AsSpan(edit.Content, edit.Units);

    internal bool TryRead(ReadOnlySpan<byte> bytes)
    {
        Editors.Clear();
        Edits.Clear();
        _used = 0;
        _content = _content.Length < bytes.Length ? new char[int.Max(bytes.Length, 64)] : _content;
        var reader = new ByteReader(bytes);
        if (!TryReadHeader(ref reader) || !reader.TryCount(int.MaxValue, 3, out int count))
        {
            return false;
        }

        while (Edits.Count < count && TryReadEdit(ref reader, out TextEdit edit))
        {
            Edits.Add(edit);
        }

        return Edits.Count == count && reader.IsAtEnd && _counter < CharId.CounterMax;
    }

    private bool TryReadHeader(ref ByteReader reader)
    {
        if (!reader.TryByte(out byte tag) || tag != Tag || !reader.TryCount(CharId.EditorsMax, 1, out int count))
        {
            return false;
        }

        while (Editors.Count < count && reader.TryVarint(out ulong editor))
        {
            // The author under a second index would escape the check against references to its later characters.
            if (Editors.Count > 0 && editor == Editors[0])
            {
                return false;
            }

            Editors.Add(editor);
        }

        bool isValid = reader.TryVarint(out ulong first) && first <= CharId.CounterMax;
        First = _counter = isValid ? (long)first : 0;
        return isValid && count > 0 && Editors.Count == count;
    }

    private bool TryReadEdit(ref ByteReader reader, out TextEdit edit)
    {
        edit = default;
        if (!reader.TryVarint(out ulong head) || head >> KindBits is 0 or > 4 * TextRun.LengthMax
            || !TryReadId(ref reader, out ulong first))
        {
            return false;
        }

        (var kind, int length) = ((EditKind)(head % (1 << KindBits)), (int)(head >> KindBits));
        if (kind == EditKind.Delete)
        {
            edit = new(kind, first, length);
            bool isEarlier = CharId.EditorOf(first) != Author || CharId.CounterOf(first) + length <= _counter;
            return first != 0 && length <= TextRun.LengthMax && isEarlier;
        }

        int start = _used;
        if (kind > EditKind.Delete || !TryReadId(ref reader, out ulong right)
            || (kind == EditKind.Insert && !TryReadContent(ref reader, ref length)))
        {
            return false;
        }

        edit = new(kind, CharId.Of(Author, _counter), length, first, right, start, _used - start);
        _counter += length;
        return length <= TextRun.LengthMax;
    }

    /// <param name="length">In, the bytes; out, the code points.</param>
    private bool TryReadContent(ref ByteReader reader, ref int length)
    {
        Span<char> target = _content.AsSpan(_used);
        if (!reader.TryTake(length, out ReadOnlySpan<byte> bytes)
            || Utf8.ToUtf16(bytes, target, out _, out int units, replaceInvalidSequences: false)
                != OperationStatus.Done)
        {
            return false;
        }

        length = units == length ? length : CodePoints.Count(target[..units]);
        _used += units;
        return true;
    }

    private bool TryReadId(ref ByteReader reader, out ulong id)
    {
        id = 0;
        if (!reader.TryVarint(out ulong editor) || editor > (ulong)Editors.Count)
        {
            return false;
        }

        if (editor == 0)
        {
            return true;
        }

        if (!reader.TryVarint(out ulong number) || number >= (ulong)(editor == Author ? _counter : CharId.CounterMax))
        {
            return false;
        }

        id = CharId.Of((int)editor, editor == Author ? _counter - 1 - (long)number : (long)number);
        return true;
    }
}
