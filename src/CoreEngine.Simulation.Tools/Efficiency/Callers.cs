using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using static CoreEngine.Simulation.Efficiency.RealCluster;

namespace CoreEngine.Simulation.Efficiency;

/// <summary>One call, and how it ended.</summary>
/// <param name="task">What the application awaits.</param>
internal sealed class Call(uint replica, int bytes, long startNs, Task task)
{
    internal uint Replica => replica;

    /// <summary>The size of its command; 0 for a read.</summary>
    internal int Bytes => bytes;

    internal long StartNs => startNs;

    internal Task Task => task;

    /// <summary>When it ended, or 0. A change of a document ends once a majority has it.</summary>
    internal long EndNs { get; set; }

    internal Outcome Outcome { get; set; }

    internal RefusalCode Refusal { get; set; }

    internal bool IsDone => EndNs != 0 && Outcome is Outcome.Committed or Outcome.Acknowledged;

    public override string ToString() => $"the call at replica {replica} from {startNs / Millisecond} ms "
        + (EndNs == 0 ? "has not ended" : $"ended {Outcome} ({Refusal}) after {(EndNs - startNs) / Millisecond} ms");
}

/// <summary>Runs a cluster under a load, and records every call.</summary>
internal sealed class Callers(RealCluster cluster)
{
    /// <summary>The default of <see cref="EngineOptions.ProposalTimeout"/>.</summary>
    internal const long TimeoutNs = 10 * Second;

    private const long BackgroundPeriodNs = 200 * Millisecond;

    private readonly Prng _random = new(~cluster.Conditions.Seed);
    private readonly List<Call> _pending = [];
    private (Call? Call, long DueNs)[] _callers = [];
    private Load _load = new();
    private long _backgroundNs = long.MaxValue;

    /// <summary>All calls, in start order.</summary>
    internal List<Call> All { get; } = [];

    /// <summary>The calls of the latest load that have succeeded, in the order of their end.</summary>
    internal List<Call> Done { get; } = [];

    internal int Pending => _pending.Count;

    /// <summary>When a call last succeeded.</summary>
    internal long LastDoneNs { get; private set; }

    /// <summary>The small writes to the other groups and the document that have accompanied the loads.</summary>
    internal int BackgroundWrites { get; private set; }

    internal void Start(Load load)
    {
        (_load, _callers, _backgroundNs) = (load, new (Call?, long)[load.Callers], cluster.Now);
        Done.Clear();
        for (int i = 0; i < _callers.Length; i++)
        {
            _callers[i].DueNs = cluster.Now + Pause();
        }
    }

    /// <summary>Starts no further calls.</summary>
    internal void Stop() => (_callers, _backgroundNs) = ([], long.MaxValue);

    /// <summary>Starts one write beside the load.</summary>
    internal Call Write(uint replica, int bytes = 16, int register = -1) => Add(
        replica,
        bytes,
        cluster.Conditions.Kind == Replicated.Document
            ? (Task)cluster.ChangeAsync(replica, bytes, $"caller {register}")
            : (Task)cluster.WriteAsync(replica, bytes));

    /// <summary>Runs until the condition holds. Returns false if the time is over first.</summary>
    internal bool TryRunUntil(Func<bool> condition, long withinNs)
    {
        for (long end = cluster.Now + withinNs; ;)
        {
            _ = _pending.RemoveAll(TryEnd);
            if (condition())
            {
                return true;
            }

            if (cluster.Now >= end)
            {
                return false;
            }

            cluster.Step(long.Min(end, long.Min(StartDueCalls(), WriteInBackground())));
        }
    }

    internal void RunFor(long durationNs) => _ = TryRunUntil(static () => false, durationNs);

    private Call Add(uint replica, int bytes, Task task)
    {
        var call = new Call(replica, bytes, cluster.Now, task);
        All.Add(call);
        _pending.Add(call);
        return call;
    }

    /// <summary>Returns when the next call is due.</summary>
    private long StartDueCalls()
    {
        long next = long.MaxValue;
        for (int i = 0; i < _callers.Length; i++)
        {
            ref (Call? Call, long DueNs) caller = ref _callers[i];
            if (caller.Call is { EndNs: > 0 } ended)
            {
                Done.AddRange(ended.IsDone ? [ended] : []);
                caller = (null, cluster.Now + Pause() + (ended.IsDone ? 0 : 50 * Millisecond));
            }

            if (caller.Call is null && caller.DueNs <= cluster.Now)
            {
                uint at = _load.At != 0 ? _load.At : cluster.Ids[i % cluster.Ids.Length];
                at = cluster.IsRunning(at) ? at : cluster.Running.First();
                caller.Call = _load.IsRead ? Add(at, 0, (Task)cluster.ReadAsync(at)) : Write(at, _load.Bytes, i);
            }

            next = long.Min(next, caller.Call is null ? caller.DueNs : long.MaxValue);
        }

        return next;
    }

    /// <summary>Keeps the other groups of replica 1 awake. Returns when it is due again.</summary>
    private long WriteInBackground()
    {
        if (_backgroundNs <= cluster.Now)
        {
            _backgroundNs = cluster.Now + BackgroundPeriodNs;
            for (uint group = 2; cluster.IsRunning(1) && group <= cluster.Conditions.Groups; group++)
            {
                _ = cluster.Raft![1].ProposeTo(group, (ulong)++BackgroundWrites);
            }

            if (cluster.Conditions is { HasDocument: true, Kind: Replicated.Raft } && cluster.IsRunning(1))
            {
                BackgroundWrites++;
                _ = cluster.ChangeAsync(1);
            }
        }

        return _backgroundNs;
    }

    private long Pause() => _random.Between(0, (_load.PauseMs * Millisecond) + 1);

    /// <remarks>Tasks are polled, because a continuation could run on another thread.</remarks>
    private bool TryEnd(Call call)
    {
        if (!call.Task.IsCompleted)
        {
            return false;
        }

        (call.Outcome, call.Refusal) = call.Task switch
        {
            Task<Receipt> { Result: var receipt } => (receipt.Outcome, receipt.Refusal.Code),
            Task<DocumentReceipt> { Result: var receipt } => (receipt.Outcome, receipt.Refusal.Code),
            Task<QueryResult<int>> { Result.Point: { IsGranted: false } point } =>
                (Outcome.Refused, point.Refusal.Code),
            _ => (Outcome.Committed, RefusalCode.None),
        };
        if (call.Task is Task<DocumentReceipt> { Result: { Outcome: Outcome.Acknowledged } change }
            && !HasMajority(change.Coordinate.Dot.Value))
        {
            call.Outcome = Outcome.Unknown;
            if (cluster.Now - call.StartNs < TimeoutNs)
            {
                return false;
            }
        }

        call.EndNs = cluster.Now;
        LastDoneNs = call.IsDone ? cluster.Now : LastDoneNs;
        return true;
    }

    private bool HasMajority(ulong dot)
    {
        int holders = 0;
        foreach (SimulatedReplica replica in cluster.Raft!.Replicas)
        {
            holders += replica.Document is { IsOpen: true } part && part.State.Vector.Covers(dot) ? 1 : 0;
        }

        return 2 * holders > cluster.Ids.Length;
    }
}
