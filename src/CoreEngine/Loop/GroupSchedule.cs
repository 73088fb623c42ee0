using System;
using System.Collections.Generic;
using System.Threading;
using CoreEngine.Protocol;

namespace CoreEngine.Loop;

/// <summary>A group's state in its shard's schedule.</summary>
internal struct ScheduleEntry
{
    /// <summary>1 while the group is in the list of arrivals, or a thread is about to add it.</summary>
    internal int Arrived;

    /// <summary>The next older group in that list.</summary>
    internal GroupRuntime? Earlier;

    /// <summary>The group is in the active list.</summary>
    internal bool IsActive;

    /// <summary>The turn in which its core was last ticked; 0 forces another tick.</summary>
    internal long BegunTurn;

    /// <summary>The group was quiescent after its last turn.</summary>
    internal bool IsQuiescent;

    /// <summary>The group was led here and not quiescent after its last turn.</summary>
    internal bool IsLedAwake;

    /// <summary>It was also sending heartbeats at full rate.</summary>
    internal bool IsLedAtFullRate;

    /// <summary>The group is in the list of those that wait for a log write or for log space.</summary>
    internal bool WaitsForLog;

    /// <inheritdoc cref="GroupWork.AwaitedEnd"/>
    internal ulong AwaitedEnd;

    /// <summary>The ends of the group's list in <see cref="HeldFrames"/>.</summary>
    internal int FirstFrame;
    internal int LastFrame;

    /// <summary>The position in the deadline heap, from 1; 0 if the group is not in it.</summary>
    internal int HeapPosition;

    /// <summary>When the group needs a turn. Monotonic nanoseconds.</summary>
    internal long Deadline;

    /// <summary>Its key in that heap, which may be earlier.</summary>
    internal long HeapKey;
}

/// <summary>Tracks which groups of a shard have work, so that a turn never touches the others.</summary>
/// <remarks>
/// A group becomes active if another thread signals it, a frame arrives for it, its deadline passes, a log write that
/// it waits for completes, or its last turn left work undone. Shard's thread only, except <see cref="Signal"/>.
/// </remarks>
internal sealed class GroupSchedule
{
    /// <summary>The pool of outputs may hold this many, however few groups are awake.</summary>
    private const int OutputsKeptMin = 32;

    /// <summary>Groups whose timers one turn serves. Their heartbeats must cause fewer replies than a turn receives,
    /// or the replies queue up, look like silence and cause yet more heartbeats.</summary>
    private const int DuePerTurnMax = 512;

    private readonly Dictionary<uint, GroupRuntime> _byId = [];
    private readonly DeadlineHeap _deadlines = new();
    private readonly List<GroupRuntime> _active = [];
    private readonly List<GroupRuntime> _waiting = [];
    private readonly Stack<Outputs> _outputs = new();
    private GroupRuntime[] _all = new GroupRuntime[4];
    private int _count;

    /// <summary>The head of a lock-free stack of the signalled groups.</summary>
    private GroupRuntime? _arrivals;

    /// <summary>All groups, in the order in which they were opened.</summary>
    internal ReadOnlySpan<GroupRuntime> All => _all.AsSpan(0, _count);

    /// <summary>The groups of this turn; grows while frames arrive.</summary>
    internal List<GroupRuntime> Active => _active;

    /// <summary>The number of quiescent groups.</summary>
    internal int Quiescent { get; private set; }

    internal int Awake => _count - Quiescent;

    /// <summary>The number of groups that are led here and not quiescent.</summary>
    internal int LedAwake { get; private set; }

    /// <summary>How many of those send heartbeats at full rate.</summary>
    internal int LedAtFullRate { get; private set; }

    /// <summary>The earliest deadline of any group. Monotonic nanoseconds.</summary>
    internal long NextDeadline => _deadlines.Earliest;

    internal GroupRuntime? Find(uint id) => _byId.GetValueOrDefault(id);

    internal void Add(GroupRuntime group)
    {
        _byId.Add(group.Id, group);
        if (_count == _all.Length)
        {
            Array.Resize(ref _all, 2 * _count);
        }

        _all[_count++] = group;
        _deadlines.Set(group, group.Deadline);
    }

    /// <summary>Forgets a stopped group, and returns the position that it had in <see cref="All"/>.</summary>
    internal int Remove(GroupRuntime group)
    {
        int position = Array.IndexOf(_all, group);
        Array.Copy(_all, position + 1, _all, position, --_count - position);
        _all[_count] = null!;
        _ = _byId.Remove(group.Id);
        _ = _waiting.Remove(group);
        _deadlines.Set(group, long.MaxValue);
        UpdateLed(group);
        UpdateQuiescent(group);
        return position;
    }

    /// <summary>Visits the signalled groups, including removed ones.</summary>
    internal void ForEachArrival(Action<GroupRuntime> visit)
    {
        for (GroupRuntime? group = Volatile.Read(ref _arrivals); group is not null; group = group.Schedule.Earlier)
        {
            visit(group);
        }
    }

    /// <summary>Any thread: activates the group in the next turn. Its work must be stored first.</summary>
    /// <remarks>
    /// The barrier is needed although claiming queue space was one too: the final drain of a stopped group finds only
    /// proposals that have been published since.
    /// </remarks>
    internal void Signal(GroupRuntime group)
    {
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref group.Schedule.Arrived) != 0
            || Interlocked.CompareExchange(ref group.Schedule.Arrived, 1, 0) != 0)
        {
            return;
        }

        GroupRuntime? head = Volatile.Read(ref _arrivals);
        while (true)
        {
            group.Schedule.Earlier = head;
            GroupRuntime? seen = Interlocked.CompareExchange(ref _arrivals, group, head);
            if (seen == head)
            {
                return;
            }

            head = seen;
        }
    }

    /// <summary>Whether a signalled group has work, other than proposals that wait for a write.</summary>
    internal bool AnyArrival(EngineLoop loop)
    {
        for (GroupRuntime? group = Volatile.Read(ref _arrivals); group is not null; group = group.Schedule.Earlier)
        {
            if (loop.Work.HasWork(group))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Includes a group in this turn. Returns false if it is included already.</summary>
    internal bool Activate(GroupRuntime group)
    {
        if (group.Schedule.IsActive)
        {
            return false;
        }

        group.Schedule.IsActive = true;
        _active.Add(group);
        return true;
    }

    /// <summary>An active group gets its outputs only when its part of the turn begins, so that few are in use.
    /// </summary>
    internal void LendOutputs(GroupRuntime group)
    {
        if (!group.Context.HasOutputs)
        {
            group.Context.Outputs = _outputs.TryPop(out Outputs? outputs) ? outputs : new Outputs();
        }
    }

    /// <summary>Activates the groups that were signalled, are due, or waited for a write that has completed.</summary>
    internal void ActivateReady(EngineLoop loop, bool hasLogMoved)
    {
        TakeArrivals();
        for (int i = 0; i < DuePerTurnMax && _deadlines.TakeDue(loop.Shard.Now) is { } due; i++)
        {
            _ = Activate(due);
        }

        if (!hasLogMoved)
        {
            return;
        }

        int kept = 0;
        for (int i = 0; i < _waiting.Count; i++)
        {
            GroupRuntime group = _waiting[i];
            ulong end = group.Schedule.AwaitedEnd;
            if (end == ulong.MaxValue)
            {
                group.Schedule.WaitsForLog = false;
            }
            else if (end <= loop.Shard.Log.DurableEnd && (end != 0 || loop.Work.MayLogServe(group)))
            {
                group.Schedule.WaitsForLog = false;
                _ = Activate(group);
            }
            else
            {
                _waiting[kept++] = group;
            }
        }

        _waiting.RemoveRange(kept, _waiting.Count - kept);
    }

    /// <summary>At the end of a turn: updates deadlines and deactivates the groups that have no work left.</summary>
    internal void EndTurn(EngineLoop loop, List<GroupRuntime> groups)
    {
        int kept = 0;
        for (int i = 0; i < groups.Count; i++)
        {
            GroupRuntime group = groups[i];
            long waitEnd = GroupWork.WaitEnd(group);
            _deadlines.Set(group, long.Min(DeadlineOf(group), waitEnd > loop.Shard.Now ? waitEnd : long.MaxValue));
            UpdateLed(group);
            ulong end = group.Schedule.AwaitedEnd = GroupWork.AwaitedEnd(group);

            // A group whose turn began before the log's events were taken has missed them.
            bool isBehindLog = end != 0 && end <= loop.Shard.Log.DurableEnd;
            loop.Shard.TurnAgain |= isBehindLog;
            if (isBehindLog || loop.Work.HasUnfinished(group))
            {
                groups[kept++] = group;
                continue;
            }

            group.Schedule.IsActive = false;
            Keep(group.Context.ReturnOutputs());
            UpdateQuiescent(group);
            if (!group.Schedule.WaitsForLog && end != ulong.MaxValue)
            {
                group.Schedule.WaitsForLog = true;
                _waiting.Add(group);
            }
        }

        groups.RemoveRange(kept, groups.Count - kept);
    }

    /// <summary>Pools at most one set of outputs per awake group, since quiescent groups need none.</summary>
    private void Keep(Outputs outputs)
    {
        if (_outputs.Count < int.Max(Awake, OutputsKeptMin))
        {
            _outputs.Push(outputs);
        }
    }

    /// <summary>
    /// No read can run while a worker or a snapshot holds the state machine, and the end of that is signalled. Using
    /// the reads' deadline then would make the loop spin.
    /// </summary>
    private static long DeadlineOf(GroupRuntime group) =>
        group.Fault is not null ? long.MaxValue
        : group.Applier.BlocksQueries ? long.Min(group.Deadline, group.Applier.StallDeadline)
        : long.Min(group.Deadline, group.Reads.Deadline);

    private void UpdateLed(GroupRuntime group)
    {
        bool isLedAwake = group.Fault is null && group.IsLeader && !group.Driver.IsQuiescent;
        if (isLedAwake != group.Schedule.IsLedAwake)
        {
            group.Schedule.IsLedAwake = isLedAwake;
            LedAwake += isLedAwake ? 1 : -1;
        }

        bool isAtFullRate = isLedAwake && !group.Driver.HasSlowHeartbeats;
        if (isAtFullRate != group.Schedule.IsLedAtFullRate)
        {
            group.Schedule.IsLedAtFullRate = isAtFullRate;
            LedAtFullRate += isAtFullRate ? 1 : -1;
        }
    }

    /// <summary>Counts quiescent groups, and releases a group's buffers when it becomes quiescent.</summary>
    private void UpdateQuiescent(GroupRuntime group)
    {
        bool isQuiescent = group.Fault is null && group.Driver.IsQuiescent;
        if (isQuiescent == group.Schedule.IsQuiescent)
        {
            return;
        }

        group.Schedule.IsQuiescent = isQuiescent;
        Quiescent += isQuiescent ? 1 : -1;
        if (isQuiescent)
        {
            group.ReleaseBuffers();
            while (_outputs.Count > int.Max(Awake, OutputsKeptMin))
            {
                _ = _outputs.Pop();
            }
        }
    }

    private void TakeArrivals()
    {
        GroupRuntime? newest = Interlocked.Exchange(ref _arrivals, null);
        int first = _active.Count;
        while (newest is not null)
        {
            GroupRuntime group = newest;
            newest = group.Schedule.Earlier;
            group.Schedule.Earlier = null;

            // The group can be signalled again from here on. A full fence, because its queues are read next.
            Interlocked.Exchange(ref group.Schedule.Arrived, 0);
            _ = Activate(group);
        }

        // Restore the order of arrival.
        _active.Reverse(first, _active.Count - first);
    }
}
