using System;
using System.Collections.Generic;
using System.Text;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Tracks the local edits that have not been sent, and encodes them as updates.</summary>
/// <remarks>Insertions are a range of counters whose runs are read from the tree, so typing records nothing. Only
/// deletions are listed, and a character is deleted once: the list never outgrows the tree.</remarks>
internal sealed class TextOutbox
{
    /// <summary>The local editor's index in its own table.</summary>
    internal const int Self = 1;

    private readonly List<(ulong Id, int Length)> _deleted = [];

    /// <summary>The other editors that the update names. They follow the author in its list.</summary>
    private readonly EditorTable _named = new();
    private readonly ByteBuffer _edits = new(0);

    /// <summary>By the first ID of an unsent run: the origins to send instead of its own, where they are not 0.
    /// </summary>
    private Dictionary<ulong, (ulong Left, ulong Right)>? _origins;
    private long _sent;
    private long _next;

    internal bool IsEmpty => _sent == _next && _deleted.Count == 0;

    /// <summary>Continues an earlier session of the same editor.</summary>
    internal void Resume(long counter) => _sent = _next = counter;

    /// <summary>Assigns IDs to new characters and returns the first.</summary>
    internal ulong Allocate(int length)
    {
        _next += length;
        return CharId.Of(Self, _next - length);
    }

    internal void AddDeletion(ulong id, int length)
    {
        length = CharId.EditorOf(id) == Self ? (int)long.Clamp(_sent - CharId.CounterOf(id), 0, length) : length;
        if (length == 0)
        {
            return;
        }

        (ulong last, int lastLength) = _deleted.Count == 0 ? default : _deleted[^1];
        if ((id + (ulong)length == last || last + (ulong)lastLength == id) && length + lastLength <= TextRun.LengthMax)
        {
            _deleted[^1] = (ulong.Min(id, last), length + lastLength);
        }
        else
        {
            _deleted.Add((id, length));
        }
    }

    /// <summary>If a removal took an origin of an unsent insertion, gives each its nearest neighbours that remain or
    /// were typed before it, so that they keep their order. Take all updates before the next edit.</summary>
    /// <returns>Whether an origin was lost.</returns>
    internal bool Reanchor(RunTree tree, TextSequence rebuilt)
    {
        Dictionary<ulong, (ulong Left, ulong Right)> origins = [];
        Stack<(ulong First, ulong Last)> withoutRight = [];
        (ulong survivor, bool hasLostOrigin) = (0, false);
        for (RunSpot spot = _sent < _next ? tree.First : default; !spot.IsNone;)
        {
            bool isUnsent = IsUnsent(spot.Id);
            bool remains = !rebuilt.Tree.Find(spot.Id, out int count).IsNone;
            count = int.Min(count, spot.Remaining);
            bool endsUnsent = IsUnsent(spot.Id + (ulong)count - 1);
            count = endsUnsent == isUnsent ? count : (int)(_sent - CharId.CounterOf(spot.Id));
            while (withoutRight.TryPeek(out var run) && (remains || (isUnsent && run.First > spot.Id)))
            {
                origins[withoutRight.Pop().First] = (origins[run.First].Left, spot.Id);
            }

            ulong last = spot.Id + (ulong)count - 1;
            if (isUnsent)
            {
                origins[spot.Id] = (withoutRight.TryPeek(out var earlier) ? earlier.Last : survivor, 0);
                withoutRight.Push((spot.Id, last));
                hasLostOrigin |= IsLost(spot.Run.LeftAt(spot.Offset), rebuilt) || IsLost(spot.Run.Right, rebuilt);
            }

            survivor = remains ? last : survivor;
            spot = spot.Skip(count);
        }

        _origins = hasLostOrigin ? origins : null;
        return hasLostOrigin;
    }

    /// <summary>Encodes all unsent edits, which stay unsent.</summary>
    internal byte[] Peek(RunTree tree, EditorTable editors)
    {
        (long sent, (ulong, int)[] deleted) = (_sent, [.. _deleted]);
        var target = new ByteBuffer();
        Take(tree, editors, target, int.MaxValue);
        _sent = sent;
        _deleted.AddRange(deleted);
        return [.. target.Written];
    }

    /// <summary>Encodes unsent edits and marks them as sent.</summary>
    /// <param name="bytesMax">No edit is added beyond this size, so the update may exceed it by one run.</param>
    internal void Take(RunTree tree, EditorTable editors, ByteBuffer target, int bytesMax)
    {
        _edits.Clear();
        _named.Clear();
        (long first, int inserts, int deletes) = (_sent, 0, 0);
        for (; _sent < _next && Size < bytesMax; inserts++)
        {
            WriteInsertion(tree, editors);
        }

        for (; deletes < _deleted.Count && Size < bytesMax; deletes++)
        {
            WriteHead(EditKind.Delete, _deleted[deletes].Length);
            WriteId(editors, _deleted[deletes].Id);
        }

        _deleted.RemoveRange(0, deletes);
        _origins = _sent < _next ? _origins : null;
        target.Byte(TextUpdate.Tag);
        target.Varint((ulong)_named.Count + 1);
        target.Varint(editors[Self]);
        for (int i = 1; i <= _named.Count; i++)
        {
            target.Varint(_named[i]);
        }

        target.Varint((ulong)first);
        target.Varint((ulong)(inserts + deletes));
        target.Raw(_edits.Written);
    }

    private int Size => _edits.Length + (_named.Count * Varint.BytesMax);

    private bool IsUnsent(ulong id) => CharId.EditorOf(id) == Self && CharId.CounterOf(id) >= _sent;

    private bool IsLost(ulong id, TextSequence rebuilt) => id != 0 && !IsUnsent(id) && !rebuilt.HasSeen(id, 1);

    private void WriteInsertion(RunTree tree, EditorTable editors)
    {
        RunSpot spot = tree.Find(CharId.Of(Self, _sent), out int length);
        ReadOnlySpan<char> content = tree.ContentOf(spot, length);
        bool isKeystroke = content is [< '\u0080'];
        int bytes = isKeystroke ? 1 : Encoding.UTF8.GetByteCount(content);
        WriteHead(bytes == 0 ? EditKind.InsertDeleted : EditKind.Insert, bytes == 0 ? length : bytes);
        (ulong left, ulong right) = _origins?.GetValueOrDefault(spot.Id) ?? default;
        WriteId(editors, left == 0 ? spot.Run.LeftAt(spot.Offset) : left);
        WriteId(editors, right == 0 ? spot.Run.Right : right);
        if (isKeystroke)
        {
            _edits.Byte((byte)content[0]);
        }
        else
        {
            _ = Encoding.UTF8.GetBytes(content, _edits.Take(bytes));
        }

        _sent += length;
    }

    private void WriteHead(EditKind kind, int length) =>
        _edits.Varint(((ulong)length << TextUpdate.KindBits) | (ulong)kind);

    private void WriteId(EditorTable editors, ulong id)
    {
        int editor = CharId.EditorOf(id);
        _edits.Varint((ulong)(editor <= Self ? editor : Self + _named.Add(editors[editor])));
        if (id != 0)
        {
            _edits.Varint((ulong)(editor == Self ? _sent - 1 - CharId.CounterOf(id) : CharId.CounterOf(id)));
        }
    }
}
