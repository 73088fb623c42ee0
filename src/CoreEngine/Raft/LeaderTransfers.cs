using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>The leadership transfers that callers are waiting for. A cold path that locks and allocates.</summary>
internal sealed class LeaderTransfers
{
    /// <summary>Further requests are refused. Transfers come from operators, so few are needed.</summary>
    internal const int WaitingMax = 64;

    private readonly Lock _lock = new();
    private readonly List<Waiting> _waiting = [];
    private ulong _lastId;
    private int _unsubmitted;

    /// <summary>Any thread. Whether a caller is waiting.</summary>
    internal bool IsPending
    {
        get
        {
            lock (_lock)
            {
                return _waiting.Count > 0;
            }
        }
    }

    /// <summary>Any thread. Whether some request has not been passed to the core yet.</summary>
    internal bool HasUnsubmitted => Volatile.Read(ref _unsubmitted) > 0;

    /// <summary>Any thread. Returns null if too many requests are waiting.</summary>
    internal Task<TransferResult>? TryAdd(uint target, long withinNs, TransferKind kind)
    {
        lock (_lock)
        {
            if (_waiting.Count >= WaitingMax)
            {
                return null;
            }

            var waiting = new Waiting(++_lastId, target, withinNs) { Kind = kind };
            _waiting.Add(waiting);
            _unsubmitted++;
            return waiting.Source.Task;
        }
    }

    /// <summary>The shard's thread: passes new requests to the core.</summary>
    internal bool Submit(IRaftCore core, Outputs outputs)
    {
        if (!HasUnsubmitted)
        {
            return false;
        }

        lock (_lock)
        {
            foreach (Waiting waiting in _waiting)
            {
                if (!waiting.IsSubmitted)
                {
                    waiting.IsSubmitted = true;
                    _unsubmitted--;
                    core.Transfer(waiting.Id, waiting.Target, waiting.WithinNs, outputs, waiting.Kind);
                }
            }
        }

        return true;
    }

    /// <summary>The shard's thread: completes the requests that the core has decided.</summary>
    internal void Complete(Outputs outputs)
    {
        foreach (ref readonly TransferOutcome outcome in outputs.Transfers)
        {
            lock (_lock)
            {
                ulong id = outcome.TransferId;
                int position = _waiting.FindIndex(waiting => waiting.Id == id);
                Invariant.Holds(position >= 0);
                _waiting[position].Source.SetResult(new TransferResult(outcome.Leader, outcome.Term, outcome.Refusal));
                _waiting.RemoveAt(position);
            }
        }
    }

    /// <summary>Refuses all waiting requests when the group stops.</summary>
    internal void EndAll(Refusal refusal)
    {
        lock (_lock)
        {
            foreach (Waiting waiting in _waiting)
            {
                waiting.Source.SetResult(new TransferResult(0, 0, refusal));
            }

            _waiting.Clear();
            _unsubmitted = 0;
        }
    }

    private sealed class Waiting(ulong id, uint target, long withinNs)
    {
        internal ulong Id { get; } = id;

        internal uint Target { get; } = target;

        internal long WithinNs { get; } = withinNs;

        internal TransferKind Kind { get; init; }

        internal bool IsSubmitted { get; set; }

        internal TaskCompletionSource<TransferResult> Source { get; } =
            new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
