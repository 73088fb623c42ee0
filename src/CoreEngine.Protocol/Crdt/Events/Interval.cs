using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>A delta: consecutive events of one actor, in whole transactions. Wire and log use the same bytes.</summary>
/// <remarks>
/// <c>u8 version | varint actor | varint first | varint count | u64 boot ID | u64 latest stamp | count x (varint
/// length, event)</c>.
/// </remarks>
internal readonly ref struct Interval
{
    private const byte Version = 1;

    public int Actor { get; private init; }

    /// <summary>The sequence of the first event.</summary>
    public ulong First { get; private init; }

    /// <summary>The number of events; at least one.</summary>
    public int Count { get; private init; }

    public ulong Last => First + (ulong)Count - 1;

    /// <summary>
    /// The boot ID of the event before the first; 0 if none. It exposes two writers with one actor ID.
    /// </summary>
    public ulong BootId { get; private init; }

    /// <summary>An upper bound on the timestamps in the entries; 0 if they have none.</summary>
    public ulong MaxTimestamp { get; private init; }

    /// <summary>The length-prefixed events.</summary>
    public ReadOnlySpan<byte> Events { get; private init; }

    /// <summary>Writes the header that precedes the events.</summary>
    internal static void WriteHead(
        ByteBuffer target, int actor, ulong first, int count, ulong bootId, ulong maxTimestamp)
    {
        target.Byte(Version);
        target.Varint((ulong)actor);
        target.Varint(first);
        target.Varint((ulong)count);
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(8), bootId);
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(8), maxTimestamp);
    }

    /// <summary>Parses an interval and validates every event in it.</summary>
    /// <returns>False if any part is malformed; none of it may then be used.</returns>
    internal static bool TryRead(ReadOnlySpan<byte> source, out Interval interval) =>
        TryRead(source, out interval, out _);

    /// <inheritdoc cref="TryRead(ReadOnlySpan{byte}, out Interval)"/>
    /// <param name="last">The last event, usually the only one, so that it need not be parsed again.</param>
    internal static bool TryRead(ReadOnlySpan<byte> source, out Interval interval, out EventView last)
    {
        interval = default;
        last = default;
        var reader = new ByteReader(source);
        if (source.Length > CrdtLimits.IntervalBytesMax
            || !reader.TryByte(out byte version) || version != Version
            || !reader.TryVarint(out ulong actor) || actor > CrdtLimits.ActorsMax
            || !reader.TryVarint(out ulong first) || first is 0 or > Dot.SequenceMax
            || !reader.TryCount(int.MaxValue, 1, out int count) || count == 0
            || (ulong)count > Dot.SequenceMax - first
            || !reader.TryTake(16, out ReadOnlySpan<byte> stamps))
        {
            return false;
        }

        ReadOnlySpan<byte> events = reader.Rest;
        ulong latest = BinaryPrimitives.ReadUInt64LittleEndian(stamps[8..]);
        if (latest > EntryRules.TimestampMax || !AreValid(events, count, (int)actor, latest, out last))
        {
            return false;
        }

        interval = new Interval
        {
            Actor = (int)actor,
            First = first,
            Count = count,
            BootId = BinaryPrimitives.ReadUInt64LittleEndian(stamps),
            MaxTimestamp = latest,
            Events = events,
        };
        return true;
    }

    /// <summary>Leaves out the events up to a sequence, which must be before the last.</summary>
    internal Interval After(ulong sequence)
    {
        Invariant.Holds(sequence < Last);
        var reader = new ByteReader(Events);
        (ulong first, ulong bootId) = (First, BootId);
        for (; first <= sequence && reader.TryBytes(CrdtLimits.EventBytesMax, out ReadOnlySpan<byte> bytes); first++)
        {
            if (((EventFlags)bytes[0] & EventFlags.Begins) != 0 && EventCodec.TryRead(bytes, out EventView view))
            {
                bootId = BinaryPrimitives.ReadUInt64LittleEndian(view.Value);
            }
        }

        return this with { First = first, Count = Count - (int)(first - First), BootId = bootId, Events = reader.Rest };
    }

    private static bool AreValid(
        ReadOnlySpan<byte> events, int count, int actor, ulong maxTimestamp, out EventView view)
    {
        view = default;
        var reader = new ByteReader(events);
        bool continues = false;
        for (int i = 0; i < count; i++)
        {
            if (!reader.TryBytes(CrdtLimits.EventBytesMax, out ReadOnlySpan<byte> bytes)
                || !EventCodec.TryRead(bytes, out view)
                || !EntryRules.IsValid(view, actor, maxTimestamp)
                || ((view.Flags & EventFlags.Orders) != 0 && actor != 0))
            {
                return false;
            }

            continues = (view.Flags & EventFlags.Continues) != 0;
        }

        return reader.IsAtEnd && !continues;
    }
}
