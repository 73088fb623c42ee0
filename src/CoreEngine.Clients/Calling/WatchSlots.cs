using System;
using System.Threading;

namespace CoreEngine.Clients.Calling;

/// <summary>Counts a client's live queries and queued lock requests. Thread-safe.</summary>
/// <remarks>Each keeps its slot between its calls, so that a newcomer cannot end it.</remarks>
internal sealed class WatchSlots
{
    internal static readonly string Full = $"This client has {ClientLimits.WatchesMax} live queries and queued lock "
        + "requests, which is its limit. End some, or run more clients.";

    private readonly Lock _gate = new();
    private int _taken;

    /// <returns>Null if all are taken. Dispose the slot once.</returns>
    internal IDisposable? TryTake()
    {
        lock (_gate)
        {
            if (_taken == ClientLimits.WatchesMax)
            {
                return null;
            }

            _taken++;
            return new Slot(this);
        }
    }

    private sealed class Slot(WatchSlots owner) : IDisposable
    {
        public void Dispose()
        {
            lock (owner._gate)
            {
                owner._taken--;
            }
        }
    }
}
