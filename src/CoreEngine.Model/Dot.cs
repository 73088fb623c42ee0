using System;
using System.Globalization;

namespace CoreEngine.Model;

/// <summary>The ID of a document event: its writer (actor) and that writer's sequence number.</summary>
/// <remarks>The upper 16 bits are the actor and the lower 48 the sequence. Actor IDs are never reused.</remarks>
/// <param name="Value">The packed ID, or 0 for none.</param>
public readonly record struct Dot(ulong Value) : IComparable<Dot>
{
    /// <summary>Bits of the sequence.</summary>
    internal const int SequenceBits = 48;

    /// <summary>The greatest sequence.</summary>
    internal const ulong SequenceMax = (1UL << SequenceBits) - 1;

    /// <summary>The dot of an actor at a sequence.</summary>
    /// <param name="actor">The actor ID. Actor 0 is the control group.</param>
    /// <param name="sequence">From 1.</param>
    public Dot(int actor, ulong sequence)
        : this(((ulong)(ushort)actor << SequenceBits) | sequence)
    {
        Invariant.Holds(actor is >= 0 and <= ushort.MaxValue);
        Invariant.Holds(sequence is > 0 and <= SequenceMax);
    }

    /// <summary>The ID of the actor that wrote the event.</summary>
    public int Actor => (int)(Value >> SequenceBits);

    /// <summary>The event's sequence number within its actor, from 1.</summary>
    public ulong Sequence => Value & SequenceMax;

    /// <summary>False for <c>default</c>.</summary>
    public bool IsValid => Sequence != 0;

    /// <inheritdoc/>
    public int CompareTo(Dot other) => Value.CompareTo(other.Value);

    /// <summary>Earlier by actor, then by sequence: an order, not causality.</summary>
    public static bool operator <(Dot left, Dot right) => left.Value < right.Value;

    /// <inheritdoc cref="op_LessThan"/>
    public static bool operator >(Dot left, Dot right) => left.Value > right.Value;

    /// <inheritdoc cref="op_LessThan"/>
    public static bool operator <=(Dot left, Dot right) => left.Value <= right.Value;

    /// <inheritdoc cref="op_LessThan"/>
    public static bool operator >=(Dot left, Dot right) => left.Value >= right.Value;

    /// <summary>Such as <c>a3:17</c>.</summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"a{Actor}:{Sequence}");
}
