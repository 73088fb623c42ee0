using System;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Buffers intervals that arrived before their dependencies. Any that do not fit are pulled later.</summary>
internal sealed class EarlyIntervals(SyncOptions options)
{
    /// <summary>A slot frees its buffer after holding more bytes than this.</summary>
    private const int KeptBytesMax = 64 * 1024;

    private readonly EarlySlot[] _slots = new EarlySlot[options.EarlyMax];

    internal int Count { get; private set; }

    internal int Bytes { get; private set; }

    /// <summary>Buffers an interval, unless there is no space or a buffered one contains it.</summary>
    internal void Keep(uint peer, in Interval interval, ReadOnlySpan<byte> body)
    {
        int free = -1;
        for (int i = 0; i < _slots.Length; i++)
        {
            ref EarlySlot slot = ref _slots[i];
            if (!slot.IsKept)
            {
                free = i;
            }
            else if (slot.Actor == interval.Actor && slot.First <= interval.First && slot.Last >= interval.Last)
            {
                return;
            }
        }

        if (free >= 0 && Bytes + body.Length <= options.EarlyBytesMax)
        {
            ref EarlySlot slot = ref _slots[free];
            slot.IsKept = true;
            slot.Peer = peer;
            slot.Actor = interval.Actor;
            slot.First = interval.First;
            slot.Last = interval.Last;
            slot.Body ??= new ByteBuffer(body.Length);
            slot.Body.Clear();
            slot.Body.Raw(body);
            Count++;
            Bytes += body.Length;
        }
    }

    /// <summary>
    /// Narrows an inclusive range of an actor's missing events to its first part that is not buffered.
    /// </summary>
    internal void Narrow(int actor, ref ulong first, ref ulong last)
    {
        ulong end = last;
        bool any = Count > 0;
        while (any)
        {
            any = false;
            last = end;
            foreach (ref readonly EarlySlot slot in _slots.AsSpan())
            {
                if (slot.IsKept && slot.Actor == actor && slot.First <= first && slot.Last >= first)
                {
                    first = slot.Last + 1;
                    any = true;
                }
                else if (slot.IsKept && slot.Actor == actor && slot.First > first)
                {
                    last = ulong.Min(last, slot.First - 1);
                }
            }
        }
    }

    internal bool IsKept(int slot) => _slots[slot].IsKept;

    /// <summary>The interval in a slot, and its sender.</summary>
    internal ReadOnlySpan<byte> Read(int slot, out uint peer)
    {
        peer = _slots[slot].Peer;
        return _slots[slot].Body!.Written;
    }

    internal void Drop(int slot)
    {
        ref EarlySlot dropped = ref _slots[slot];
        dropped.IsKept = false;
        Count--;
        Bytes -= dropped.Body!.Length;
        if (dropped.Body.Length > KeptBytesMax)
        {
            dropped.Body = null;
        }
    }

    private struct EarlySlot
    {
        public bool IsKept;
        public uint Peer;
        public int Actor;
        public ulong First;
        public ulong Last;
        public ByteBuffer? Body;
    }
}
