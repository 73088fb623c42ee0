using System;
using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;

namespace CoreEngine.Protocol.Time;

/// <summary>A causal clock for participants that join and leave without central ID assignment (Almeida, Baquero and
/// Fonte, 2008). Each participant owns part of an interval.</summary>
/// <remarks>Instances are immutable. After an operation, record events only on the new clock. Persist a clock before
/// sharing its events.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class IntervalTreeClock
{
    /// <summary>Bytes of the longest encoded form.</summary>
    public const int BytesMax = 4096;

    /// <summary>The maximum depth of forks.</summary>
    public const int DepthMax = 128;

    /// <summary>The first clock of a system: owns the whole interval, knows no event.</summary>
    public static readonly IntervalTreeClock Seed = new(IdTree.Whole, EventTree.Zero);

    private readonly IdTree _id;
    private readonly EventTree _events;

    private IntervalTreeClock(IdTree id, EventTree events)
    {
        _id = id;
        _events = events;
    }

    /// <summary>Whether the clock owns no interval. It can then be compared and joined, but not advanced.</summary>
    public bool IsAnonymous => _id == IdTree.None;

    /// <summary>Splits the clock into two with the same history and disjoint intervals.</summary>
    /// <returns>False when the parts would be too small (<see cref="DepthMax"/>): fork another clock, or join some
    /// that are done.</returns>
    public bool TryFork(
        [NotNullWhen(true)] out IntervalTreeClock? first, [NotNullWhen(true)] out IntervalTreeClock? second)
    {
        (IdTree one, IdTree other) = _id.Split();
        bool isSmall = int.Max(one.Depth, other.Depth) > DepthMax;
        first = isSmall ? null : new IntervalTreeClock(one, _events);
        second = isSmall ? null : new IntervalTreeClock(other, _events);
        return !isSmall;
    }

    /// <summary>Returns the clock after one more local event.</summary>
    /// <exception cref="InvalidOperationException">The clock is anonymous.</exception>
    public IntervalTreeClock Event() => IsAnonymous
        ? throw new InvalidOperationException("an anonymous clock has no events of its own")
        : new IntervalTreeClock(_id, _events.Record(_id));

    /// <summary>Returns an anonymous copy to attach to a message or value.</summary>
    public IntervalTreeClock Peek() => IsAnonymous ? this : new IntervalTreeClock(IdTree.None, _events);

    /// <summary>Merges the histories and intervals of two clocks.</summary>
    /// <returns>False if their intervals overlap.</returns>
    public bool TryJoin(IntervalTreeClock other, [NotNullWhen(true)] out IntervalTreeClock? joined)
    {
        ArgumentNullException.ThrowIfNull(other);
        joined = IdTree.Sum(_id, other._id) is IdTree id
            ? new IntervalTreeClock(id, EventTree.Join(_events, 0, other._events, 0))
            : null;
        return joined is not null;
    }

    /// <summary>Returns whether this clock includes all events of the other.</summary>
    public bool Covers(IntervalTreeClock other)
    {
        ArgumentNullException.ThrowIfNull(other);
        return EventTree.IsKnown(other._events, 0, _events, 0);
    }

    /// <summary>Writes the encoded form: equal clocks give equal bytes.</summary>
    /// <returns>False when it does not fit into the target, or into <see cref="BytesMax"/>.</returns>
    public bool TryWrite(Span<byte> target, out int written) =>
        IntervalTreeCodec.TryWrite(_id, _events, target[..int.Min(target.Length, BytesMax)], out written);

    /// <summary>Reads the encoded form.</summary>
    /// <returns>False when the bytes are not exactly one clock.</returns>
    public static bool TryRead(ReadOnlySpan<byte> source, [NotNullWhen(true)] out IntervalTreeClock? clock)
    {
        clock = source.Length <= BytesMax && IntervalTreeCodec.TryRead(source, out IdTree? id, out EventTree? events)
            ? new IntervalTreeClock(id, events)
            : null;
        return clock is not null;
    }

    /// <summary>Formats the ID tree and event tree.</summary>
    public override string ToString() => $"({_id}, {_events})";
}
