using System.Collections.Generic;

namespace CoreEngine.Clients.Calling;

/// <summary>Slots for calls in flight on a connection, and the calls that wait for one. Not thread-safe.</summary>
internal sealed class Lane(int callsMax)
{
    private int _calls;
    private long _bytes;

    internal Queue<Attempt> Waiting { get; } = new();

    internal bool HasSlot => _calls < callsMax && _bytes < ClientLimits.CallBytesMax;

    internal void Take(Attempt attempt) => (_calls, _bytes) = (_calls + 1, _bytes + attempt.Bytes);

    internal void Return(Attempt attempt) => (_calls, _bytes) = (_calls - 1, _bytes - attempt.Bytes);

    /// <summary>Drops the calls that no longer wait, and keeps the order of the others.</summary>
    internal void Sweep()
    {
        for (int left = Waiting.Count; left > 0; left--)
        {
            if (Waiting.Dequeue() is var attempt && !attempt.EndIfOverdue())
            {
                Waiting.Enqueue(attempt);
            }
        }
    }
}
