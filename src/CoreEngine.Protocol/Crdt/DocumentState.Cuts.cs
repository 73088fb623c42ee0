using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>What an event of the control group orders every replica to do.</summary>
internal enum OrderKind : byte
{
    /// <summary>Everybody knows these events: <c>stable vector | closed vector</c>.</summary>
    Cut = 1,
}

/// <summary>What the control group has ordered, at the same place of the history on every replica.</summary>
internal sealed partial class DocumentState
{
    /// <summary>Cuts whose order some replica may not have carried out yet. More than this many wait for the next one.
    /// </summary>
    private const int ClosingCutsMax = 16;

    private readonly List<ulong> _folding = [];
    private readonly List<(ulong Order, VersionVector Closed)> _closing = [];

    /// <summary>Every member has these events on its medium.</summary>
    internal VersionVector Stable { get; } = new();

    /// <summary>Every event that was written without knowing one of these is here. Not to be changed.</summary>
    internal VersionVector Closed => _closing.Count > 0 ? _closing[^1].Closed : new();

    /// <summary>Writes an order that tells of a cut.</summary>
    internal static void WriteCut(ByteBuffer target, VersionVector stable, VersionVector closed)
    {
        target.Byte((byte)OrderKind.Cut);
        stable.Write(target);
        closed.Write(target);
    }

    /// <summary>Writes how far the control group's cuts have come.</summary>
    internal void WriteCuts(ByteBuffer target)
    {
        Stable.Write(target);
        target.Varint((ulong)_closing.Count);
        foreach ((ulong order, VersionVector closed) in _closing)
        {
            target.Varint(order);
            closed.Write(target);
        }
    }

    /// <summary>Reads what <see cref="WriteCuts"/> wrote, in place of what is here.</summary>
    internal bool TryReadCuts(scoped ref ByteReader source)
    {
        _closing.Clear();
        bool read = Stable.TryRead(ref source);
        read &= source.TryCount(ClosingCutsMax, 2, out int closing);
        for (int i = 0; i < closing && read; i++)
        {
            var closed = new VersionVector();
            read = source.TryVarint(out ulong order) && closed.TryRead(ref source);
            _closing.Add((order, closed));
        }

        return read;
    }

    /// <summary>All that an order presupposes is known.</summary>
    internal static bool IsReady(
        ReadOnlySpan<byte> order, VersionVector known, out int actor, out ulong sequence)
    {
        var reader = new ByteReader(order);
        var stable = new VersionVector();
        actor = 0;
        sequence = 0;
        if (!reader.TryByte(out byte kind) || kind != (byte)OrderKind.Cut || !stable.TryRead(ref reader))
        {
            return true;
        }

        for (actor = 0; actor < stable.Length; actor++)
        {
            sequence = stable[actor];
            if (sequence > known[actor])
            {
                return false;
            }
        }

        return true;
    }

    /// <param name="sequence">Of the event of actor 0 that orders it.</param>
    private void CarryOut(ulong sequence, ReadOnlySpan<byte> order)
    {
        var reader = new ByteReader(order);
        var stable = new VersionVector();
        var closed = new VersionVector();
        if (reader.TryByte(out byte kind) && kind == (byte)OrderKind.Cut
            && stable.TryRead(ref reader) && closed.TryRead(ref reader))
        {
            Stable.Join(stable);
            Events.DropThrough(Stable);
            DropStableEdits();
            Close(sequence, closed);
            GiveBack();
        }
    }

    /// <summary>Gives memory back that nothing needs any more. Between two commands, and when a view was closed.
    /// </summary>
    internal void GiveBack()
    {
        Store.FreeRetired();
        Store = Store.IsSparse ? Store.ToDense() : Store;
    }

    /// <summary>
    /// Folds what an earlier order has told to be closed, once that order is closed itself.
    /// </summary>
    /// <remarks>
    /// Not at once: somebody may have written an addition that saw a removal, but not yet all that was written beside
    /// the removal; whoever folds before that addition arrives would drop more than who folds after it. When the order
    /// is closed all such events are known everywhere, and whatever is not known yet has seen all that is folded.
    /// </remarks>
    private void Close(ulong sequence, VersionVector closed)
    {
        VersionVector? folded = null;
        while (_closing.Count > 0 && _closing[0].Order <= closed[0])
        {
            folded = _closing[0].Closed;
            _closing.RemoveAt(0);
        }

        if (_closing.Count < ClosingCutsMax && (_closing.Count == 0 || !_closing[^1].Closed.Includes(closed)))
        {
            _closing.Add((sequence, closed));
        }

        if (folded is not null)
        {
            Fold(folded);
        }
    }

    private void Fold(VersionVector closed)
    {
        Store.Keep();
        _folding.Clear();
        _folding.AddRange(Store.Marked);
        _folding.Sort();
        foreach (ulong dot in _folding)
        {
            int slot = closed.Covers(dot) ? Store.Find(dot) : -1;
            if (slot >= 0 && Store[slot].Mark != 0)
            {
                TypeRules.Fold(Store, slot);
            }
        }

        Store.Marked.RemoveAll(dot => Store.Find(dot) < 0);
    }
}
