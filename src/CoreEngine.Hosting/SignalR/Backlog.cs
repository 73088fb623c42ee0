using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.AspNetCore.SignalR;

namespace CoreEngine.Hosting.SignalR;

/// <summary>The messages that wait for a hub's slow clients. Each is kept once, however many wait for it.</summary>
/// <remarks>Each group, user or other set of receivers has a lane. A reader has a cursor for each unbroken run of a
/// lane, and merges its cursors by the messages' order. So it keeps only its own messages alive. Not thread-safe.
/// </remarks>
internal sealed class Backlog
{
    internal const long BytesMax = 2L * HubEnvelope.BytesMax;

    private const int EntryBytes = 192;
    private const int SlotBytes = 64;
    private const int CursorBytes = 64;

    private long _order;

    /// <summary>The memory of all entries, slots and cursors.</summary>
    internal long Bytes { get; private set; }

    /// <param name="payloads">The message in each protocol.</param>
    /// <param name="turn">If set, it is run in place of a write.</param>
    internal Entry NewEntry(SerializedMessage[] payloads, Task? turn = null)
    {
        int bytes = EntryBytes;
        foreach (SerializedMessage payload in payloads)
        {
            bytes += payload.Serialized.Length;
        }

        return new(payloads, turn, bytes, ++_order);
    }

    /// <param name="reader">The client.</param>
    /// <param name="lane">The set through which the client gets the message.</param>
    /// <param name="entry">The newest entry.</param>
    internal void Add(Reader reader, LinkedList<Slot> lane, Entry entry)
    {
        if (lane.Last?.ValueRef.Entry != entry)
        {
            _ = lane.AddLast(new Slot { Entry = entry });
            Bytes += SlotBytes + (entry.Slots++ == 0 ? entry.Bytes : 0);
        }

        LinkedListNode<Slot> slot = lane.Last!;
        slot.ValueRef.Readers++;
        reader.Bytes += entry.Bytes;
        if (reader.Newest.TryGetValue(lane, out Cursor? cursor) && cursor.Last == slot.Previous)
        {
            cursor.Last = slot;
            return;
        }

        reader.Cursors.Enqueue(reader.Newest[lane] = new Cursor(slot), entry.Order);
        Bytes += CursorBytes;
    }

    /// <returns>The reader's oldest entry, or null if it has none.</returns>
    internal Entry? Take(Reader reader)
    {
        if (!reader.Cursors.TryDequeue(out Cursor? cursor, out _))
        {
            Invariant.Holds(reader.Bytes == 0);
            return null;
        }

        LinkedListNode<Slot> slot = cursor.Next;
        LinkedList<Slot> lane = slot.List!;
        if (slot != cursor.Last)
        {
            cursor.Next = slot.Next!;
            reader.Cursors.Enqueue(cursor, cursor.Next.ValueRef.Entry.Order);
        }
        else
        {
            Bytes -= CursorBytes;
            _ = reader.Newest.GetValueOrDefault(lane) == cursor && reader.Newest.Remove(lane);
        }

        Entry entry = slot.ValueRef.Entry;
        reader.Bytes -= entry.Bytes;
        if (--slot.ValueRef.Readers == 0)
        {
            lane.Remove(slot);
            Bytes -= SlotBytes + (--entry.Slots == 0 ? entry.Bytes : 0);
        }

        Invariant.Holds(Bytes >= 0);
        return entry;
    }

    internal sealed class Entry(SerializedMessage[] payloads, Task? turn, int bytes, long order)
    {
        internal readonly SerializedMessage[] Payloads = payloads;
        internal readonly Task? Turn = turn;
        internal readonly int Bytes = bytes;
        internal readonly long Order = order;

        /// <summary>The lanes that have it.</summary>
        internal int Slots;
    }

    /// <summary>An entry in one lane, which goes with its last reader.</summary>
    internal struct Slot
    {
        internal Entry Entry;
        internal int Readers;
    }

    /// <summary>A client that is behind.</summary>
    internal sealed class Reader
    {
        /// <summary>By the order of their next entries.</summary>
        internal readonly PriorityQueue<Cursor, long> Cursors = new();

        /// <summary>The cursor that a lane's next entry may extend.</summary>
        internal readonly Dictionary<LinkedList<Slot>, Cursor> Newest = [];

        /// <summary>The size of the entries that wait for it.</summary>
        internal long Bytes;
    }

    /// <summary>Its reader waits for every slot from the next to the last.</summary>
    internal sealed class Cursor(LinkedListNode<Slot> first)
    {
        internal LinkedListNode<Slot> Next = first;
        internal LinkedListNode<Slot> Last = first;
    }
}
