using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Transactions of clients as they asked for them, oldest first: should this replica's number be retired
/// before others have the events, they are carried out again under another one.</summary>
/// <remarks>
/// Each is <c>varint last event | varint length | operations</c>. Bounded: beyond the budget the oldest go, and
/// <see cref="LostThrough"/> says so. The same calls keep the same transactions, whatever pieces they stand in.
/// Allocates nothing in steady state. Not thread-safe.
/// </remarks>
/// <param name="bytesMax">Bytes kept at most.</param>
internal sealed class EditLog(long bytesMax)
{
    /// <summary>Bytes of a piece, but for one that a longer transaction has to itself.</summary>
    private readonly int _pieceBytes = (int)long.Clamp(bytesMax / 64, 256, LogBuffers.PooledBytes);

    private readonly Queue<Piece> _pieces = new();
    private readonly Stack<Piece> _spare = new();
    private Piece? _last;
    private int _captures;

    /// <summary>Bytes kept.</summary>
    internal long Bytes { get; private set; }

    /// <summary>Transactions kept.</summary>
    internal int Count { get; private set; }

    /// <summary>Those up to this event had no room; 0: all had.</summary>
    internal ulong LostThrough { get; private set; }

    /// <summary>Keeps a transaction behind the others.</summary>
    /// <param name="last">The dot of its last event: under which number it was written, and where.</param>
    internal void Append(ulong last, ReadOnlySpan<byte> operations)
    {
        int length = Varint.SizeOf(last) + Varint.SizeOf((ulong)operations.Length) + operations.Length;
        Piece piece = PieceFor(length);
        Span<byte> target = piece.Bytes.AsSpan(piece.End, length);
        target = target[Varint.Write(target, last)..];
        target = target[Varint.Write(target, (ulong)operations.Length)..];
        operations.CopyTo(target);
        piece.End += length;
        Bytes += length;
        Count++;
        while (Bytes > bytesMax && TryPeek(out ulong lost, out _))
        {
            LostThrough = lost;
            Drop();
        }
    }

    /// <summary>Looks at the oldest transaction. It stays as it is until it is dropped.</summary>
    internal bool TryPeek(out ulong last, out ReadOnlySpan<byte> operations)
    {
        last = 0;
        operations = default;
        if (Count == 0)
        {
            return false;
        }

        Piece piece = _pieces.Peek();
        var reader = new ByteReader(piece.Bytes.AsSpan(piece.Begin, piece.End - piece.Begin));
        bool read = reader.TryVarint(out last) && reader.TryBytes(int.MaxValue, out operations);
        Invariant.Holds(read);
        return true;
    }

    /// <summary>Drops the oldest transaction.</summary>
    internal void Drop()
    {
        bool any = TryPeek(out ulong last, out ReadOnlySpan<byte> operations);
        Invariant.Holds(any);
        int length = Varint.SizeOf(last) + Varint.SizeOf((ulong)operations.Length) + operations.Length;
        Piece piece = _pieces.Peek();
        piece.Begin += length;
        Bytes -= length;
        Count--;
        if (piece.Begin == piece.End)
        {
            _ = _pieces.Dequeue();
            _last = piece == _last ? null : _last;
            Return(piece);
        }
    }

    /// <summary>Takes note of all transactions that are here now. Their bytes stay as they are, whatever becomes of the
    /// log, and may be read on another thread until <see cref="EndCapture"/>.</summary>
    internal void Capture(List<ReadOnlyMemory<byte>> target)
    {
        _captures++;
        foreach (Piece piece in _pieces)
        {
            target.Add(piece.Bytes.AsMemory(piece.Begin, piece.End - piece.Begin));
        }
    }

    internal void EndCapture() => _captures--;

    /// <summary>Takes in what <see cref="Capture"/> noted, behind the others.</summary>
    /// <param name="actor">Who wrote those that name no actor, as an older version left them.</param>
    /// <returns>False when the bytes make no sense.</returns>
    internal bool TryRestore(ReadOnlySpan<byte> captured, int actor)
    {
        var reader = new ByteReader(captured);
        while (!reader.IsAtEnd)
        {
            if (!reader.TryVarint(out ulong last) || last == 0
                || !reader.TryBytes(int.MaxValue, out ReadOnlySpan<byte> operations))
            {
                return false;
            }

            Append(Named(last, actor), operations);
        }

        return true;
    }

    /// <summary>After a restart: what had no room before.</summary>
    /// <param name="actor">As of <see cref="TryRestore"/>.</param>
    internal void RestoreLost(ulong lostThrough, int actor) =>
        LostThrough = lostThrough == 0 ? 0 : Named(lostThrough, actor);

    private static ulong Named(ulong last, int actor) =>
        last > Dot.SequenceMax ? last : new Dot(actor, last).Value;

    private Piece PieceFor(int length)
    {
        if (_last is null || _last.Bytes.Length - _last.End < length)
        {
            _last = length <= _pieceBytes && _spare.TryPop(out Piece? spare)
                ? spare
                : new Piece(int.Max(_pieceBytes, length));
            _pieces.Enqueue(_last);
        }

        return _last;
    }

    private void Return(Piece piece)
    {
        if (piece.Bytes.Length == _pieceBytes && _captures == 0 && _spare.Count < 4)
        {
            piece.Begin = 0;
            piece.End = 0;
            _spare.Push(piece);
        }
        else if (_captures == 0)
        {
            LogBuffers.Return(piece.Bytes);
        }
    }

    private sealed class Piece(int capacity)
    {
        internal byte[] Bytes { get; } = LogBuffers.Rent(capacity);

        /// <summary>Where the oldest transaction begins.</summary>
        internal int Begin { get; set; }

        /// <summary>Where the next one goes.</summary>
        internal int End { get; set; }
    }
}
