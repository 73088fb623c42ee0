using System;
using CoreEngine.Model;

namespace CoreEngine.Apply;

/// <summary>Holds one applied batch's replies back to back, by log index, until they are delivered.</summary>
/// <remarks>Grows to a batch's high-water mark and stays there. One thread at a time.</remarks>
internal sealed class ReplyBuffer
{
    /// <summary>Precedes each type's name, after a rejection's text. UTF-8 never contains this byte.</summary>
    internal const byte TypeSeparator = 0xFF;

    /// <summary>The offset of a reply that was discarded for its size.</summary>
    private const int TooLarge = -1;

    private byte[] _bytes = new byte[4096];
    private (ulong Index, int Offset, int Length)[] _entries = new (ulong, int, int)[256];
    private int _used;
    private int _count;
    private int _next;

    /// <summary>Whether any reply of the batch was discarded for its size.</summary>
    internal bool HasTooLarge { get; private set; }

    /// <summary>Only for the reply of a typed state machine, which begins with its status.</summary>
    internal static bool IsRejection(ReadOnlySpan<byte> reply) => reply is [(byte)CommandStatus.Rejected, ..];

    /// <summary>A typed reply without the names of an exception's types.</summary>
    internal static ReadOnlySpan<byte> WithoutTypes(ReadOnlySpan<byte> reply) =>
        IsRejection(reply) && reply.IndexOf(TypeSeparator) is >= 0 and int end ? reply[..end] : reply;

    internal void Clear()
    {
        HasTooLarge = false;
        _used = 0;
        _count = 0;
        _next = 0;
    }

    internal void Add(ulong index, ReadOnlySpan<byte> reply)
    {
        if (reply.Length > Limits.ReplyBytesMax)
        {
            AddTooLarge(index);
            return;
        }

        reply.CopyTo(Reserve(index, reply.Length));
    }

    internal void AddTooLarge(ulong index)
    {
        HasTooLarge = true;
        Put(index, TooLarge, 0);
    }

    /// <summary>Returns space for a reply, which the caller fills in.</summary>
    internal Span<byte> Reserve(ulong index, int length)
    {
        if (_used + length > _bytes.Length)
        {
            Array.Resize(ref _bytes, int.Max(_bytes.Length * 2, _used + length));
        }

        Put(index, _used, length);
        _used += length;
        return _bytes.AsSpan(_used - length, length);
    }

    /// <summary>An entry's reply; empty if it has none. Fastest if called in index order.</summary>
    internal ReadOnlySpan<byte> Take(ulong index) => Seek(index) && _entries[_next].Length > 0
        ? _bytes.AsSpan(_entries[_next].Offset, _entries[_next].Length)
        : default;

    internal bool IsTooLarge(ulong index) => HasTooLarge && Seek(index) && _entries[_next].Offset == TooLarge;

    /// <summary>Adds the entries that a typed state machine rejected.</summary>
    internal void RecordRejections(IndexRuns rejected, ulong trimmed)
    {
        foreach ((ulong index, int offset, int length) in _entries.AsSpan(0, _count))
        {
            if (length > 0 && IsRejection(_bytes.AsSpan(offset, length)) && index > rejected.KnownAfter)
            {
                rejected.Add(index, trimmed);
            }
        }
    }

    private void Put(ulong index, int offset, int length)
    {
        if (_count == _entries.Length)
        {
            Array.Resize(ref _entries, _count * 2);
        }

        if (_count == 0 || _entries[_count - 1].Index < index)
        {
            _entries[_count++] = (index, offset, length);
            return;
        }

        if (!Seek(index))
        {
            Array.Copy(_entries, _next, _entries, _next + 1, _count++ - _next);
        }

        _entries[_next] = (index, offset, length);
    }

    /// <summary>Moves the cursor to the first reply at or after an index. True if it is at that index.</summary>
    private bool Seek(ulong index)
    {
        if (_next > 0 && _entries[_next - 1].Index >= index)
        {
            _next = 0;
        }

        while (_next < _count && _entries[_next].Index < index)
        {
            _next++;
        }

        return _next < _count && _entries[_next].Index == index;
    }
}
