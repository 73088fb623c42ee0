using System;
using System.ComponentModel;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Time;

/// <summary>The result of a write to a dotted version vector set.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum DottedWrite : byte
{
    /// <summary>The value was stored, alongside any values that its writer had not read.</summary>
    Written,

    /// <summary>The context is unsorted or includes future events of this actor. Nothing changed.</summary>
    UnknownContext,

    /// <summary>There are too many concurrent values. Nothing changed; read first, then write with that
    /// context.</summary>
    Full,
}

/// <summary>A multi-value register for clients that write through servers (Almeida and others, 2014). A write replaces
/// exactly the values that its writer had read.</summary>
/// <remarks>A context lists the highest <see cref="Dot.Value"/> seen from each actor, in ascending order. Each server
/// must use its own actor ID and persist the set before sharing it. This class is not thread-safe.</remarks>
/// <typeparam name="TValue">Values are kept as they are, not copied.</typeparam>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class DottedVersionVectorSet<TValue>
{
    /// <summary>The number of concurrent values at which writes are refused. A merge may exceed it.</summary>
    public const int SiblingsMax = 128;

    private const int SequenceBits = Dot.SequenceBits;
    private const ulong SequenceMask = Dot.SequenceMax;

    /// <summary>The highest dot seen from each actor, in ascending order.</summary>
    private ulong[] _context = [];

    /// <summary>The dots of the current values, in ascending order. The context covers each.</summary>
    private ulong[] _dots = [];

    /// <summary>Parallel to the dots.</summary>
    private TValue[] _values = [];

    /// <summary>The immutable context that a reader passes back with its next write.</summary>
    public ReadOnlyMemory<ulong> Context => _context;

    /// <summary>The current values. Concurrent writes produce several.</summary>
    public ReadOnlyMemory<TValue> Values => _values;

    /// <summary>The dot of each item in <see cref="Values"/>.</summary>
    public ReadOnlyMemory<ulong> Dots => _dots;

    /// <summary>Replaces the contents with those of a stored or received set.</summary>
    /// <returns>False if the arguments are inconsistent. The set is then unchanged.</returns>
    public bool TryRestore(ReadOnlySpan<ulong> context, ReadOnlySpan<ulong> dots, ReadOnlySpan<TValue> values)
    {
        if (!IsContext(context) || dots.Length != values.Length)
        {
            return false;
        }

        for (int i = 0; i < dots.Length; i++)
        {
            bool isRising = i == 0 || dots[i - 1] < dots[i];
            if (!isRising || (dots[i] & SequenceMask) == 0 || !Covers(context, dots[i]))
            {
                return false;
            }
        }

        _context = context.ToArray();
        _dots = dots.ToArray();
        _values = values.ToArray();
        return true;
    }

    /// <summary>Writes a value in place of those that its writer had seen.</summary>
    /// <param name="context">The context of the writer's last read on any server, or empty.</param>
    /// <param name="actor">This server's actor ID.</param>
    /// <param name="value">The new value.</param>
    public DottedWrite Write(ReadOnlySpan<ulong> context, ushort actor, TValue value)
    {
        ulong last = SeenOf(_context, actor);
        if (!IsContext(context) || SeenOf(context, actor) > last)
        {
            return DottedWrite.UnknownContext;
        }

        int kept = 0;
        foreach (ulong current in _dots)
        {
            kept += Covers(context, current) ? 0 : 1;
        }

        if (kept >= SiblingsMax)
        {
            return DottedWrite.Full;
        }

        Invariant.Holds(last < SequenceMask);
        ulong dot = ((ulong)actor << SequenceBits) | (last + 1);
        Join([], [], context);
        int at = ~_dots.AsSpan().BinarySearch(dot);
        _dots = [.. _dots.AsSpan(0, at), dot, .. _dots.AsSpan(at)];
        _values = [.. _values.AsSpan(0, at), value, .. _values.AsSpan(at)];
        _context = Join(_context, [dot]);
        return DottedWrite.Written;
    }

    /// <summary>Merges another set into this one. Merging is commutative and idempotent.</summary>
    public void Join(DottedVersionVectorSet<TValue> other)
    {
        ArgumentNullException.ThrowIfNull(other);
        Join(other._dots, other._values, other._context);
    }

    /// <summary>A value survives if both sides have it, or if the side without it has not seen its dot.</summary>
    private void Join(ReadOnlySpan<ulong> dots, ReadOnlySpan<TValue> values, ReadOnlySpan<ulong> context)
    {
        ulong[] joinedDots = new ulong[_dots.Length + dots.Length];
        var joinedValues = new TValue[joinedDots.Length];
        int count = 0;
        for (int i = 0, j = 0; i < _dots.Length || j < dots.Length;)
        {
            bool isOurs = i < _dots.Length && (j == dots.Length || _dots[i] <= dots[j]);
            bool isTheirs = j < dots.Length && (i == _dots.Length || dots[j] <= _dots[i]);
            joinedDots[count] = isOurs ? _dots[i] : dots[j];
            joinedValues[count] = isOurs ? _values[i] : values[j];
            bool survives = isOurs == isTheirs || !Covers(isOurs ? context : _context, joinedDots[count]);
            count += survives ? 1 : 0;
            i += isOurs ? 1 : 0;
            j += isTheirs ? 1 : 0;
        }

        _dots = joinedDots[..count];
        _values = joinedValues[..count];
        _context = Join(_context, context);
    }

    /// <summary>For each actor the higher of two dots.</summary>
    private static ulong[] Join(ReadOnlySpan<ulong> left, ReadOnlySpan<ulong> right)
    {
        ulong[] joined = new ulong[left.Length + right.Length];
        int count = 0;
        for (int i = 0, j = 0; i < left.Length || j < right.Length; count++)
        {
            bool isLeft = j == right.Length
                || (i < left.Length && left[i] >> SequenceBits <= right[j] >> SequenceBits);
            bool isRight = i == left.Length
                || (j < right.Length && right[j] >> SequenceBits <= left[i] >> SequenceBits);
            joined[count] = ulong.Max(isLeft ? left[i] : 0, isRight ? right[j] : 0);
            i += isLeft ? 1 : 0;
            j += isRight ? 1 : 0;
        }

        return joined[..count];
    }

    private static bool Covers(ReadOnlySpan<ulong> context, ulong dot) =>
        SeenOf(context, (ushort)(dot >> SequenceBits)) >= (dot & SequenceMask);

    private static bool IsContext(ReadOnlySpan<ulong> context)
    {
        for (int i = 0; i < context.Length; i++)
        {
            bool isRising = i == 0 || context[i - 1] >> SequenceBits < context[i] >> SequenceBits;
            if (!isRising || (context[i] & SequenceMask) == 0)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The highest sequence of an actor in a context; 0 when there is none.</summary>
    private static ulong SeenOf(ReadOnlySpan<ulong> context, ushort actor)
    {
        int at = context.BinarySearch(((ulong)actor << SequenceBits) | SequenceMask);
        at = at < 0 ? ~at - 1 : at;
        bool isOwn = at >= 0 && context[at] >> SequenceBits == actor;
        return isOwn ? context[at] & SequenceMask : 0;
    }
}
