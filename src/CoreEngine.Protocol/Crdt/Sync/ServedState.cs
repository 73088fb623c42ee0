using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Reconciliation;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>The sender's side of a state transfer: a point-in-time view for one peer.</summary>
internal sealed class ServedState
{
    private readonly DotStore _store;
    private readonly StateView _view;
    private readonly StateWriter _writer;
    private readonly SketchEncoder _sketch = new();
    private readonly ulong[] _known;
    private readonly int _knownCount;

    /// <summary>The slots of the entries to send, ascending by dot.</summary>
    private readonly int[] _slots;
    private RangeSums? _sums;

    /// <summary>The last block of symbols, which the peer requests again if it was lost or came too early.</summary>
    private CodedSymbol[] _symbols = [];
    private int _count;
    private int _next;
    private ulong _position;

    /// <param name="covered">The events whose entries the peer has or knows to be removed.</param>
    /// <param name="orders">The last control event (actor 0) that the peer has applied.</param>
    /// <param name="isInRanges">The peer will choose ranges later: see <see cref="TrySelect"/>.</param>
    internal ServedState(
        SyncPeer peer,
        ulong transfer,
        DocumentState document,
        VersionVector covered,
        ulong orders,
        bool isInRanges)
    {
        Peer = peer;
        Transfer = transfer;
        RetiredBefore = document.Store.RetiredCount;
        _store = document.Store;
        _view = _store.Open(document.Vector);
        _writer = new StateWriter(_store.Objects);
        _slots = new int[_store.Count];
        _known = new ulong[covered.Length == 0 ? 0 : _store.Count];
        bool isRewritten = orders < document.Vector[0];
        int known = 0;
        foreach (DotColumn? column in _store.Columns)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                foreach (int slot in column!.SlotsOf(block))
                {
                    bool isCovered = covered.Covers(_store[slot].Dot);
                    if (isCovered)
                    {
                        _known[known++] = _store[slot].Dot;
                    }

                    if (!isCovered || (isRewritten && FoldedEntries.MayBe(_store, slot)))
                    {
                        _slots[_count++] = slot;
                    }
                }
            }
        }

        _sketch.Reset(_known.AsMemory(0, known), transfer);
        _knownCount = known;
        _sums = isInRanges ? RangeSums.Of(_store) : null;
        IsSelected = !isInRanges;
    }

    internal SyncPeer Peer { get; }

    /// <summary>The transfer ID.</summary>
    internal ulong Transfer { get; }

    /// <summary>Removed entries that the store still kept for earlier views when this one opened.</summary>
    internal int RetiredBefore { get; }

    /// <summary>The flow-control credit in bytes.</summary>
    internal long Credit { get; set; }

    /// <summary>The earliest time for the next chunk under the rate limit.</summary>
    internal long NextAtNs { get; set; }

    /// <summary>When the transfer expires unless the peer sends another request.</summary>
    internal long EndsAtNs { get; set; }

    /// <summary>Whether the entries to send are determined.</summary>
    internal bool IsSelected { get; private set; }

    /// <summary>All entries were sent.</summary>
    internal bool IsDone => _position == ulong.MaxValue;

    /// <summary>Resumes sending after a dot.</summary>
    internal void Resume(ulong position)
    {
        int low = 0;
        int high = _count;
        while (low < high)
        {
            int middle = (low + high) / 2;
            _ = _view.TryRead(_slots[middle], out DotEntry entry);
            if (entry.Dot <= position)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        _next = low;
        _position = position;
    }

    /// <summary>Writes the next chunk of entries.</summary>
    /// <returns>The end of the chunk, for <see cref="Advance"/>.</returns>
    internal (int Next, ulong Position) Write(ByteBuffer target, int lengthMax)
    {
        Invariant.Holds(!IsDone);
        int end = StateChunk.WriteHead(target, Transfer, _position);
        _writer.Begin();
        int next = _next;
        ulong position = _position;
        while (next < _count && target.Length < lengthMax)
        {
            bool read = _view.TryRead(_slots[next], out DotEntry entry);
            Invariant.Holds(read);
            _writer.Write(target, entry, _view.BytesOf(entry));
            position = entry.Dot;
            next++;
        }

        position = next == _count ? ulong.MaxValue : position;
        StateChunk.WriteEnd(target, end, position);
        return (next, position);
    }

    /// <summary>Records that a chunk was sent.</summary>
    internal void Advance((int Next, ulong Position) end) => (_next, _position) = end;

    /// <summary>Writes the next block of symbols for the covered entries, or repeats the last one.</summary>
    /// <returns>False if another block was requested; the peer must restart the transfer.</returns>
    internal bool TryWriteSymbols(ByteBuffer target, int first)
    {
        if (first == _sketch.Produced)
        {
            _symbols = new CodedSymbol[SketchBlock.SymbolsAfter(first)];
            _sketch.Produce(_symbols);
        }
        else if (first != _sketch.Produced - _symbols.Length)
        {
            return false;
        }

        int begin = target.Length;
        bool written = SketchBlock.TryWrite(
            target.Take(SketchBlock.BytesMax(_symbols.Length)), first, _sketch.ItemCount, _symbols, out int length);
        Invariant.Holds(written);
        target.Truncate(begin + length);
        return true;
    }

    /// <summary>Writes the pages of some ranges: over the covered dots or, for a repair, over all entries.</summary>
    /// <returns>False if the ranges are malformed or missing, or their pages would not fit.</returns>
    internal bool TryWritePages(ByteBuffer target, ReadOnlySpan<byte> ranges, int bytesMax)
    {
        _sums ??= RangeSums.Of(_known.AsSpan(0, _knownCount));
        var reader = new ByteReader(ranges);
        int bytes = 0;
        while (!reader.IsAtEnd)
        {
            if (!RangePage.TryReadRange(ref reader, out DotRange range)
                || (bytes > 0 && bytes + RangePage.BytesMax(range.Bits) > bytesMax))
            {
                return false;
            }

            bytes += RangePage.BytesMax(range.Bits);
            RangePage.Write(target, _sums, range);
        }

        return bytes > 0;
    }

    /// <summary>Restricts the transfer to some ranges and starts sending.</summary>
    /// <param name="ranges">Ascending. A repeated call can only narrow the selection.</param>
    /// <returns>False, with nothing changed, if the ranges are malformed.</returns>
    internal bool TrySelect(ReadOnlySpan<byte> ranges)
    {
        if (!AreAscending(ranges))
        {
            return false;
        }

        var reader = new ByteReader(ranges);
        int kept = 0;
        int at = 0;
        while (RangePage.TryReadRange(ref reader, out DotRange range))
        {
            for (; at < _count && _view.TryRead(_slots[at], out DotEntry entry) && entry.Dot <= range.Last; at++)
            {
                if (entry.Dot >= range.First)
                {
                    _slots[kept++] = _slots[at];
                }
            }
        }

        _count = kept;
        IsSelected = true;
        Resume(0);
        return true;
    }

    internal void Close() => _store.Close(_view);

    private static bool AreAscending(ReadOnlySpan<byte> ranges)
    {
        var reader = new ByteReader(ranges);
        ulong last = 0;
        while (!reader.IsAtEnd)
        {
            if (!RangePage.TryReadRange(ref reader, out DotRange range) || range.First < last)
            {
                return false;
            }

            last = range.Last;
        }

        return true;
    }
}
