using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Sync;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>The first byte of a snapshot chunk.</summary>
internal enum DocumentChunkKind : byte
{
    /// <summary>Vectors, boots, timestamps and the number of entries that follow.</summary>
    Head = 1,

    /// <summary>Retained events: <c>varint actor | varint first | varint count | varint stamp | events</c>.</summary>
    Events = 2,

    /// <summary>Entries of the document.</summary>
    Entries = 3,

    /// <summary>Entries of the staged state.</summary>
    Staged = 4,

    /// <summary>Client transactions, in the format of <see cref="EditLog"/>.</summary>
    Edits = 5,

    /// <summary>Client transactions waiting to be reapplied.</summary>
    Returning = 6,
}

/// <summary>
/// A point-in-time view of a document, written in chunks while the document keeps changing. Taking it copies no entries
/// or events.
/// </summary>
/// <remarks>
/// Create and <see cref="Close"/> it on the document's thread; write it on any one thread. The caller must store the
/// length of each chunk.
/// </remarks>
internal sealed class DocumentSnapshot
{
    private readonly ByteBuffer _head = new(4096);
    private readonly List<KeptEvents> _events = [];
    private readonly List<ReadOnlyMemory<byte>> _edits = [];
    private readonly Part _entries;
    private readonly Part _staged;
    private readonly SpilledEntries? _spilled;
    private readonly IEnumerator<DotStore>? _spilledParts;
    private readonly int _editChunks;
    private (EventLog Events, EditLog Edits, EditLog Returning)? _captured;
    private int _nextEvents;
    private int _nextEdits;
    private bool _isHeadWritten;

    internal DocumentSnapshot(DocumentState state)
    {
        state.Events.Capture(_events);
        state.Edits.Capture(_edits);
        _editChunks = _edits.Count;
        state.ToReapply.Capture(_edits);
        _captured = (state.Events, state.Edits, state.ToReapply);
        var reached = new VersionVector(state.Staged.View);
        reached.Join(state.Staged.Covered);
        _entries = new Part(state.Store, state.Vector, DocumentChunkKind.Entries);
        _staged = new Part(state.Staged.Entries.Store, reached, DocumentChunkKind.Staged);
        _spilled = state.Staged.Entries.Spilled;
        _spilled?.Hold();
        _spilledParts = _spilled?.Read();
        _head.Byte((byte)DocumentChunkKind.Head);
        state.WriteHead(_head);
        state.Staged.Write(_head);
        _head.Varint((ulong)state.Store.Count);
        _head.Varint((ulong)state.Staged.Entries.Count);
    }

    /// <summary>Writes the next chunk.</summary>
    /// <param name="lengthMax">The approximate size limit for chunks of entries.</param>
    /// <returns>False if no chunk was left.</returns>
    internal bool TryWrite(ByteBuffer target, int lengthMax)
    {
        if (!_isHeadWritten)
        {
            _isHeadWritten = true;
            target.Raw(_head.Written);
            return true;
        }

        if (_nextEvents < _events.Count)
        {
            KeptEvents kept = _events[_nextEvents++];
            target.Byte((byte)DocumentChunkKind.Events);
            target.Varint((ulong)kept.Actor);
            target.Varint(kept.First);
            target.Varint((ulong)kept.Count);
            target.Varint(kept.Timestamp);
            target.Raw(kept.Events.Span);
            return true;
        }

        if (_nextEdits < _edits.Count)
        {
            target.Byte((byte)(_nextEdits < _editChunks ? DocumentChunkKind.Edits : DocumentChunkKind.Returning));
            target.Raw(_edits[_nextEdits++].Span);
            return true;
        }

        if (_entries.TryWrite(target, lengthMax) || _staged.TryWrite(target, lengthMax))
        {
            return true;
        }

        if (_spilledParts?.MoveNext() != true)
        {
            return false;
        }

        _staged.Append(target, _spilledParts.Current);
        return true;
    }

    /// <summary>Releases the captured entries and buffers. Writing must have stopped.</summary>
    internal void Close()
    {
        _entries.Close();
        _staged.Close();
        _spilled?.Release();
        _captured?.Events.EndCapture();
        _captured?.Edits.EndCapture();
        _captured?.Returning.EndCapture();
        _captured = null;
    }

    private sealed class Part(DotStore store, VersionVector vector, DocumentChunkKind kind)
    {
        private readonly StateView _view = store.Open(vector);
        private readonly StateWriter _writer = new(store.Objects);
        private int _next;

        internal bool TryWrite(ByteBuffer target, int lengthMax)
        {
            int begin = target.Length;
            while (_next < _view.SlotCount && target.Length - begin < lengthMax)
            {
                if (_view.TryRead(_next++, out DotEntry entry))
                {
                    if (target.Length == begin)
                    {
                        target.Byte((byte)kind);
                    }

                    _writer.Write(target, entry, _view.BytesOf(entry));
                }
            }

            return target.Length > begin;
        }

        /// <summary>Writes another store as one chunk, after the view.</summary>
        internal void Append(ByteBuffer target, DotStore more)
        {
            target.Byte((byte)kind);
            _writer.ContinueWith(more.Objects);
            foreach ((_, int slot) in more.Rows)
            {
                _writer.Write(target, more[slot], more.BytesOf(more[slot]));
            }
        }

        internal void Close() => store.Close(_view);
    }
}

/// <summary>Restores a new, empty document from the chunks of a snapshot, in order.</summary>
internal sealed class DocumentRestore(DocumentState state)
{
    private readonly StateReader _entries = new(state.Store);
    private readonly ChunkSplitter _staged = new();
    private int _entriesMissing = -1;
    private int _stagedCount;

    /// <returns>False if the chunk is malformed; the document must then be discarded.</returns>
    internal bool TryTake(ReadOnlySpan<byte> chunk)
    {
        var reader = new ByteReader(chunk);
        if (!reader.TryByte(out byte kind) || (kind == (byte)DocumentChunkKind.Head) != (_entriesMissing < 0))
        {
            return false;
        }

        switch ((DocumentChunkKind)kind)
        {
            case DocumentChunkKind.Head:
                return TryHead(ref reader);
            case DocumentChunkKind.Events:
                return TryEvents(ref reader);
            case DocumentChunkKind.Edits:
                return state.Edits.TryRestore(reader.Rest, state.Actor);
            case DocumentChunkKind.Returning:
                return state.ToReapply.TryRestore(reader.Rest, state.Actor);
            case DocumentChunkKind.Entries:
                return TryEntries(ref reader);
            case DocumentChunkKind.Staged:
                return _staged.TrySplit(reader.Rest, out ReadOnlySpan<byte> whole)
                    && state.Staged.Entries.TryAdd(whole, state.Store);
            default:
                return false;
        }
    }

    /// <summary>Finishes after the last chunk.</summary>
    /// <returns>False if entries are missing.</returns>
    internal bool TryEnd()
    {
        _entries.End();
        return _entriesMissing == 0 && state.Staged.Entries.Count == _stagedCount;
    }

    private bool TryEntries(scoped ref ByteReader reader)
    {
        while (!reader.IsAtEnd)
        {
            if (_entriesMissing == 0 || !_entries.TryRead(ref reader))
            {
                return false;
            }

            _entriesMissing--;
        }

        return true;
    }

    private bool TryHead(scoped ref ByteReader reader)
    {
        if (!state.TryReadHead(ref reader) || !state.Staged.TryRead(ref reader)
            || !reader.TryVarint(out ulong entries) || entries > int.MaxValue
            || !reader.TryVarint(out ulong staged) || staged > int.MaxValue)
        {
            return false;
        }

        _entriesMissing = (int)entries;
        _stagedCount = (int)staged;
        return reader.IsAtEnd;
    }

    private bool TryEvents(scoped ref ByteReader reader)
    {
        if (!reader.TryVarint(out ulong actor) || actor > CrdtLimits.ActorsMax
            || !reader.TryVarint(out ulong first) || first is 0 or > Dot.SequenceMax
            || !reader.TryVarint(out ulong count) || count > int.MaxValue || !reader.TryVarint(out ulong timestamp))
        {
            return false;
        }

        state.Events.Append((int)actor, first, (int)count, reader.Rest, timestamp);
        return true;
    }
}
