using System;
using System.Collections.Generic;
using System.Numerics;
using System.Runtime.InteropServices;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>A local proposal that this replica appended to its log as the leader.</summary>
/// <param name="Deadline">
/// A fast-path proposal's timeout in monotonic nanoseconds, or -1 once it has completed early. 0 for other proposals,
/// whose timeouts are tracked elsewhere.
/// </param>
internal readonly record struct PendingEntry(ulong Index, ulong Term, ulong Correlation, long Deadline = 0)
{
    private const long OverMark = -1;

    /// <summary>The proposal is on the fast path, whether decided or not.</summary>
    internal bool IsFastPath => Deadline != 0;

    /// <summary>An undecided fast-path proposal.</summary>
    internal bool IsOpen => Deadline > 0;

    /// <summary>A fast-path proposal that timed out or was acknowledged before its commit. No caller waits.</summary>
    internal bool IsOver => Deadline < 0;

    internal PendingEntry ToOver() => this with { Deadline = OverMark };
}

/// <summary>The proposals that wait for their entries to be applied, in log order.</summary>
/// <remarks>
/// A deposed leader's tail may be overwritten while its proposals wait. If it leads again and reuses their indexes,
/// they move to a side list: another replica may yet commit them, and only the applied entry decides. The size is
/// bounded by the proposal slots, because timed-out entries are dropped when space is needed. Fast-path proposals are
/// tracked only here: under load, touching each one's source would cost more than all the rest.
/// </remarks>
internal sealed class PendingEntries
{
    private PendingEntry[] _ring = [];
    private List<PendingEntry>? _aside;
    private long _head;
    private long _tail;
    private readonly ProposalSlots _slots;
    private readonly UndecidedProposals _undecided;

    /// <summary>Whether some proposal waits only for this replica's fsync.</summary>
    internal bool HasLocal => _local < _tail;

    /// <summary>The index that was added last.</summary>
    private ulong _lastIndex;

    /// <summary>No entry before this ring position can still time out.</summary>
    private long _timed;

    /// <summary>No entry before this ring position waits only for this replica's fsync.</summary>
    private long _local = long.MaxValue;

    /// <param name="undecided">The shard's list, which counts the undecided fast-path proposals too.</param>
    internal PendingEntries(ProposalSlots slots, UndecidedProposals undecided)
    {
        Invariant.Holds(BitOperations.IsPow2(slots.Capacity));
        _slots = slots;
        _undecided = undecided;
    }

    internal int Count => (int)(_tail - _head) + (_aside?.Count ?? 0);

    /// <summary>The number of undecided fast-path proposals.</summary>
    internal int Undecided { get; private set; }

    /// <summary>Any thread, as an estimate: when the oldest fast-path proposal times out; null for none.</summary>
    internal long? FindFirstDeadline()
    {
        (PendingEntry[] ring, long head) = (_ring, _head);
        for (long i = head; i < long.Min(_tail, head + ring.Length) && Undecided > 0; i++)
        {
            if (ring[(int)(i & (ring.Length - 1))] is { IsOpen: true } entry)
            {
                return entry.Deadline;
            }
        }

        return null;
    }

    /// <summary>Prefetches the oldest entry.</summary>
    internal void PrefetchHead()
    {
        if (_ring.Length > 0)
        {
            Prefetch.Value(ref _ring[(int)(_head & (_ring.Length - 1))]);
        }
    }

    internal void Add(in PendingEntry entry) => Add(entry.Index, entry.Term, entry.Correlation, entry.Deadline);

    /// <summary>Takes the fields separately, so that the entry is built directly in the ring.</summary>
    internal void Add(ulong index, ulong term, ulong correlation, long deadline)
    {
        AddUndecided(deadline != 0 ? 1 : 0);
        if (_tail - _head < _ring.Length && index > _lastIndex)
        {
            _lastIndex = index;
            _ring[(int)(_tail & (_ring.Length - 1))] = new PendingEntry(index, term, correlation, deadline);
            _tail++;
            return;
        }

        AddSlowly(new PendingEntry(index, term, correlation, deadline));
    }

    /// <summary>Marks the entry added last as waiting only for this replica's fsync.</summary>
    internal void MarkLocal() => _local = long.Min(_local, _tail - 1);

    /// <summary>
    /// The next contiguous entries up to the durable index, some of which wait only for the local fsync. Call
    /// <see cref="PassLocal"/> afterwards.
    /// </summary>
    internal Span<PendingEntry> PeekLocal(ulong durable)
    {
        _local = long.Max(_local, _head);
        if (_local >= _tail)
        {
            _local = long.MaxValue;
            return default;
        }

        int start = (int)(_local & (_ring.Length - 1));
        Span<PendingEntry> run = _ring.AsSpan(start, (int)long.Min(_tail - _local, _ring.Length - start));
        return run[..CountUpTo(run, durable)];
    }

    /// <summary>Skips entries from <see cref="PeekLocal"/>, of which some have been completed.</summary>
    internal void PassLocal(int count, int completed)
    {
        _local += count;
        AddUndecided(-completed);
    }

    /// <summary>Handles a full or unallocated ring, and a log index that is being reused.</summary>
    private void AddSlowly(in PendingEntry entry)
    {
        if (_tail - _head == _slots.Capacity || _aside?.Count >= _slots.Capacity)
        {
            DropEnded();
        }

        if (_tail - _head == _ring.Length)
        {
            Grow();
        }

        while (_tail > _head && Last.Index >= entry.Index)
        {
            (_aside ??= []).Add(Last);
            _tail--;
        }

        Invariant.Holds(_tail - _head < _ring.Length);
        _lastIndex = entry.Index;
        _ring[(int)(_tail & (_ring.Length - 1))] = entry;
        _tail++;
        _timed = long.Min(_timed, _tail - 1);
    }

    /// <summary>
    /// The oldest contiguous entries up to <paramref name="applied"/>; none while the side list is in use. Remove them
    /// with <see cref="Drop"/>.
    /// </summary>
    internal ReadOnlySpan<PendingEntry> Peek(ulong applied)
    {
        if (_aside is { Count: > 0 } || _tail == _head)
        {
            return default;
        }

        int start = (int)(_head & (_ring.Length - 1));
        ReadOnlySpan<PendingEntry> run = _ring.AsSpan(start, (int)long.Min(_tail - _head, _ring.Length - start));
        return run[..CountUpTo(run, applied)];
    }

    /// <summary>Removes the first entries from <see cref="Peek"/>, all of them decided and on the fast path.</summary>
    /// <param name="over">How many of them had completed earlier.</param>
    internal void Drop(int count, int over = 0)
    {
        _head += count;
        AddUndecided(over - count);
    }

    /// <summary>Times out one proposal. Its entry stays listed, because it may still be applied.</summary>
    internal bool TryExpire(long now, out ulong correlation)
    {
        for (_timed = long.Max(_timed, _head); _timed < _tail; _timed++)
        {
            ref PendingEntry entry = ref _ring[(int)(_timed & (_ring.Length - 1))];
            if (entry.Deadline > now)
            {
                break;
            }

            if (entry.IsOpen)
            {
                correlation = Expire(ref entry);
                return true;
            }
        }

        foreach (ref PendingEntry entry in CollectionsMarshal.AsSpan(_aside))
        {
            if (entry.IsOpen && entry.Deadline <= now)
            {
                correlation = Expire(ref entry);
                return true;
            }
        }

        correlation = 0;
        return false;
    }

    /// <summary>Removes the next entry up to <paramref name="applied"/> in index order, the side list first.</summary>
    internal bool TryTake(ulong applied, out PendingEntry entry)
    {
        if (_aside is { Count: > 0 } && TryTakeAside(_aside, applied, out entry))
        {
            return true;
        }

        entry = default;
        if (_tail == _head || _ring[(int)(_head & (_ring.Length - 1))].Index > applied)
        {
            return false;
        }

        entry = _ring[(int)(_head & (_ring.Length - 1))];
        _head++;
        AddUndecided(entry.IsOpen ? -1 : 0);
        return true;
    }

    /// <summary>Releases the buffers if no entry is left.</summary>
    internal void ReleaseBuffers()
    {
        if (Count == 0)
        {
            _ring = [];
            _aside = null;
        }
    }

    private static int CountUpTo(ReadOnlySpan<PendingEntry> run, ulong index)
    {
        if (run[^1].Index <= index)
        {
            return run.Length;
        }

        int count = 0;
        while (run[count].Index <= index)
        {
            count++;
        }

        return count;
    }

    private ulong Expire(ref PendingEntry entry)
    {
        entry = entry.ToOver();
        AddUndecided(-1);
        return entry.Correlation;
    }

    private void AddUndecided(int change)
    {
        Undecided += change;
        _undecided.InLog += change;
    }

    private void Grow()
    {
        var grown = new PendingEntry[int.Min(int.Max(16, 2 * _ring.Length), _slots.Capacity)];
        for (long i = _head; i < _tail; i++)
        {
            grown[(int)(i & (grown.Length - 1))] = _ring[(int)(i & (_ring.Length - 1))];
        }

        _ring = grown;
    }

    private PendingEntry Last => _ring[(int)((_tail - 1) & (_ring.Length - 1))];

    /// <summary>
    /// Drops the entries that no caller needs: those of timed-out proposals, whose slots may have been reused, and all
    /// but the newest copy of a retried proposal, which yields the same result.
    /// </summary>
    private void DropEnded()
    {
        long kept = _head;
        for (long i = _head; i < _tail; i++)
        {
            PendingEntry entry = _ring[(int)(i & (_ring.Length - 1))];
            if (IsWaiting(entry))
            {
                _ring[(int)(kept & (_ring.Length - 1))] = entry;
                kept++;
            }
        }

        _tail = kept;
        _timed = _head;
        _local = _local == long.MaxValue ? _local : _head;
        _aside?.RemoveAll(entry => !IsWaiting(entry));
    }

    private bool IsWaiting(in PendingEntry entry) =>
        entry.IsOpen
        || (!entry.IsOver
        && _slots.Find(entry.Correlation) is { Stage: ProposalStage.InLog } source
        && source.Details.LastIndex == entry.Index
        && source.Details.LastTerm == entry.Term);

    private bool TryTakeAside(List<PendingEntry> aside, ulong applied, out PendingEntry entry)
    {
        int lowest = -1;
        for (int i = 0; i < aside.Count; i++)
        {
            if (aside[i].Index <= applied && (lowest < 0 || aside[i].Index < aside[lowest].Index))
            {
                lowest = i;
            }
        }

        entry = lowest < 0 ? default : aside[lowest];
        if (lowest >= 0)
        {
            aside.RemoveAt(lowest);
            AddUndecided(entry.IsOpen ? -1 : 0);
        }

        return lowest >= 0;
    }
}
