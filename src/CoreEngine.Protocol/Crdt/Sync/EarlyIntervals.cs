using System;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Buffers intervals that arrived before their dependencies. Any that do not fit are pulled later.</summary>
internal sealed class EarlyIntervals(SyncOptions options)
{
    /// <summary>A slot frees its buffer after holding more bytes than this.</summary>
    private const int KeptBytesMax = 64 * 1024;

    private readonly Place[] _places = new Place[options.EarlyMax];

    internal int Count { get; private set; }

    internal int Bytes { get; private set; }

    /// <summary>Buffers an interval, unless there is no space or a buffered one contains it.</summary>
    internal void Keep(uint peer, in Interval interval, ReadOnlySpan<byte> body)
    {
        int free = -1;
        for (int i = 0; i < _places.Length; i++)
        {
            ref Place place = ref _places[i];
            if (!place.IsKept)
            {
                free = i;
            }
            else if (place.Actor == interval.Actor && place.First <= interval.First && place.Last >= interval.Last)
            {
                return;
            }
        }

        if (free >= 0 && Bytes + body.Length <= options.EarlyBytesMax)
        {
            ref Place place = ref _places[free];
            place.IsKept = true;
            place.Peer = peer;
            place.Actor = interval.Actor;
            place.First = interval.First;
            place.Last = interval.Last;
            place.Body ??= new ByteBuffer(body.Length);
            place.Body.Clear();
            place.Body.Raw(body);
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
            foreach (ref readonly Place place in _places.AsSpan())
            {
                if (place.IsKept && place.Actor == actor && place.First <= first && place.Last >= first)
                {
                    first = place.Last + 1;
                    any = true;
                }
                else if (place.IsKept && place.Actor == actor && place.First > first)
                {
                    last = ulong.Min(last, place.First - 1);
                }
            }
        }
    }

    internal bool IsKept(int place) => _places[place].IsKept;

    /// <summary>The interval in a slot, and its sender.</summary>
    internal ReadOnlySpan<byte> Read(int place, out uint peer)
    {
        peer = _places[place].Peer;
        return _places[place].Body!.Written;
    }

    internal void Drop(int place)
    {
        ref Place dropped = ref _places[place];
        dropped.IsKept = false;
        Count--;
        Bytes -= dropped.Body!.Length;
        if (dropped.Body.Length > KeptBytesMax)
        {
            dropped.Body = null;
        }
    }

    private struct Place
    {
        public bool IsKept;
        public uint Peer;
        public int Actor;
        public ulong First;
        public ulong Last;
        public ByteBuffer? Body;
    }
}
