using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.IO.Ring;

/// <summary>A bounded multi-producer queue that passes completed slots to the shard's thread.</summary>
/// <remarks>It cannot overflow: it has a cell per slot, and a slot is reused only after it is dequeued.</remarks>
internal sealed class CompletionQueue
{
    /// <summary>Slot number + 1; zero is empty.</summary>
    private readonly int[] _cells;

    private long _tail;

    /// <summary>Next cell to take. Consumer only.</summary>
    private long _head;

    /// <param name="capacity">A power of two, at least the number of slots.</param>
    internal CompletionQueue(int capacity)
    {
        Invariant.Holds(int.IsPow2(capacity));
        _cells = new int[capacity];
    }

    internal bool HasNext => Volatile.Read(ref _cells[_head & (_cells.Length - 1)]) != 0;

    /// <summary>Enqueues a slot with release semantics, so earlier writes are visible to the consumer.</summary>
    internal void Publish(int slot)
    {
        Invariant.Holds(slot >= 0);
        long position = Interlocked.Increment(ref _tail) - 1;
        Volatile.Write(ref _cells[position & (_cells.Length - 1)], slot + 1);
    }

    internal bool TryTake(out int slot)
    {
        ref int cell = ref _cells[_head & (_cells.Length - 1)];
        slot = Volatile.Read(ref cell) - 1;
        if (slot < 0)
        {
            return false;
        }

        Volatile.Write(ref cell, 0);
        _head++;
        return true;
    }
}
