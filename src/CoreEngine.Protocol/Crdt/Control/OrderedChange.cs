using System;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>
/// A transaction for the control group to order: events of actor 0, prepared on one replica's state
/// (<see cref="DocumentState.PrepareOrdered"/>).
/// </summary>
/// <param name="Base">That state's version vector. Every replica applies the change after those events.</param>
/// <param name="RemovesOwnDots">It removes entries that it added, so it must get exactly the predicted dots.</param>
/// <param name="Count">The number of events.</param>
/// <param name="Timestamp">An upper bound on their timestamps.</param>
/// <param name="Events">The length-prefixed events.</param>
internal sealed record OrderedChange(ulong[] Base, bool RemovesOwnDots, int Count, ulong Timestamp, byte[] Events)
{
    /// <summary>The size limit of the events.</summary>
    internal const int BytesMax = 256 * 1024;

    internal void Write(ByteBuffer target)
    {
        Vectors.Write(target, Base);
        target.Varint(RemovesOwnDots ? 1UL : 0);
        target.Varint((ulong)Count);
        target.Varint(Timestamp);
        target.Bytes(Events);
    }

    internal static OrderedChange Read(ref ControlReader reader, int actorsMax) => new(
        reader.NextVector(actorsMax),
        reader.Next(1) != 0,
        (int)reader.Next(BytesMax),
        reader.Next(EntryRules.TimestampMax),
        reader.NextBytes(BytesMax).ToArray());

    /// <summary>Whether the events are valid and form one transaction without cuts or boots.</summary>
    internal bool IsValid()
    {
        var bytes = new ByteBuffer(Events.Length + 40);
        Interval.WriteHead(bytes, 0, 1, Count, 0, Timestamp);
        bytes.Raw(Events);
        bool isValid = Interval.TryRead(bytes.Written, out Interval interval);
        var reader = new ByteReader(interval.Events);
        for (int left = interval.Count; left > 0 && isValid; left--)
        {
            isValid = reader.TryBytes(CrdtLimits.EventBytesMax, out ReadOnlySpan<byte> one)
                && EventCodec.TryRead(one, out EventView view)
                && (view.Flags & (EventFlags.Orders | EventFlags.Begins)) == 0
                && ((view.Flags & EventFlags.Continues) != 0) == (left > 1);
        }

        return isValid;
    }
}
