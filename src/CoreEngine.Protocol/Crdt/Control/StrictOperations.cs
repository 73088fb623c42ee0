using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>An operation that the control group has ordered: events of actor 0 in one document.</summary>
/// <param name="Index">The log index of the command that produced it.</param>
/// <param name="Sequence">The first event's sequence. Those of actor 0 start at 1 and have no gaps.</param>
/// <param name="Timestamp">An upper bound on the events' timestamps.</param>
/// <param name="Depends">The causal dependencies: a cut's stable vector, or a change's base.</param>
/// <param name="Events">The length-prefixed events.</param>
internal sealed record StrictOperation(
    ulong Index, ulong Sequence, int Count, ulong Timestamp, ulong[] Depends, byte[] Events)
{
    internal ulong Last => Sequence + (ulong)Count - 1;
}

/// <summary>The ordered operations of one document that some member may not have applied.</summary>
internal sealed class StrictOperations(ulong last = 0)
{
    internal const int CountMax = 4096;

    /// <summary>The part of <see cref="CountMax"/> that is reserved for cuts.</summary>
    private const int CutsMax = 64;

    /// <summary>Bytes of events kept at a time.</summary>
    internal const int BytesMax = 4 * 1024 * 1024;

    /// <summary>Bytes of the events of one operation.</summary>
    internal const int EventBytesMax = OrderedChange.BytesMax;

    /// <summary>The operations in order, with consecutive sequences that end at <see cref="Last"/>.</summary>
    private readonly List<StrictOperation> _kept = [];

    /// <summary>The total length of the events in <see cref="_kept"/>.</summary>
    private int _bytes;

    /// <summary>The newest sequence; 0 for none.</summary>
    internal ulong Last { get; private set; } = last;

    internal IReadOnlyList<StrictOperation> Kept => _kept;

    /// <summary>Whether the announcement of a cut fits.</summary>
    internal bool HasSpace => _kept.Count < CountMax && _bytes < BytesMax;

    /// <summary>Whether an application's change fits.</summary>
    /// <param name="limit">If it does not, the limit that it would exceed.</param>
    internal bool HasSpaceFor(int length, out int limit)
    {
        bool hasSlot = _kept.Count < CountMax - CutsMax;
        limit = hasSlot ? BytesMax : CountMax - CutsMax;
        return hasSlot && _bytes + length <= BytesMax;
    }

    /// <summary>Appends an operation.</summary>
    /// <returns>The sequence of its last event.</returns>
    internal ulong Add(ulong index, ulong[] depends, int count, ulong timestamp, byte[] events)
    {
        Invariant.Holds(count > 0);
        _kept.Add(new StrictOperation(index, Last + 1, count, timestamp, depends, events));
        _bytes += events.Length;
        Last += (ulong)count;
        return Last;
    }

    /// <summary>Drops the operations up to a sequence that every member has applied.</summary>
    internal void Drop(ulong sequence)
    {
        int gone = 0;
        while (gone < _kept.Count && _kept[gone].Last <= sequence)
        {
            _bytes -= _kept[gone++].Events.Length;
        }

        _kept.RemoveRange(0, gone);
        Invariant.Holds(_bytes >= 0);
    }

    internal void Write(ByteBuffer target)
    {
        target.Varint(Last);
        target.Varint((ulong)_kept.Count);
        foreach (StrictOperation operation in _kept)
        {
            target.Varint(operation.Index);
            target.Varint(operation.Sequence);
            target.Varint((ulong)operation.Count);
            target.Varint(operation.Timestamp);
            Vectors.Write(target, operation.Depends);
            target.Bytes(operation.Events);
        }
    }

    internal void Read(ref ControlReader reader, int actorsMax)
    {
        Last = reader.Next(Dot.SequenceMax);
        for (ulong left = reader.Next(CountMax); left > 0 && reader.IsValid; left--)
        {
            var operation = new StrictOperation(
                reader.Next(),
                reader.Next(Dot.SequenceMax),
                (int)reader.Next(EventBytesMax),
                reader.Next(EntryRules.TimestampMax),
                reader.NextVector(actorsMax),
                reader.NextBytes(EventBytesMax).ToArray());
            _bytes += operation.Events.Length;
            _kept.Add(operation);
        }
    }
}
