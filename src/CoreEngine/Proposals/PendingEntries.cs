using System;
using System.Collections.Generic;
using System.Numerics;
using System.Runtime.InteropServices;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>A proposal of this replica that stands in its own log as leader.</summary>
/// <param name="Index">Where.</param>
/// <param name="Term">The entry's.</param>
/// <param name="Correlation">Names the proposal.</param>
/// <param name="Deadline">When it is given up: for plain proposals, of which nobody else has a note. Monotonic
/// nanoseconds; 0 for all others.</param>
internal readonly record struct PendingEntry(ulong Index, ulong Term, ulong Correlation, long Deadline = 0)
{
    private const long OverMark = -1;

    /// <summary>Decided or not.</summary>
    internal bool IsPlain => Deadline != 0;

    /// <summary>A plain one that is not decided.</summary>
    internal bool IsOpen => Deadline > 0;

    /// <summary>A plain one that was given up, or answered before its entry was committed: nobody waits.</summary>
    internal bool IsOver => Deadline < 0;

    /// <summary>The same, decided.</summary>
    internal PendingEntry ToOver() => this with { Deadline = OverMark };
}

/// <summary>Which proposals wait for which index, in the order of the log.</summary>
/// <remarks>
/// A deposed leader's tail may be overwritten while its proposals wait. When it leads again and appends at those
/// indexes, the waiting ones step aside into a list: their entries may yet be committed by somebody else, or another
/// term may take their index, and only an applied entry decides which. Bounded by the number of proposals: one that
/// ended as Unknown gives up its place here when the place is needed.
/// Plain proposals are known here alone until they are decided: under load it costs more to look at each of them than
/// all the rest.
/// </remarks>
internal sealed class PendingEntries
{
    private PendingEntry[] _ring = [];
    private readonly List<PendingEntry> _aside = [];
    private long _head;
    private long _tail;
    private readonly ProposalSlots _slots;
    private readonly UndecidedProposals _undecided;

    /// <summary>Some proposal waits for this replica's medium alone.</summary>
    internal bool HasLocal => _local < _tail;

    /// <summary>The index that was added last.</summary>
    private ulong _lastIndex;

    /// <summary>Before this place of the ring nothing has a deadline.</summary>
    private long _timed;

    /// <summary>Before this place nobody waits for this replica's medium alone.</summary>
    private long _local = long.MaxValue;

    /// <param name="slots">The group's.</param>
    /// <param name="undecided">The shard's: counts those that have a deadline here.</param>
    internal PendingEntries(ProposalSlots slots, UndecidedProposals undecided)
    {
        Invariant.Holds(BitOperations.IsPow2(slots.Capacity));
        _slots = slots;
        _undecided = undecided;
    }

    internal int Count => (int)(_tail - _head) + _aside.Count;

    /// <summary>Plain proposals that are not decided.</summary>
    internal int Undecided { get; private set; }

    /// <summary>The oldest one is answered soon, or one is added.</summary>
    internal void Expect()
    {
        if (_ring.Length > 0)
        {
            Prefetch.Place(ref _ring[(int)(_head & (_ring.Length - 1))]);
        }
    }

    /// <summary>Adds the newest one.</summary>
    internal void Add(in PendingEntry entry) => Add(entry.Index, entry.Term, entry.Correlation, entry.Deadline);

    /// <summary>The same; nothing stands together before it stands in its place.</summary>
    internal void Add(ulong index, ulong term, ulong correlation, long deadline)
    {
        Note(deadline != 0 ? 1 : 0);
        if (_tail - _head < _ring.Length && index > _lastIndex)
        {
            _lastIndex = index;
            _ring[(int)(_tail & (_ring.Length - 1))] = new PendingEntry(index, term, correlation, deadline);
            _tail++;
            return;
        }

        AddSlowly(new PendingEntry(index, term, correlation, deadline));
    }

    /// <summary>What was added last waits for this replica's medium alone.</summary>
    internal void ExpectLocal() => _local = long.Min(_local, _tail - 1);

    /// <summary>The next ones of which some wait for this replica's medium alone, up to an index that it has, as far as
    /// they lie in one piece; to be passed by <see cref="PassLocal"/>.</summary>
    internal Span<PendingEntry> PeekLocal(ulong durable)
    {
        _local = long.Max(_local, _head);
        if (_local >= _tail)
        {
            _local = long.MaxValue;
            return default;
        }

        int start = (int)(_local & (_ring.Length - 1));
        Span<PendingEntry> piece = _ring.AsSpan(start, (int)long.Min(_tail - _local, _ring.Length - start));
        return piece[..CountUpTo(piece, durable)];
    }

    /// <summary>The first ones of <see cref="PeekLocal"/> were looked at, and some answered.</summary>
    internal void PassLocal(int count, int answered)
    {
        _local += count;
        Note(-answered);
    }

    /// <summary>The ring is full or new, or a place of the log is taken anew.</summary>
    private void AddSlowly(in PendingEntry entry)
    {
        if (_tail - _head == _slots.Capacity || _aside.Count >= _slots.Capacity)
        {
            DropEnded();
        }

        if (_tail - _head == _ring.Length)
        {
            Grow();
        }

        while (_tail > _head && Last.Index >= entry.Index)
        {
            _aside.Add(Last);
            _tail--;
        }

        Invariant.Holds(_tail - _head < _ring.Length);
        _lastIndex = entry.Index;
        _ring[(int)(_tail & (_ring.Length - 1))] = entry;
        _tail++;
        _timed = long.Min(_timed, _tail - 1);
    }

    /// <summary>Those at the head whose index is at or below <paramref name="applied"/>, as far as they lie in one
    /// piece and nothing stands aside; to be given back by <see cref="Drop"/>.</summary>
    internal ReadOnlySpan<PendingEntry> Peek(ulong applied)
    {
        if (_aside.Count > 0 || _tail == _head)
        {
            return default;
        }

        int start = (int)(_head & (_ring.Length - 1));
        ReadOnlySpan<PendingEntry> piece = _ring.AsSpan(start, (int)long.Min(_tail - _head, _ring.Length - start));
        return piece[..CountUpTo(piece, applied)];
    }

    /// <summary>The first ones of <see cref="Peek"/>, all of them plain, are decided.</summary>
    /// <param name="count">How many.</param>
    /// <param name="over">Those among them that were over before.</param>
    internal void Drop(int count, int over = 0)
    {
        _head += count;
        Note(over - count);
    }

    /// <summary>Gives up one whose deadline has passed. Its entry stays: it may yet be applied, and then finds nobody.
    /// </summary>
    internal bool TryGiveUp(long now, out ulong correlation)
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
                correlation = GiveUp(ref entry);
                return true;
            }
        }

        foreach (ref PendingEntry entry in CollectionsMarshal.AsSpan(_aside))
        {
            if (entry.IsOpen && entry.Deadline <= now)
            {
                correlation = GiveUp(ref entry);
                return true;
            }
        }

        correlation = 0;
        return false;
    }

    /// <summary>
    /// Takes the next one whose index is at or below <paramref name="applied"/>, in rising order, those set aside
    /// first.
    /// </summary>
    internal bool TryTake(ulong applied, out PendingEntry entry)
    {
        if (_aside.Count > 0 && TryTakeAside(applied, out entry))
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
        Note(entry.IsOpen ? -1 : 0);
        return true;
    }

    /// <summary>Gives its memory back when nobody waits.</summary>
    internal void Rest()
    {
        if (Count == 0)
        {
            _ring = [];
            _aside.Capacity = 0;
        }
    }

    private static int CountUpTo(ReadOnlySpan<PendingEntry> piece, ulong index)
    {
        if (piece[^1].Index <= index)
        {
            return piece.Length;
        }

        int count = 0;
        while (piece[count].Index <= index)
        {
            count++;
        }

        return count;
    }

    private ulong GiveUp(ref PendingEntry entry)
    {
        entry = entry.ToOver();
        Note(-1);
        return entry.Correlation;
    }

    private void Note(int change)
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
    /// A proposal that timed out has given its slot to another, while its entry is still not applied; one that was
    /// proposed again waits for its newest copy, whose place in the log answers as well as the earlier ones' would.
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
        _aside.RemoveAll(entry => !IsWaiting(entry));
    }

    private bool IsWaiting(in PendingEntry entry) =>
        entry.IsOpen
        || (!entry.IsOver
        && _slots.Find(entry.Correlation) is { Stage: ProposalStage.InLog } source
        && source.Note.LastIndex == entry.Index
        && source.Note.LastTerm == entry.Term);

    private bool TryTakeAside(ulong applied, out PendingEntry entry)
    {
        int lowest = -1;
        for (int i = 0; i < _aside.Count; i++)
        {
            if (_aside[i].Index <= applied && (lowest < 0 || _aside[i].Index < _aside[lowest].Index))
            {
                lowest = i;
            }
        }

        entry = lowest < 0 ? default : _aside[lowest];
        if (lowest >= 0)
        {
            _aside.RemoveAt(lowest);
            Note(entry.IsOpen ? -1 : 0);
        }

        return lowest >= 0;
    }
}
