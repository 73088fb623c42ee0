using System;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Threading;

namespace CoreEngine.Storage;

/// <summary>
/// The items that a core wants persisted and that are not staged yet, in order, and the log position at which each
/// staged ticket becomes durable.
/// </summary>
/// <remarks>
/// The backlog is bounded because adjacent items merge, and a truncation drops unstaged entries. Merging stops at a
/// batch's size: an item becomes durable as a whole, so one that grew as fast as it was staged never would.
/// </remarks>
internal sealed class PersistBacklog
{
    /// <summary>The most bytes of entries from several turns that merge under one ticket.</summary>
    internal const int MergeBytesMax = 256 * 1024;

    private const int FencesMax = 1024;

    private PersistItem[] _items = [];
    private (ulong Ticket, ulong End)[] _fences = [];
    private int _first;
    private int _count;

    /// <summary>The bytes of entries in the last item, including those merged into it.</summary>
    private long _lastBytes;
    private long _fenceHead;
    private long _fenceTail;

    internal bool IsEmpty => _count == 0;

    /// <summary>Some staged item still waits for its fsync.</summary>
    internal bool IsAwaited => _fenceTail > _fenceHead;

    /// <summary>The item to stage next.</summary>
    internal ref PersistItem Next => ref _items[_first];

    internal void PrefetchItems()
    {
        const int FirstBytes = 96;
        Prefetch.Object(_items, FirstBytes);
        Prefetch.Object(_fences, FirstBytes);
    }

    /// <param name="bytes">The size of the item's entries; 0 for other kinds.</param>
    internal void Add(in PersistItem item, long bytes)
    {
        if (item.Kind == PersistKind.Truncate)
        {
            DropAbove(item.Last);
        }
        else if (item.Kind == PersistKind.Snapshot)
        {
            DropAll();
        }

        if (TryMerge(item, bytes))
        {
            _lastBytes += bytes;
            return;
        }

        _lastBytes = bytes;

        if (_first + _count == _items.Length)
        {
            MakeSpace();
        }

        _items[_first + _count++] = item;
    }

    /// <summary>Removes the next item once it is fully staged.</summary>
    internal void Pop()
    {
        Invariant.Holds(_count > 0);
        _first++;
        _count--;
        if (_count == 0)
        {
            _first = 0;
        }
    }

    /// <summary>The ticket is durable once the log is durable up to <paramref name="end"/>.</summary>
    /// <param name="merge">True when nothing was submitted since the last fence: one write covers both.</param>
    internal void Fence(ulong ticket, ulong end, bool merge)
    {
        bool any = _fenceTail > _fenceHead;
        if (any && (merge || _fenceTail - _fenceHead == FencesMax))
        {
            _fences[(_fenceTail - 1) % _fences.Length] = (ticket, end);
            return;
        }

        if (_fenceTail - _fenceHead == _fences.Length)
        {
            GrowFences();
        }

        _fences[_fenceTail % _fences.Length] = (ticket, end);
        _fenceTail++;
    }

    /// <summary>The log position that makes the oldest ticket durable; <see cref="ulong.MaxValue"/> for none.</summary>
    internal ulong AwaitedEnd => IsAwaited ? _fences[_fenceHead % _fences.Length].End : ulong.MaxValue;

    /// <summary>True when <see cref="TryRelease"/> would take a ticket.</summary>
    internal bool MayRelease(ulong durableEnd) => IsAwaited && _fences[_fenceHead % _fences.Length].End <= durableEnd;

    /// <summary>Takes the newest ticket that <paramref name="durableEnd"/> makes durable.</summary>
    internal bool TryRelease(ulong durableEnd, out ulong ticket)
    {
        ticket = 0;
        while (_fenceTail > _fenceHead && _fences[_fenceHead % _fences.Length].End <= durableEnd)
        {
            ticket = _fences[_fenceHead % _fences.Length].Ticket;
            _fenceHead++;
        }

        return ticket != 0;
    }

    /// <summary>Releases the buffers if nothing is pending.</summary>
    internal void ReleaseBuffers()
    {
        if (IsEmpty && !IsAwaited)
        {
            _items = [];
            _fences = [];
        }
    }

    /// <summary>Merges consecutive entries into one item under the newer ticket, which covers both.</summary>
    private bool TryMerge(in PersistItem item, long bytes)
    {
        if (_count == 0 || item.Kind != PersistKind.Entries || _lastBytes + bytes > MergeBytesMax)
        {
            return false;
        }

        ref PersistItem last = ref _items[_first + _count - 1];
        if (last.Kind != PersistKind.Entries || last.Last + 1 != item.First)
        {
            return false;
        }

        last = last with { Ticket = item.Ticket, Last = item.Last };
        return true;
    }

    // Truncated entries that were never staged need not be written; later tickets cover theirs. An earlier truncation
    // must not name such an entry either, or recovery would find it beyond the end of the log.
    private void DropAbove(ulong last)
    {
        for (int i = _first; i < _first + _count; i++)
        {
            ref PersistItem item = ref _items[i];
            if (item.Kind is PersistKind.Entries or PersistKind.Truncate && item.Last > last)
            {
                item = item with { Last = last };
            }
        }
    }

    private void GrowFences()
    {
        var grown = new (ulong, ulong)[int.Max(4, 2 * _fences.Length)];
        for (long i = _fenceHead; i < _fenceTail; i++)
        {
            grown[i % grown.Length] = _fences[i % _fences.Length];
        }

        _fences = grown;
    }

    /// <summary>Drops all unstaged entries and truncations, because a snapshot replaces the log.</summary>
    private void DropAll()
    {
        for (int i = _first; i < _first + _count; i++)
        {
            ref PersistItem item = ref _items[i];
            if (item.Kind is PersistKind.Entries or PersistKind.Truncate)
            {
                item = item with { Kind = PersistKind.Entries, First = 1, Last = 0 };
            }
        }
    }

    private void MakeSpace()
    {
        if (_first > 0)
        {
            Array.Copy(_items, _first, _items, 0, _count);
            _first = 0;
        }
        else
        {
            Array.Resize(ref _items, int.Max(4, _items.Length * 2));
        }
    }
}

/// <summary>
/// Messages, such as votes, that must not be sent before their ticket's fsync. If it is full, the newest is dropped, as
/// the network might do.
/// </summary>
internal sealed class HeldMessages
{
    private const int MessagesMax = 256;

    private OutboundMessage[] _messages = [];
    private ulong[] _tickets = [];
    private int _count;

    internal bool IsEmpty => _count == 0;

    internal void Add(in OutboundMessage message, ulong ticket)
    {
        if (_count == _messages.Length && _count < MessagesMax)
        {
            int length = int.Min(int.Max(4, 2 * _count), MessagesMax);
            Array.Resize(ref _messages, length);
            Array.Resize(ref _tickets, length);
        }

        if (_count < MessagesMax)
        {
            _messages[_count] = message;
            _tickets[_count++] = ticket;
        }
    }

    /// <summary>Releases the buffers if no message is held.</summary>
    internal void ReleaseBuffers()
    {
        if (_count == 0)
        {
            _messages = [];
            _tickets = [];
        }
    }

    /// <summary>Takes the oldest message that the durable ticket releases.</summary>
    internal bool TryRelease(ulong durableTicket, out OutboundMessage message)
    {
        if (_count == 0 || _tickets[0] > durableTicket)
        {
            message = default;
            return false;
        }

        message = _messages[0];
        _count--;
        Array.Copy(_messages, 1, _messages, 0, _count);
        Array.Copy(_tickets, 1, _tickets, 0, _count);
        return true;
    }
}
