using System.Collections.Generic;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Reads;

namespace CoreEngine.Apply;

/// <summary>The queries that run together between two batches of commands.</summary>
/// <remarks>While commands wait, the queries get a slice of time. The rest are postponed, and see a later state.
/// </remarks>
internal sealed class QueryBatch(GroupContext group, ReadScheduler reads, IRowState? rows)
{
    private const long SliceNsMin = 200_000;

    /// <summary>The position of the query that is running; -1 for none.</summary>
    private int _running = -1;

    /// <summary>From this position on, only the queries that cannot wait have run.</summary>
    private int _cut = int.MaxValue;
    private volatile bool _isHurried;
    private List<ReadyRead> _postponed = [];

    /// <summary>When the last run ended. Monotonic nanoseconds.</summary>
    private long _endNs;

    /// <summary>How long the commands took that followed it.</summary>
    private long _commandsNs;

    internal List<ReadyRead> Items { get; private set; } = [];

    internal bool HasPostponed => _postponed.Count > 0;

    internal void HurryIf(bool haveCommandsArrived) => _isHurried |= haveCommandsArrived;

    /// <summary>Takes the queries of a worker's job. Commands that have cut a job of queries short get the next alone.
    /// </summary>
    internal bool TakeBefore(bool hasCommands, bool hadCommands)
    {
        _isHurried = hasCommands;
        return (hadCommands || !hasCommands || !HasPostponed) && Take();
    }

    /// <summary>Takes the postponed queries if there are any, and otherwise those that are ready.</summary>
    internal bool Take()
    {
        if (!HasPostponed)
        {
            return reads.TryTakeReady(Items);
        }

        (Items, _postponed) = (_postponed, Items);
        ulong applied = group.Frontiers.Applied;
        foreach (ref ReadyRead read in CollectionsMarshal.AsSpan(Items))
        {
            read = read with { Point = read.Point with { Index = applied, Term = group.Suffix.TermAt(applied) } };
        }

        return true;
    }

    /// <param name="isStalled">All but the running query were abandoned.</param>
    internal IReadRequest? FirstAwaited(bool isStalled) =>
        (isStalled ? Volatile.Read(ref _running) : 0) is >= 0 and var at && at < Items.Count ? Items[at].Request : null;

    /// <summary>On the state machine's thread.</summary>
    /// <param name="mayPostpone">It is a worker.</param>
    internal void Run(bool mayPostpone = false)
    {
        long sliceEndNs = mayPostpone && Items.Count > 1 ? MonotonicClock.Now() + SliceNsMin + _commandsNs : 0;
        for (int i = 0; i < Items.Count; i++)
        {
            if (sliceEndNs != 0 && i < _cut && i > 0 && _isHurried && MonotonicClock.Now() >= sliceEndNs)
            {
                _cut = i;
            }

            if (!IsPostponed(i))
            {
                Volatile.Write(ref _running, i);
                Run(Items[i]);
            }
        }

        Volatile.Write(ref _running, -1);
        _endNs = sliceEndNs == 0 ? 0 : MonotonicClock.Now();
    }

    /// <summary>On the state machine's thread: the next queries may take as long as these commands did.</summary>
    internal void CommandsEnded() => _commandsNs = _endNs == 0 ? 0 : MonotonicClock.Now() - _endNs;

    internal void Resume()
    {
        for (int i = 0; i < Items.Count; i++)
        {
            ReadyRead read = Items[i];
            if (IsPostponed(i))
            {
                _postponed.Add(read);
                continue;
            }

            reads.CheckAgain(read);
            group.Shard.Completions.Add(read.Request, read.Request.Mode);
        }

        Items.Clear();
        (_cut, _isHurried) = (int.MaxValue, false);
    }

    /// <summary>Refuses the queries that a worker holds, because it may never return.</summary>
    internal void Abandon(in Refusal refusal, bool sparesRunning)
    {
        int spared = sparesRunning ? Volatile.Read(ref _running) : -1;
        for (int i = 0; i < Items.Count; i++)
        {
            if (i != spared)
            {
                Abandon(Items[i], refusal);
            }
        }

        RefusePostponed(refusal);
    }

    /// <summary>Refuses the reads that no worker holds.</summary>
    internal void RefuseWaiting(in Refusal refusal)
    {
        rows?.Serve(null);
        RefusePostponed(refusal);
        reads.DrainRefused(refusal, group.Shard.Completions);
    }

    /// <param name="hasBegun">The stall was found in this turn.</param>
    internal void RefuseStalled(in Refusal refusal, bool hasBegun)
    {
        if (hasBegun)
        {
            group.Report(LogEvent.ApplicationBlocked, group.WithRunning($"{refusal}"));

            // A slow query keeps its own caller waiting, and nobody else.
            Abandon(refusal, sparesRunning: true);
        }

        RefuseWaiting(refusal);
    }

    private void RefusePostponed(in Refusal refusal)
    {
        foreach (ReadyRead read in _postponed)
        {
            Abandon(read, refusal);
        }

        _postponed.Clear();
    }

    private void Abandon(in ReadyRead read, in Refusal refusal)
    {
        if (read.Request.TryAbandon(refusal))
        {
            group.Shard.Completions.Add(read.Request, read.Request.Mode);
        }
    }

    private bool IsPostponed(int position) =>
        position >= _cut && Items[position].Point is { IsGranted: true, Certificate.Proof: not ReadProof.History };

    private void Run(in ReadyRead read)
    {
        if (read.Point.Certificate.Proof == ReadProof.History)
        {
            VersionedReads.Run(group, read);
            return;
        }

        if (rows is { CanServe: true } && read.Point.IsGranted && read.Request.Level.Level == ReadLevel.Local)
        {
            rows.Serve(new(group, reads.Stale, read.Point));
        }

        read.Request.Run(group.Machine, read.Point);
    }
}
