using System.Threading;

namespace CoreEngine.IO.Transport;

/// <summary>An auto-reset event for one waiter and any number of setters. Not for hot paths.</summary>
internal sealed class Signal
{
    private readonly object _gate = new();
    private bool _set;

    internal void Set()
    {
        lock (_gate)
        {
            _set = true;
            Monitor.Pulse(_gate);
        }
    }

    internal void Wait()
    {
        lock (_gate)
        {
            while (!_set)
            {
                Monitor.Wait(_gate);
            }

            _set = false;
        }
    }
}
