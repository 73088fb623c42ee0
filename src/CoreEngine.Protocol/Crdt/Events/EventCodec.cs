using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>The first byte of an event.</summary>
[Flags]
internal enum EventFlags : byte
{
    None = 0,

    /// <summary>The event adds an entry, which takes the event's dot.</summary>
    Adds = 1,

    /// <summary>The event removes entries.</summary>
    Removes = 2,

    /// <summary>The event lists the remote events that its actor has applied since its previous one.</summary>
    Depends = 4,

    /// <summary>The next event belongs to the same transaction: both are applied, or neither.</summary>
    Continues = 8,

    /// <summary>The event starts a boot of its actor. Its value is the boot ID.</summary>
    Begins = 16,

    /// <summary>A control event, whose value is an <see cref="OrderKind"/> instruction for every replica.</summary>
    Orders = 32,

    /// <summary>The mask of all defined flags.</summary>
    All = 63,
}

/// <summary>One event, read in place.</summary>
/// <remarks>
/// <c>u8 flags | [varint count, count x (varint actor, varint sequence)] | [varint runs, runs x (varint gap from the
/// dot before, varint length - 1)] | [path, u8 mark, element, value]</c>. An empty event has no effect.
/// </remarks>
internal ref struct EventView
{
    public EventFlags Flags;

    /// <summary>
    /// The causal dependencies, as pairs of actor and sequence: see <see cref="EventCodec.TryNeed"/>.
    /// </summary>
    public ReadOnlySpan<byte> Needs;

    /// <summary>Runs of dots; read by <see cref="EventCodec.TryRun"/>.</summary>
    public ReadOnlySpan<byte> Removed;

    /// <summary>The object of the added entry.</summary>
    public ReadOnlySpan<byte> Path;
    public ReadOnlySpan<byte> Element;
    public ReadOnlySpan<byte> Value;
    public byte Mark;
}

/// <summary>Parses and validates events.</summary>
internal static class EventCodec
{
    /// <returns>False if the event is malformed or exceeds a limit.</returns>
    internal static bool TryRead(ReadOnlySpan<byte> bytes, out EventView view)
    {
        view = default;
        if (bytes.IsEmpty)
        {
            return true;
        }

        var reader = new ByteReader(bytes);
        bool read = reader.TryByte(out byte flags);
        view.Flags = (EventFlags)flags;
        if ((view.Flags & ~EventFlags.All) != 0)
        {
            return false;
        }

        if ((view.Flags & EventFlags.Depends) != 0)
        {
            read = read && TryNeeds(ref reader, out view.Needs);
        }

        if ((view.Flags & EventFlags.Removes) != 0)
        {
            read = read && TryRuns(ref reader, out view.Removed);
        }

        if ((view.Flags & EventFlags.Adds) != 0)
        {
            read = read && ObjectPath.TryRead(ref reader, out view.Path)
                && reader.TryByte(out view.Mark)
                && reader.TryBytes(CrdtLimits.ElementBytesMax, out view.Element)
                && reader.TryBytes(CrdtLimits.StoredValueBytesMax, out view.Value);
        }
        else if ((view.Flags & (EventFlags.Begins | EventFlags.Orders)) != 0)
        {
            read = read && reader.TryBytes(CrdtLimits.StoredValueBytesMax, out view.Value);
        }

        return read && reader.IsAtEnd;
    }

    /// <summary>Reads the next dependency from <see cref="EventView.Needs"/>.</summary>
    internal static bool TryNeed(scoped ref ByteReader needs, out int actor, out ulong sequence)
    {
        actor = 0;
        sequence = 0;
        if (needs.IsAtEnd)
        {
            return false;
        }

        bool read = needs.TryVarint(out ulong number) & needs.TryVarint(out sequence);
        Invariant.Holds(read);
        actor = (int)number;
        return true;
    }

    /// <summary>Reads the next run of consecutive dots from <see cref="EventView.Removed"/>.</summary>
    /// <param name="next">The dot after the previous run; initially 0.</param>
    internal static bool TryRun(scoped ref ByteReader runs, ref ulong next, out ulong first, out int count)
    {
        first = 0;
        count = 0;
        if (runs.IsAtEnd)
        {
            return false;
        }

        bool read = runs.TryVarint(out ulong gap) & runs.TryVarint(out ulong more);
        Invariant.Holds(read);
        first = next + gap;
        count = (int)more + 1;
        next = first + (ulong)count;
        return true;
    }

    /// <summary>Whether any event of a transaction removes a dot in an inclusive range.</summary>
    /// <param name="events">Valid, length-prefixed events.</param>
    internal static bool RemovesAny(ReadOnlySpan<byte> events, ulong from, ulong through)
    {
        bool isNamed = false;
        var reader = new ByteReader(events);
        while (reader.TryBytes(CrdtLimits.EventBytesMax, out ReadOnlySpan<byte> bytes))
        {
            bool read = TryRead(bytes, out EventView view);
            Invariant.Holds(read);
            var runs = new ByteReader(view.Removed);
            ulong next = 0;
            while (TryRun(ref runs, ref next, out ulong first, out _))
            {
                isNamed |= first <= through && next > from;
            }
        }

        return isNamed;
    }

    private static bool TryNeeds(scoped ref ByteReader reader, out ReadOnlySpan<byte> needs)
    {
        needs = default;
        if (!reader.TryCount(CrdtLimits.ActorsMax, 2, out int count) || count == 0)
        {
            return false;
        }

        ReadOnlySpan<byte> start = reader.Rest;
        int begin = reader.Position;
        for (int i = 0; i < count; i++)
        {
            if (!reader.TryVarint(out ulong actor) || actor > CrdtLimits.ActorsMax
                || !reader.TryVarint(out ulong sequence) || sequence is 0 or > Dot.SequenceMax)
            {
                return false;
            }
        }

        needs = start[..(reader.Position - begin)];
        return true;
    }

    private static bool TryRuns(scoped ref ByteReader reader, out ReadOnlySpan<byte> runs)
    {
        runs = default;
        if (!reader.TryCount(CrdtLimits.RemovedDotsMax, 2, out int count) || count == 0)
        {
            return false;
        }

        ReadOnlySpan<byte> start = reader.Rest;
        int begin = reader.Position;
        ulong next = 0;
        ulong dots = 0;
        for (int i = 0; i < count; i++)
        {
            if (!reader.TryVarint(out ulong gap) || gap > ulong.MaxValue - next
                || !reader.TryVarint(out ulong more) || more >= CrdtLimits.RemovedDotsMax)
            {
                return false;
            }

            ulong first = next + gap;
            dots += more + 1;
            if (dots > CrdtLimits.RemovedDotsMax || first > ulong.MaxValue - more - 1
                || (first & Dot.SequenceMax) == 0 || first >> Dot.SequenceBits != (first + more) >> Dot.SequenceBits)
            {
                return false;
            }

            next = first + more + 1;
        }

        runs = start[..(reader.Position - begin)];
        return true;
    }
}
