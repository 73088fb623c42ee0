using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>The instruction in a control event, which every replica executes.</summary>
internal enum OrderKind : byte
{
    /// <summary>Announces a stable cut: <c>stable vector | closed vector</c>.</summary>
    Cut = 1,
}

/// <summary>Stable cuts, which every replica applies at the same point in the control group's events.</summary>
internal sealed partial class DocumentState
{
    /// <summary>The limit of <see cref="_closing"/>. A cut beyond it is folded as part of a later one.</summary>
    private const int ClosingCutsMax = 16;

    /// <summary>Scratch list of the marked dots that are being folded.</summary>
    private readonly List<ulong> _folding = [];

    /// <summary>
    /// Closed vectors that are not folded yet, oldest first, each with the sequence of the control event that announced
    /// it.
    /// </summary>
    private readonly List<(ulong Order, VersionVector Closed)> _closing = [];

    /// <summary>The events that every member had on disk at the last applied cut.</summary>
    internal VersionVector Stable { get; } = new();

    /// <summary>The closed events: every event concurrent with one of them is applied here. Do not modify.</summary>
    internal VersionVector Closed => _closing.Count > 0 ? _closing[^1].Closed : new();

    /// <summary>Writes the value of a control event that announces a cut.</summary>
    internal static void WriteCut(ByteBuffer target, VersionVector stable, VersionVector closed)
    {
        target.Byte((byte)OrderKind.Cut);
        stable.Write(target);
        closed.Write(target);
    }

    /// <summary>Writes the stable vector and the cuts that are not folded yet.</summary>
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

    /// <summary>Replaces the cuts with those that <see cref="WriteCuts"/> wrote.</summary>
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

    /// <summary>Whether a vector covers a cut's stable vector. If not, outputs a missing dependency.</summary>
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

    /// <param name="sequence">The sequence of the control event (actor 0).</param>
    private void ApplyCut(ulong sequence, ReadOnlySpan<byte> order)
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
            ReleaseMemory();
        }
    }

    /// <summary>Frees unused memory. Call it between commands, and after closing a view.</summary>
    internal void ReleaseMemory()
    {
        Store.FreeRetired();
        Store = Store.IsSparse ? Store.ToDense() : Store;
    }

    /// <summary>
    /// Folds the tombstones of an earlier closed cut once the event that announced it is itself closed.
    /// </summary>
    /// <remarks>
    /// Folding at once would diverge. An addition may have seen a removal but not every event concurrent with it, and a
    /// replica that folds before that addition arrives would drop more than one that folds after. Once the announcement
    /// is closed, every replica has all such events, and any later event has seen all that is folded.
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
        Store.Commit();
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
