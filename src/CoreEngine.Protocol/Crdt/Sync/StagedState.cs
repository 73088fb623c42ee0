using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>The type of a <see cref="DocumentCommand.Stage"/> command.</summary>
internal enum StageKind : byte
{
    /// <summary>Starts a transfer, from scratch or by resuming from what is staged.</summary>
    Begin = 1,

    /// <summary>Entries, ascending by dot.</summary>
    Entries = 2,

    /// <summary>Dots of our entries that the peer has removed.</summary>
    Removed = 3,
}

/// <summary>
/// A peer's state that arrives in chunks through the local log. It stays invisible until it is complete and
/// <see cref="DocumentState.Join(StagedState)"/> applies it atomically.
/// </summary>
/// <remarks>
/// Each chunk names its transfer and start position, and is ignored if they do not match. The staged state survives a
/// restart, and a new transfer resumes from <see cref="Covered"/>.
/// </remarks>
internal sealed class StagedState(DocumentState document, ValuePlacement? placement)
{
    private readonly ByteBuffer _cuts = new(16);

    /// <summary>The entries received.</summary>
    internal StagedEntries Entries { get; private set; } = new(placement);

    /// <summary>The transfer ID; 0 if nothing is staged.</summary>
    internal ulong Transfer { get; private set; }

    /// <summary>The ID of the last transfer that ended.</summary>
    internal ulong Joined { get; private set; }

    /// <summary>The events that the peer's state reflects.</summary>
    internal VersionVector View { get; } = new();

    /// <summary>Our vector at the start: its entries are in our own state or were removed.</summary>
    internal VersionVector Base { get; } = new();

    /// <summary>The events whose entries this transfer may skip: they are staged or covered by our own state.</summary>
    internal VersionVector Covered { get; } = new();

    /// <summary>The dot up to which entries have arrived; <see cref="ulong.MaxValue"/> once all have.</summary>
    internal ulong Position { get; private set; }

    /// <summary>Dots of our entries that the peer has removed, in no particular order.</summary>
    internal List<ulong> Removed { get; } = [];

    /// <summary>The boots of the peer's state.</summary>
    internal ActorBoots Boots { get; } = new();

    /// <summary>The highest timestamp in the peer's state.</summary>
    internal ulong MaxTimestamp { get; private set; }

    /// <summary>The peer's actor ID; 0 if it has none.</summary>
    internal int Writer { get; private set; }

    /// <summary>Ends the transfer after its state was used or discarded.</summary>
    internal void End()
    {
        Joined = Transfer;
        Clear();
    }

    /// <summary>The peer's cuts, as <see cref="DocumentState.WriteCuts"/> wrote them.</summary>
    internal ReadOnlySpan<byte> Cuts => _cuts.Written;

    /// <summary>Replaces the document's entries with these, and keeps none.</summary>
    internal void HandOver()
    {
        // The old entries go first, because both may not fit in memory.
        document.Store.Abandon();
        document.Store = Entries.Store;
        Entries.Load();
        Entries = new(placement);
    }

    internal void Clear()
    {
        Transfer = 0;
        Position = 0;
        MaxTimestamp = 0;
        Writer = 0;
        Entries.Abandon();
        Entries = new(placement);
        View.Clear();
        Base.Clear();
        Covered.Clear();
        Removed.Clear();
        Removed.TrimExcess();
    }

    /// <summary>Computes the <see cref="Covered"/> vector for resuming in another transfer.</summary>
    internal void CopyReached(VersionVector target)
    {
        target.CopyFrom(Covered);
        int reached = (int)(Position >> Dot.SequenceBits);
        for (int actor = 0; actor < View.Length && actor <= reached; actor++)
        {
            ulong last = actor < reached ? View[actor] : ulong.Min(View[actor], Position & Dot.SequenceMax);
            target[actor] = ulong.Max(target[actor], last);
        }
    }

    /// <summary>Writes the command that starts a transfer.</summary>
    /// <param name="isNew">True discards what is staged; false keeps the covered part.</param>
    /// <param name="head">The peer's output of <see cref="WriteHead"/>.</param>
    internal static void WriteBegin(
        ByteBuffer target, ulong transfer, bool isNew, VersionVector covered, ReadOnlySpan<byte> head)
    {
        target.Byte((byte)DocumentCommand.Stage);
        target.Byte((byte)StageKind.Begin);
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), transfer);
        target.Byte(isNew ? (byte)1 : (byte)0);
        covered.Write(target);
        target.Raw(head);
    }

    /// <summary>Writes a state's header for a transfer: everything except its entries.</summary>
    internal static void WriteHead(ByteBuffer target, DocumentState state)
    {
        state.Vector.Write(target);
        state.Boots.Write(target);
        target.Varint(state.MaxTimestamp);
        target.Varint((ulong)state.Actor);
        state.WriteCuts(target);
    }

    /// <summary>Reads what <see cref="WriteHead"/> wrote.</summary>
    internal static bool TryReadHead(
        ReadOnlySpan<byte> head,
        VersionVector view,
        ActorBoots boots,
        out ulong timestamp,
        out int writer,
        out ReadOnlySpan<byte> cuts)
    {
        var reader = new ByteReader(head);
        cuts = default;
        bool read = view.TryRead(ref reader);
        read = boots.TryRead(ref reader) && read;
        read = reader.TryVarint(out timestamp) && timestamp <= EntryRules.TimestampMax && read;
        read = reader.TryVarint(out ulong actor) && actor <= CrdtLimits.ActorsMax && read;
        writer = read ? (int)actor : 0;
        if (!read)
        {
            return false;
        }

        cuts = reader.Rest;
        return new DocumentState(0).TryReadCuts(ref reader) && reader.IsAtEnd;
    }

    /// <summary>Writes all but the entries, for a snapshot.</summary>
    internal void Write(ByteBuffer target)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), Transfer);
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), Joined);
        target.Varint(Position);
        target.Varint(MaxTimestamp);
        target.Varint((ulong)Writer);
        View.Write(target);
        Base.Write(target);
        Covered.Write(target);
        Boots.Write(target);
        target.Bytes(_cuts.Written);
        target.Varint((ulong)Removed.Count);
        foreach (ulong dot in Removed)
        {
            target.Varint(dot);
        }
    }

    /// <summary>Reads what <see cref="Write"/> wrote.</summary>
    internal bool TryRead(scoped ref ByteReader source)
    {
        Clear();
        if (!source.TryTake(2 * sizeof(ulong), out ReadOnlySpan<byte> ids)
            || !source.TryVarint(out ulong position) || !source.TryVarint(out ulong timestamp)
            || !source.TryVarint(out ulong writer) || writer > CrdtLimits.ActorsMax
            || !View.TryRead(ref source) || !Base.TryRead(ref source) || !Covered.TryRead(ref source)
            || !Boots.TryRead(ref source) || !source.TryBytes(int.MaxValue, out ReadOnlySpan<byte> cuts)
            || !source.TryCount(int.MaxValue, 1, out int count))
        {
            return false;
        }

        _cuts.Clear();
        _cuts.Raw(cuts);

        Transfer = BinaryPrimitives.ReadUInt64LittleEndian(ids);
        Joined = BinaryPrimitives.ReadUInt64LittleEndian(ids[sizeof(ulong)..]);
        Position = position;
        MaxTimestamp = timestamp;
        Writer = (int)writer;
        for (int i = 0; i < count; i++)
        {
            if (!source.TryVarint(out ulong dot))
            {
                return false;
            }

            Removed.Add(dot);
        }

        return true;
    }

    /// <summary>Applies a staging command.</summary>
    /// <returns>False if it is malformed or does not match the transfer and position.</returns>
    internal bool TryTake(ReadOnlySpan<byte> command)
    {
        var reader = new ByteReader(command);
        if (!reader.TryByte(out byte kind) || !reader.TryTake(sizeof(ulong), out ReadOnlySpan<byte> id))
        {
            return false;
        }

        ulong transfer = BinaryPrimitives.ReadUInt64LittleEndian(id);
        if (transfer == 0 || (kind != (byte)StageKind.Begin && transfer != Transfer))
        {
            return false;
        }

        switch ((StageKind)kind)
        {
            case StageKind.Begin:
                return TryBegin(transfer, ref reader);
            case StageKind.Entries:
                return TryEntries(ref reader);
            case StageKind.Removed:
                return TryRemoved(ref reader);
            default:
                return false;
        }
    }

    private bool TryBegin(ulong transfer, scoped ref ByteReader reader)
    {
        if (!reader.TryByte(out byte isNew) || isNew > 1 || (isNew == 0 && Transfer == 0))
        {
            return false;
        }

        if (isNew != 0)
        {
            Clear();
        }

        bool read = Covered.TryRead(ref reader);
        if (isNew != 0)
        {
            Base.CopyFrom(Covered);
        }

        // These are sent again unless they were removed.
        Entries.RemoveWhere(dot => !Covered.Covers(dot));
        if (!read || !TryReadHead(
            reader.Rest, View, Boots, out ulong timestamp, out int writer, out ReadOnlySpan<byte> cuts))
        {
            Clear();
            return false;
        }

        MaxTimestamp = timestamp;
        Writer = writer;
        _cuts.Clear();
        _cuts.Raw(cuts);
        Removed.Clear();
        Position = 0;
        Transfer = transfer;
        return true;
    }

    private bool TryEntries(scoped ref ByteReader reader)
    {
        if (!StateChunk.TryReadHead(ref reader, out ulong from, out ulong to) || from != Position)
        {
            return false;
        }

        // The chunk was validated before it was proposed.
        bool read = Entries.TryAdd(reader.Rest, document.Store);
        Invariant.Holds(read);
        Position = to;
        return true;
    }

    private bool TryRemoved(scoped ref ByteReader reader)
    {
        ulong dot = 0;
        while (reader.TryVarint(out ulong gap))
        {
            dot = unchecked(dot + gap);
            if (Base.Covers(dot) || !Entries.Remove(dot))
            {
                Removed.Add(dot);
            }
        }

        return reader.IsAtEnd;
    }
}
