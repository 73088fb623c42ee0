using CoreEngine.Model;

namespace CoreEngine.Protocol.Log;

/// <summary>Maps the tickets of appends that await fsync to the log indexes that they make durable.</summary>
/// <remarks>If it is full, the newest two are merged, which only delays the durable index.</remarks>
internal sealed class AppendTickets
{
    private const int PendingMax = 32;

    private Pending[] _ring = [];
    private int _head;
    private int _count;

    /// <summary>Records that the newest append ends at <paramref name="last"/>.</summary>
    internal void Add(ulong ticket, ulong last)
    {
        if (_count > 0)
        {
            Invariant.Holds(Newest.Ticket <= ticket);
        }

        if (_count > 0 && (_count == PendingMax || Newest.Ticket == ticket))
        {
            Newest = new Pending(ticket, last);
            return;
        }

        if (_count == _ring.Length)
        {
            Grow();
        }

        _count++;
        Newest = new Pending(ticket, last);
    }

    /// <summary>
    /// Caps pending appends after a truncation, so that a late fsync does not mark the replacement entries as durable
    /// (Raft S16).
    /// </summary>
    internal void CapTo(ulong index)
    {
        for (int i = 0; i < _count; i++)
        {
            ref Pending pending = ref At(i);
            pending = pending with { Last = ulong.Min(pending.Last, index) };
        }
    }

    /// <summary>Completes the appends up to a ticket. Returns their last index, or 0 if there are none.</summary>
    internal ulong Complete(ulong ticket)
    {
        ulong last = 0;
        while (_count > 0 && At(0).Ticket <= ticket)
        {
            last = ulong.Max(last, At(0).Last);
            _head = (_head + 1) % _ring.Length;
            _count--;
        }

        return last;
    }

    /// <summary>Frees the buffer if no append is pending.</summary>
    internal void ReleaseBuffers()
    {
        if (_count == 0)
        {
            _ring = [];
            _head = 0;
        }
    }

    private void Grow()
    {
        var grown = new Pending[int.Clamp(2 * _ring.Length, 2, PendingMax)];
        for (int i = 0; i < _count; i++)
        {
            grown[i] = At(i);
        }

        _ring = grown;
        _head = 0;
    }

    private ref Pending Newest => ref At(_count - 1);

    private ref Pending At(int offset) => ref _ring[(_head + offset) % _ring.Length];

    private readonly record struct Pending(ulong Ticket, ulong Last);
}
