using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.Snapshots;

/// <summary>The callers that are waiting for a snapshot of one group. Thread-safe.</summary>
internal sealed class SnapshotRequests
{
    private const ulong NotAccepted = ulong.MaxValue;

    /// <summary>Each caller with the index that its snapshot must cover. Also the lock.</summary>
    private readonly List<(TaskCompletionSource<SnapshotResult> Waiter, ulong Index)> _waiting = [];
    private bool _hasNew;
    private Refusal? _closed;

    /// <summary>A request has not been seen by the shard yet.</summary>
    internal bool HasNew => Volatile.Read(ref _hasNew);

    internal bool HasWaiters => _waiting.Count > 0;

    /// <summary>Adds a request, or refuses it at once.</summary>
    /// <param name="waiter">Null if nobody waits for the result.</param>
    internal void Add(TaskCompletionSource<SnapshotResult>? waiter)
    {
        lock (_waiting)
        {
            if (_closed is { } closed)
            {
                waiter?.SetResult(new SnapshotResult { Refusal = closed });
                return;
            }

            if (_waiting.Count == GroupSnapshots.WaitersMax)
            {
                var full = new Refusal(RefusalCode.QueueFull, GroupSnapshots.WaitersMax);
                waiter?.SetResult(new SnapshotResult { Refusal = full });
            }
            else if (waiter is not null)
            {
                _waiting.Add((waiter, NotAccepted));
            }

            _hasNew = true;
        }
    }

    /// <summary>The new requests need a snapshot of at least this index.</summary>
    internal void Accept(ulong applied)
    {
        lock (_waiting)
        {
            _hasNew = false;
            for (int i = 0; i < _waiting.Count; i++)
            {
                _waiting[i] = (_waiting[i].Waiter, ulong.Min(_waiting[i].Index, applied));
            }
        }
    }

    /// <summary>A caller that came after the capture waits for the next snapshot, which covers its writes.</summary>
    internal void Reply(in SnapshotResult result)
    {
        lock (_waiting)
        {
            for (int i = _waiting.Count - 1; i >= 0; i--)
            {
                if (!result.IsTaken || _waiting[i].Index <= result.Index)
                {
                    _waiting[i].Waiter.SetResult(result);
                    _waiting.RemoveAt(i);
                }
            }
        }
    }

    /// <summary>Later requests are refused.</summary>
    internal void Close(Refusal refusal)
    {
        lock (_waiting)
        {
            _closed = refusal;
            _hasNew = false;
        }
    }
}
