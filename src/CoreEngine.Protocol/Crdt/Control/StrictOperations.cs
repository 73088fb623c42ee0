using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>An operation that the control group has ordered: events of actor 0 in its document.</summary>
/// <param name="Index">The command that brought it.</param>
/// <param name="Sequence">Of its first event: those of actor 0 in this document, from 1, have no gap.</param>
/// <param name="Count">How many events.</param>
/// <param name="Stamp">No hybrid clock in them is later.</param>
/// <param name="Depends">What it comes after, everywhere: the cut in force then, or what a change was worked out
/// on.</param>
/// <param name="Events">Each behind its length.</param>
internal sealed record StrictOperation(
    ulong Index, ulong Sequence, int Count, ulong Stamp, ulong[] Depends, byte[] Events)
{
    /// <summary>Of its last event.</summary>
    internal ulong Last => Sequence + (ulong)Count - 1;
}

/// <summary>The strict operations of one document that some member may not have applied.</summary>
internal sealed class StrictOperations(ulong last = 0)
{
    /// <summary>Operations kept at a time.</summary>
    internal const int CountMax = 4096;

    /// <summary>Places of them that only cuts may take.</summary>
    private const int CutsMax = 64;

    /// <summary>Bytes of events kept at a time.</summary>
    internal const int BytesMax = 4 * 1024 * 1024;

    /// <summary>Bytes of the events of one operation.</summary>
    internal const int EventBytesMax = OrderedChange.BytesMax;

    private readonly List<StrictOperation> _kept = [];
    private int _bytes;

    /// <summary>The newest sequence; 0 for none.</summary>
    internal ulong Last { get; private set; } = last;

    internal IReadOnlyList<StrictOperation> Kept => _kept;

    /// <summary>One that tells of a cut fits: hosts' operations leave room for it.</summary>
    internal bool HasRoom => _kept.Count < CountMax && _bytes < BytesMax;

    /// <summary>An operation of a host fits.</summary>
    /// <param name="limit">Otherwise: the bound that it would pass.</param>
    internal bool HasRoomFor(int length, out int limit)
    {
        bool hasPlace = _kept.Count < CountMax - CutsMax;
        limit = hasPlace ? BytesMax : CountMax - CutsMax;
        return hasPlace && _bytes + length <= BytesMax;
    }

    /// <summary>Takes in an operation behind the others.</summary>
    /// <returns>The sequence of its last event.</returns>
    internal ulong Add(ulong index, ulong[] depends, int count, ulong stamp, byte[] events)
    {
        Invariant.Holds(count > 0);
        _kept.Add(new StrictOperation(index, Last + 1, count, stamp, depends, events));
        _bytes += events.Length;
        Last += (ulong)count;
        return Last;
    }

    /// <summary>Every member has applied the events up to here.</summary>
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
            target.Varint(operation.Stamp);
            Vectors.Write(target, operation.Depends);
            target.Bytes(operation.Events);
        }
    }

    internal void Read(ref ControlReader reader, int actorsMax)
    {
        Last = reader.Next(Dot.SequenceMax);
        for (ulong left = reader.Next(CountMax); left > 0 && reader.IsSound; left--)
        {
            var operation = new StrictOperation(
                reader.Next(),
                reader.Next(Dot.SequenceMax),
                (int)reader.Next(EventBytesMax),
                reader.Next(EntryRules.StampMax),
                reader.NextVector(actorsMax),
                reader.NextBytes(EventBytesMax).ToArray());
            _bytes += operation.Events.Length;
            _kept.Add(operation);
        }
    }
}
