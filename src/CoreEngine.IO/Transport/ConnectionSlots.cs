using System;
using System.Diagnostics;
using System.Threading;

namespace CoreEngine.IO.Transport;

/// <summary>Limits the connections accepted from one peer. Thread-safe.</summary>
/// <remarks>A link uses two. The other slots belong to closed connections whose threads have not finished, so a peer
/// that reconnects quickly waits for one instead of being refused.</remarks>
/// <param name="capacity">The number of slots, and of connections that may wait for one.</param>
internal sealed class ConnectionSlots(int capacity)
{
    private readonly object _gate = new();
    private int _used;
    private int _waiting;

    /// <returns>False if no slot became free in time, or too many connections are waiting.</returns>
    internal bool TryEnter(TimeSpan timeout)
    {
        long start = Stopwatch.GetTimestamp();
        lock (_gate)
        {
            while (_used == capacity)
            {
                TimeSpan remaining = timeout - Stopwatch.GetElapsedTime(start);
                if (remaining <= TimeSpan.Zero || _waiting == capacity)
                {
                    return false;
                }

                _waiting++;
                _ = Monitor.Wait(_gate, remaining);
                _waiting--;
            }

            _used++;
            return true;
        }
    }

    internal void Leave()
    {
        lock (_gate)
        {
            _used--;
            Monitor.Pulse(_gate);
        }
    }
}
