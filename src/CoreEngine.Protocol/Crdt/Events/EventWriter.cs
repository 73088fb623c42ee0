using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Encodes the events of one transaction.</summary>
/// <remarks>Reused; grows to the longest transaction. Not thread-safe.</remarks>
internal sealed class EventWriter
{
    private readonly ByteBuffer _events = new(512);
    private readonly ByteBuffer _event = new(256);
    private ulong[] _removed = new ulong[16];
    private int _removedCount;
    private int _lastFlags = -1;

    /// <summary>Events written, each <c>varint length | event</c>.</summary>
    internal ReadOnlySpan<byte> Written => _events.Written;

    internal int Count { get; private set; }

    /// <summary>The number of dots that the current event removes so far.</summary>
    internal int RemovedCount => _removedCount;

    /// <summary>The transaction would not fit into one interval.</summary>
    internal bool IsTooLong => _events.Length > CrdtLimits.TransactionBytesMax;

    /// <summary>Events that make the transaction too long are counted and discarded.</summary>
    internal bool MayDiscard { get; set; }

    internal bool HasDiscarded { get; private set; }

    internal void Clear()
    {
        _events.Clear();
        _removedCount = 0;
        _lastFlags = -1;
        Count = 0;
        MayDiscard = false;
        HasDiscarded = false;
    }

    /// <summary>Adds a removal to the current event.</summary>
    internal void Remove(ulong dot)
    {
        Invariant.Holds(_removedCount < CrdtLimits.RemovedDotsMax);
        if (_removedCount == _removed.Length)
        {
            Array.Resize(ref _removed, 2 * _removed.Length);
        }

        _removed[_removedCount++] = dot;
    }

    /// <summary>Ends the current event with the entry that it adds.</summary>
    /// <param name="needs">The encoded new dependencies; may be empty.</param>
    internal void Add(
        ReadOnlySpan<byte> needs,
        ObjectTable objects,
        int row,
        byte mark,
        ReadOnlySpan<byte> element,
        ReadOnlySpan<byte> value)
    {
        Begin(EventFlags.Adds, needs);
        objects.WritePath(row, _event);
        _event.Byte(mark);
        _event.Bytes(element);
        _event.Bytes(value);
        End();
    }

    /// <summary>Ends the current event without adding an entry.</summary>
    /// <param name="flags">Begins or Orders with a value; None for a removal.</param>
    internal void End(EventFlags flags, ReadOnlySpan<byte> needs, ReadOnlySpan<byte> value)
    {
        Begin(flags, needs);
        if (flags != EventFlags.None)
        {
            _event.Bytes(value);
        }

        End();
    }

    private void Begin(EventFlags flags, ReadOnlySpan<byte> needs)
    {
        _event.Clear();
        flags |= needs.IsEmpty ? EventFlags.None : EventFlags.Depends;
        flags |= _removedCount == 0 ? EventFlags.None : EventFlags.Removes;
        _event.Byte((byte)flags);
        _event.Raw(needs);
        if (_removedCount > 0)
        {
            WriteRuns();
        }
    }

    /// <summary>Writes the removed dots as sorted, maximal runs, so that the encoding is canonical.</summary>
    private void WriteRuns()
    {
        Span<ulong> dots = _removed.AsSpan(0, _removedCount);
        dots.Sort();
        int runs = 1;
        for (int i = 1; i < dots.Length; i++)
        {
            runs += dots[i] == dots[i - 1] + 1 ? 0 : 1;
        }

        _event.Varint((ulong)runs);
        ulong next = 0;
        for (int i = 0; i < dots.Length;)
        {
            int end = i + 1;
            while (end < dots.Length && dots[end] == dots[end - 1] + 1)
            {
                end++;
            }

            _event.Varint(dots[i] - next);
            _event.Varint((ulong)(end - i - 1));
            next = dots[end - 1] + 1;
            i = end;
        }

        _removedCount = 0;
    }

    private void End()
    {
        if (_lastFlags >= 0)
        {
            // The event before was not the last one of its transaction.
            _events.Mark(_lastFlags, (byte)EventFlags.Continues);
        }

        _events.Varint((ulong)_event.Length);
        _lastFlags = _events.Length;
        _events.Raw(_event.Written);
        Count++;
        if (MayDiscard && IsTooLong)
        {
            _events.Clear();
            _lastFlags = -1;
            HasDiscarded = true;
        }
    }
}
