using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;

namespace CoreEngine.Context;

/// <summary>Tracks a shard's calls into application code, so that shutdown can wait for them and name one that
/// blocks.</summary>
/// <remarks>Thread-safe. Holds a few calls per group at most.</remarks>
internal sealed class ApplicationCalls
{
    private readonly Lock _lock = new();
    private readonly Dictionary<object, (string Name, GroupContext? Group)> _running = [];
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private GroupContext? _inline;
    private bool _isClosed;

    /// <summary>The group whose state machine is running on the shard's own thread, if any.</summary>
    internal GroupContext? Inline
    {
        get => Volatile.Read(ref _inline);
        set => Volatile.Write(ref _inline, value);
    }

    /// <summary>Completes when the shard has closed and its last call has returned.</summary>
    internal Task Drained => _drained.Task;

    /// <summary>Registers a call before it is handed to a worker.</summary>
    internal void Begin(object call, string name, GroupContext? group)
    {
        lock (_lock)
        {
            _running[call] = (name, group);
        }
    }

    internal void End(object call)
    {
        lock (_lock)
        {
            _ = _running.Remove(call);
            CompleteIfDrained();
        }
    }

    internal bool IsRunning(GroupContext group)
    {
        lock (_lock)
        {
            return _running.Values.Any(call => call.Group == group);
        }
    }

    /// <summary>Wakes the shard, unless it has closed: a call can outlive the ring.</summary>
    internal void Wake(IIoRing ring)
    {
        lock (_lock)
        {
            if (!_isClosed)
            {
                ring.Wake();
            }
        }
    }

    /// <summary>The shard starts no more calls and is about to dispose its ring.</summary>
    internal void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            CompleteIfDrained();
        }
    }

    /// <summary>Ends the batches that are being applied, at their next entry.</summary>
    internal void Interrupt()
    {
        Inline?.Control.Interrupt();
        lock (_lock)
        {
            foreach ((_, GroupContext? group) in _running.Values)
            {
                group?.Control.Interrupt();
            }
        }
    }

    /// <summary>Names a call that is running on a worker; null if there is none.</summary>
    internal string? Describe()
    {
        lock (_lock)
        {
            foreach ((string name, GroupContext? group) in _running.Values)
            {
                return group is null ? $"{name} has not returned" : $"{name} of group '{group.Name}' has not returned";
            }

            return null;
        }
    }

    private void CompleteIfDrained()
    {
        if (_isClosed && _running.Count == 0)
        {
            _ = _drained.TrySetResult();
        }
    }
}
