using System.Threading;

namespace CoreEngine.Clients.Serving;

/// <summary>Bounds the bytes that a replica holds for one connection, or for all. Thread-safe.</summary>
/// <param name="parent">The budget that this one is a part of.</param>
internal sealed class CallBudget(long limit, CallBudget? parent = null)
{
    private readonly Lock _gate = new();
    private long _used;
    private bool _isClosed;

    internal long Used => Volatile.Read(ref _used);

    internal bool IsFull => Used >= limit || parent?.IsFull == true;

    /// <param name="isForced">For the reply to a write, which is small and cannot be asked for again.</param>
    internal bool TryTake(long bytes, bool isForced = false)
    {
        lock (_gate)
        {
            bool fits = !_isClosed && (isForced || _used < limit) && parent?.TryTake(bytes, isForced) != false;
            _used += fits ? bytes : 0;
            return fits;
        }
    }

    internal void Return(long bytes)
    {
        lock (_gate)
        {
            if (!_isClosed)
            {
                _used -= bytes;
                parent?.Return(bytes);
            }
        }
    }

    /// <summary>Returns everything, also for the calls that are still running.</summary>
    internal void Close()
    {
        lock (_gate)
        {
            Return(_used);
            _isClosed = true;
        }
    }
}
