using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>The end of a retired actor's events.</summary>
/// <param name="Last">The last sequence that is accepted.</param>
/// <param name="IsFinal">
/// Whether the control group has fixed the end. Until then it is the sequence that this replica had when it learned of
/// the retirement.
/// </param>
/// <param name="Boots">The boots whose events count; null if unknown.</param>
internal readonly record struct ActorEnd(ulong Last, bool IsFinal, ActorBoots? Boots = null)
{
    /// <summary>The last of a state's events that counts: within the end, and not written by an older copy.</summary>
    /// <param name="known">The state's sequence for the actor.</param>
    /// <param name="boots">The state's boots.</param>
    internal ulong CountedOf(int actor, ulong known, ActorBoots boots)
    {
        ulong counted = ulong.Min(known, Last);
        return Boots is null ? counted : Boots.AgreedThrough(actor, boots, counted);
    }
}

/// <summary>Applies updates from the control group, each exactly once and in order.</summary>
internal sealed partial class DocumentState
{
    /// <summary>Snapshot flag: the boots of an actor's end follow.</summary>
    private const byte HasBoots = 2;

    /// <summary>The end of each retired actor. Actors are never removed, but a final end can be reopened.</summary>
    private readonly SortedDictionary<int, ActorEnd> _ends = [];

    /// <summary>
    /// Control events (actor 0) waiting for their dependencies, as intervals in sequence order. Bounded by
    /// <see cref="StrictOperations"/>, which keeps each until every member has applied it.
    /// </summary>
    private readonly Queue<byte[]> _controlEvents = new();

    /// <summary>The index in the control group's log up to which updates are applied.</summary>
    internal ulong Seen { get; private set; }

    internal IReadOnlyDictionary<int, ActorEnd> Ends => _ends;

    /// <summary>Whether this replica's actor is retired with a final end, so that it may switch to a new ID.</summary>
    internal bool IsRetired => _ends.TryGetValue(Actor, out ActorEnd end) && end.IsFinal;

    /// <summary>
    /// Orders this replica's reports. Rises with every event, control update, confirmed boot and replacement of the
    /// state.
    /// </summary>
    internal ulong Version
    {
        get
        {
            ulong version = Seen + _versionOffset;
            foreach (ulong sequence in Vector.Sequences)
            {
                version += sequence;
            }

            return version;
        }
    }

    /// <summary>The retired actors whose events are all applied. Only the control group acts for them.</summary>
    /// <param name="locked">Actors to leave out, because they may not know yet that they are retired.</param>
    internal IReadOnlyList<int> EndedExcept(ICollection<int> locked)
    {
        var ended = new List<int>();
        foreach ((int actor, ActorEnd end) in _ends)
        {
            if (end.IsFinal && Vector[actor] >= end.Last && !locked.Contains(actor))
            {
                ended.Add(actor);
            }
        }

        return ended;
    }

    /// <summary>Applies a batch from <see cref="ControlUpdates"/>.</summary>
    /// <returns>False, with nothing changed, if it is malformed or does not start at <see cref="Seen"/>.</returns>
    internal bool ApplyUpdates(ReadOnlySpan<byte> updates)
    {
        var reader = new ControlUpdateReader(updates);
        if (!reader.IsValid || reader.Since != Seen || !ControlUpdateReader.IsWellFormed(updates))
        {
            return false;
        }

        while (reader.MoveNext())
        {
            switch (reader.Kind)
            {
                case UpdateKind.Strict:
                    _controlEvents.Enqueue(IntervalOf(reader));
                    break;
                case UpdateKind.Fence:
                    _ends[reader.Actor] = new ActorEnd(Vector[reader.Actor], false);
                    break;
                default:
                    _ends[reader.Actor] = new ActorEnd(reader.Sequence, true, reader.Boots);
                    break;
            }
        }

        Seen = reader.Through;
        FindOrphans();
        ApplyControlEvents();
        return true;
    }

    /// <summary>Applies the queued control events whose dependencies have arrived.</summary>
    internal void ApplyControlEvents()
    {
        while (_controlEvents.TryPeek(out byte[]? order) && Apply(order).Outcome != ApplyOutcome.Gap)
        {
            _ = _controlEvents.Dequeue();
        }
    }

    /// <summary>Encodes control events as an interval of actor 0, which a peer may also have sent already.</summary>
    private static byte[] IntervalOf(in ControlUpdateReader reader)
    {
        var order = new ByteBuffer(reader.Events.Length + 48);
        Interval.WriteHead(order, 0, reader.Sequence, reader.Count, 0, reader.Timestamp);
        order.Raw(reader.Events);
        return order.Written.ToArray();
    }

    private void WriteControl(ByteBuffer target)
    {
        target.Varint(Seen);
        target.Varint((ulong)_ends.Count);
        foreach ((int actor, ActorEnd end) in _ends)
        {
            target.Varint((ulong)actor);
            target.Varint(end.Last);
            target.Byte((byte)((end.IsFinal ? 1 : 0) | (end.Boots is null ? 0 : HasBoots)));
            end.Boots?.Write(target);
        }

        target.Varint((ulong)_controlEvents.Count);
        foreach (byte[] order in _controlEvents)
        {
            target.Bytes(order);
        }
    }

    private static bool TryReadBoots(scoped ref ByteReader source, byte flags, out ActorBoots? boots)
    {
        boots = (flags & HasBoots) == 0 ? null : new ActorBoots();
        return boots is null || boots.TryRead(ref source);
    }

    private bool TryReadControl(scoped ref ByteReader source)
    {
        bool read = source.TryVarint(out ulong seen) & source.TryCount(CrdtLimits.ActorsMax, 3, out int count);
        Seen = seen;
        for (int i = 0; i < count && read; i++)
        {
            read = source.TryVarint(out ulong actor) && actor <= CrdtLimits.ActorsMax
                && source.TryVarint(out ulong last) && source.TryByte(out byte flags)
                && TryReadBoots(ref source, flags, out ActorBoots? boots)
                && _ends.TryAdd((int)actor, new ActorEnd(last, (flags & 1) != 0, boots));
        }

        read = read && source.TryCount(StrictOperations.CountMax, 1, out count);
        for (int i = 0; i < count && read; i++)
        {
            read = source.TryBytes(CrdtLimits.IntervalBytesMax, out ReadOnlySpan<byte> order);
            _controlEvents.Enqueue(order.ToArray());
        }

        return read;
    }
}
