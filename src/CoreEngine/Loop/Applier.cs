using System;
using System.Collections.Generic;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Loop;

/// <summary>
/// Feeds committed entries to the machine in batches, runs queries between batches, and decides the proposals that
/// waited.
/// </summary>
/// <remarks>
/// An inline-safe machine runs on the shard's thread, in place. Any other runs on a worker, on a copy of the batch:
/// one job at a
/// time, so the machine never sees two threads.
/// </remarks>
internal sealed partial class Applier(GroupRuntime group) : IThreadPoolWorkItem
{
    private const int BatchBytesMax = 256 * 1024;
    private const int BatchesPerTurnMax = 8;
    private const int Idle = 0;
    private const int Running = 1;
    private const int Done = 2;

    private readonly BatchProgress _progress = new();
    private readonly List<ReadyRead> _queries = [];
    private EngineLoop? _loop;
    private ApplyMemory? _memory;
    private int _copyLength;
    private ulong _first;
    private int _count;

    /// <summary>As many, when they are nothing but plain commands; else 0.</summary>
    private int _plain;
    private ulong _digest;
    private bool _repliesWanted;
    private int _state;
    private Exception? _error;

    /// <summary>The shard whose machine this thread is inside of, when it is a worker.</summary>
    [ThreadStatic]
    private static EngineLoop? _inside;

    private bool? _isInline;

    /// <summary>When the state machine was last seen free. Monotonic nanoseconds.</summary>
    private long? _freeAtNs;

    /// <summary>The position in <see cref="_queries"/> of the one that is running; -1 for none.</summary>
    private int _runningQuery = -1;

    /// <summary>The state machine's InlineSafe, as read in the first step.</summary>
    internal bool IsInline => _isInline == true;

    /// <summary>One call has held the state machine for longer than the proposal timeout.</summary>
    internal bool IsStalled { get; private set; }

    /// <summary>When the current call will count as stalled. Monotonic nanoseconds.</summary>
    internal long StallDeadline { get; private set; } = long.MaxValue;

    /// <summary>
    /// Does what can be done now. Returns true when something was, or when more is left for the next turn.
    /// </summary>
    internal bool Step(EngineLoop loop)
    {
        if (_isInline is null && !TryReadInlineSafe(loop))
        {
            return true;
        }

        RefuseReadsIfStalled(loop);
        if (group.Snapshots.HoldsApply)
        {
            return Volatile.Read(ref _state) == Done && FinishJob(loop);
        }

        return IsInline ? StepInline(loop) : StepOnWorker(loop);
    }

    /// <summary>A worker is in the machine.</summary>
    internal bool IsRunning => Volatile.Read(ref _state) == Running;

    /// <summary>Committed entries wait, and no worker is in the machine.</summary>
    internal bool HasMore =>
        Next <= Last && Volatile.Read(ref _state) != Running && !group.Snapshots.HoldsApply;

    private ulong Next => group.Frontiers.Applied + 1;

    /// <summary>What cannot be read is not passed over: the machine waits for the copy. A snapshot that is due waits
    /// for A to be durable: apply must not run away from D.</summary>
    private ulong Last => ulong.Min(
        ulong.Min(group.Frontiers.Committed, group.Suffix.Holes.ReadableBehind(group.Frontiers.Applied)),
        group.Snapshots.IsDue ? group.Frontiers.Durable : ulong.MaxValue);

    /// <summary>The group stopped: queries held by a worker are refused, since it may never return.</summary>
    internal void Abandon(EngineLoop loop, RefusalCode code)
    {
        if (Volatile.Read(ref _state) == Done)
        {
            _state = Idle;
            ResumeQueries(loop);
            ReturnMemory(loop);
        }

        AbandonQueries(loop, new Refusal(code), spared: -1);
    }

    /// <summary>The shard's thread: nobody is inside the machine, nor inside the session table.</summary>
    internal bool IsIdle => Volatile.Read(ref _state) == Idle;

    /// <summary>True on a worker that is inside a machine of this shard.</summary>
    internal static bool IsInside(EngineLoop loop) => _inside == loop;

    /// <summary>Any thread, at shutdown: makes the batch throw at its next entry.</summary>
    internal void Interrupt() => _progress.Interrupt();

    internal Refusal BusyRefusal(EngineLoop loop) =>
        new(RefusalCode.StateMachineBusy, (ulong)(loop.Now - _freeAtNs!.Value) / 1_000_000);

    /// <summary>The worker's part.</summary>
    public void Execute()
    {
        EngineLoop loop = _loop!;
        _inside = loop;
        try
        {
            RunQueries();
            Apply(group.Fault is null ? _memory!.Copy.AsSpan(0, _copyLength) : default);
        }
        catch (Exception error)
        {
            // Handed to the shard's thread, which stops the group and names the entry.
            _error = error;
        }

        _inside = null;
        loop.Calls.End(this);
        Volatile.Write(ref _state, Done);
        loop.Schedule.Signal(group);
        loop.Calls.Wake(loop.Ring);
    }

    private bool TryReadInlineSafe(EngineLoop loop)
    {
        try
        {
            _isInline = group.Machine.InlineSafe;
            return true;
        }
        catch (Exception error)
        {
            loop.Fail(group, new EngineFault($"InlineSafe of group '{group.Name}' threw: {error.Message}", error));
            return false;
        }
    }

    private void MarkFree(EngineLoop loop)
    {
        // The engine's own state machines do not block, and their readers must wait out a long restore.
        bool isOwn = group.Options.IsLocal || group.Number == 0;
        _freeAtNs = loop.Now;
        IsStalled = false;
        StallDeadline = isOwn ? long.MaxValue : loop.Now + loop.ProposalTimeoutNs;
    }

    private void RefuseReadsIfStalled(EngineLoop loop)
    {
        if (_freeAtNs is null || !(IsRunning || group.Snapshots.HoldsApply))
        {
            MarkFree(loop);
        }
        else if (loop.Now >= StallDeadline)
        {
            IsStalled = true;
            StallDeadline = long.MaxValue;
            loop.Options.Log?.Invoke($"group {group.Number} '{group.Name}': {BusyRefusal(loop)}");

            // A slow query keeps its own caller waiting, and nobody else.
            AbandonQueries(loop, BusyRefusal(loop), Volatile.Read(ref _runningQuery));
        }

        if (IsStalled)
        {
            group.Reads.DrainRefused(group, BusyRefusal(loop), loop.Completions);
        }
    }

    private void AbandonQueries(EngineLoop loop, in Refusal refusal, int spared)
    {
        for (int i = 0; i < _queries.Count; i++)
        {
            if (i != spared && _queries[i].Request.TryAbandon(refusal))
            {
                loop.Completions.Add(_queries[i].Request);
            }
        }
    }

    private bool StepInline(EngineLoop loop)
    {
        if (group.Frontiers.Applied == group.Frontiers.Committed && !group.Reads.IsWaiting)
        {
            return false;
        }

        group.InlineSince = loop.Now;
        _memory = loop.ApplyMemory.Rent();
        bool any = ApplyInline(loop);
        if (group.Fault is null && group.Reads.TryTakeReady(loop, group, _queries))
        {
            RunQueries();
            ResumeQueries(loop);
            any = true;
        }

        ReturnMemory(loop);
        group.InlineSince = 0;
        return any;
    }

    private bool ApplyInline(EngineLoop loop)
    {
        bool any = false;
        for (int i = 0; i < BatchesPerTurnMax && group.Fault is null; i++)
        {
            ReadOnlySpan<byte> records = NextPiece();
            if (records.IsEmpty)
            {
                break;
            }

            any = true;
            _repliesWanted = group.Pending.Count + group.Forwarded > 0;
            try
            {
                Apply(records);
            }
            catch (Exception error)
            {
                Fail(loop, error);
                return true;
            }

            Finish(loop, records);
        }

        return any;
    }

    private bool StepOnWorker(EngineLoop loop)
    {
        int state = Volatile.Read(ref _state);
        if (state == Running)
        {
            return false;
        }

        bool any = state == Done && FinishJob(loop);
        if (group.Fault is not null)
        {
            return any;
        }

        if (any && group.Snapshots.IsBusy)
        {
            // A slow state machine always has a next batch. Leave it idle for one turn, or no snapshot could begin.
            loop.Schedule.Signal(group);
            return true;
        }

        bool queries = group.Reads.TryTakeReady(loop, group, _queries);
        ReadOnlySpan<byte> records = NextPiece();
        if (records.IsEmpty && !queries)
        {
            return any;
        }

        _memory = loop.ApplyMemory.Rent();
        _memory.Take(records);
        _copyLength = records.Length;
        _repliesWanted = group.Pending.Count + group.Forwarded > 0;
        _loop = loop;
        _state = Running;
        loop.Calls.Begin(this, "Apply or a query", group);
        loop.Workers.Run(this);
        return true;
    }

    private bool FinishJob(EngineLoop loop)
    {
        _state = Idle;
        MarkFree(loop);
        ResumeQueries(loop);
        if (_error is not null)
        {
            Fail(loop, _error);
        }
        else if (_copyLength > 0)
        {
            Finish(loop, _memory!.Copy.AsSpan(0, _copyLength));
        }

        ReturnMemory(loop);
        return true;
    }

    /// <summary>
    /// The next committed entries in one piece: from memory, or from the window read back from the log.
    /// </summary>
    private ReadOnlySpan<byte> NextPiece()
    {
        _count = 0;
        _plain = 0;
        _copyLength = 0;
        ulong next = Next;
        ulong last = Last;
        if (next > last)
        {
            return default;
        }

        _first = next;
        ulong end = group.Digests.EndOf(next, last);
        if (next >= group.Suffix.FirstCached)
        {
            bool held = group.Suffix.TryRange(next, end, int.MaxValue, BatchBytesMax, out SuffixRange range);
            Invariant.Holds(held);
            _count = range.Count;
            _plain = next >= group.Suffix.PlainFrom ? range.Count : 0;
            return group.Suffix.Bytes(range);
        }

        if (group.ApplyWindow.TryRange(next, end, out ReadOnlySpan<byte> records, out int count))
        {
            _count = count;
            return records;
        }

        group.ApplyWindow.Start(next, last);
        return default;
    }

    private void Apply(ReadOnlySpan<byte> records)
    {
        if (records.IsEmpty)
        {
            return;
        }

        _memory!.Replies.Clear();
        _progress.Index = _first;
        _progress.Restored = _memory!.Restored;
        group.Sessions.Apply(group.Machine, records, _progress, _memory!.Replies, _repliesWanted, _plain);
        if (group.Digests.IsPoint(_first + (ulong)_count - 1))
        {
            _digest = group.Digests.Now();
        }
    }

    private void ReturnMemory(EngineLoop loop)
    {
        loop.ApplyMemory.Return(_memory!);
        _memory = null;
    }

    private void RunQueries()
    {
        foreach (ReadyRead read in _queries)
        {
            Volatile.Write(ref _runningQuery, _runningQuery + 1);
            if (read.Point.IsGranted && read.Request.Level.Level == ReadLevel.AsOf)
            {
                VersionedReads.Run(group, read);
            }
            else
            {
                read.Request.Run(group.Machine, read.Point);
            }
        }

        Volatile.Write(ref _runningQuery, -1);
    }

    private void ResumeQueries(EngineLoop loop)
    {
        foreach (ReadyRead read in _queries)
        {
            group.Reads.CheckAgain(loop, group, read);
            loop.Completions.Add(read.Request);
        }

        _queries.Clear();
    }

    private void Finish(EngineLoop loop, ReadOnlySpan<byte> records)
    {
        ulong last = _first + (ulong)_count - 1;
        group.Core.Applied(last, group.Outputs);
        loop.Counters.Applied += _count;
        group.Snapshots.Applied(records.Length);
        AnswerAll(loop, records, last);
        if (group.Digests.IsPoint(last))
        {
            group.Digests.Taken(loop, last, _digest);
        }
    }

    private void Fail(EngineLoop loop, Exception error) => loop.Fail(group, new EngineFault(
        $"the state machine of group '{group.Name}' threw at index {_progress.Index}: {error.Message}; "
        + "the group has stopped here to prevent divergence; fix Apply and restart", error));
}
