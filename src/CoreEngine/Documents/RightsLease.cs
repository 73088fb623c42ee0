using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>Keeps the rights of bounded counters out of two hands: until when this replica may use its own, and from
/// when on those of retired writers are free.</summary>
/// <remarks>
/// A replica that is cut off may have been removed, and not know it. So it takes only for the length of the lease after
/// it asked a majority of the control group and still wrote under its number. Whoever hands on the rights of a retired
/// number waits for as long after it has heard of the end, which is later than that question. Each measures on its own
/// monotonic clock, by the least and by the most that clocks may go wrong.
/// </remarks>
internal sealed class RightsLease
{
    /// <summary>So often in a lease its holder asks: when it is cut off, at most one such part has passed.</summary>
    private const int Parts = 4;

    /// <summary>The pause after a question that was answered by no.</summary>
    private const long AgainNs = 1_000_000_000;

    private readonly ShardContext _shard;
    private readonly Group _control;
    private readonly DocumentMachine _machine;
    private readonly long _leaseNs;
    private readonly ClockBound _clock;

    /// <summary>Retired writers, and when this process first heard of the end of each.</summary>
    private readonly Dictionary<int, long> _endedNs = [];

    /// <summary>This replica may take until then, excluded. Written by whoever has an answer, read by any
    /// thread.</summary>
    private long _heldUntilNs = long.MinValue;

    private readonly Lock _gate = new();

    /// <summary>How often this replica has heard that its own number ended.</summary>
    private int _ownEnds;

    /// <param name="shard">The shard.</param>
    /// <param name="control">The control group.</param>
    /// <param name="machine">The document's.</param>
    /// <param name="lease">How long.</param>
    /// <param name="clock">How far clocks are trusted.</param>
    internal RightsLease(
        ShardContext shard, Group control, DocumentMachine machine, TimeSpan lease, ClockBound clock)
    {
        Invariant.Holds(lease > TimeSpan.Zero);
        _shard = shard;
        _control = control;
        _machine = machine;
        _leaseNs = lease.Ticks * 100;
        _clock = clock;
    }

    /// <summary>When the majority is asked next. Monotonic nanoseconds.</summary>
    internal long DeadlineNs { get; private set; }

    /// <summary>Retired writers that may still be taking, as far as is known here. Shard's thread.</summary>
    internal ICollection<int> Locked
    {
        get
        {
            NoteEnds();
            var locked = new List<int>();
            foreach ((int actor, long endedNs) in _endedNs)
            {
                if (_shard.Now < _clock.SurelyOver(endedNs, _leaseNs))
                {
                    locked.Add(actor);
                }
            }

            return locked;
        }
    }

    /// <summary>Its part of a turn. Shard's thread.</summary>
    internal void Turn()
    {
        NoteEnds();
        if (_shard.Now >= DeadlineNs)
        {
            // At the same instants for all documents of the shard: one round answers them all.
            long period = _leaseNs / Parts;
            bool isFresh = Volatile.Read(ref _heldUntilNs) > _shard.Now + (2 * period);
            period = isFresh ? period : long.Min(period, AgainNs);
            DeadlineNs = ((_shard.Now / period) + 1) * period;
            _ = RenewAsync();
        }
    }

    /// <summary>Any thread: the operations take nothing from a bounded counter, or this replica may. Where the clock
    /// stands still while the machine is suspended a majority is asked each time.</summary>
    internal bool Allows(ReadOnlySpan<byte> operations) =>
        (MonotonicClock.CountsSuspension && IsHeld(_shard.FreshNow())) || !Takes(operations);

    /// <summary>Any thread: the same, after they were allowed and have become durable.</summary>
    internal bool AllowedUntilNow(ReadOnlySpan<byte> operations) =>
        IsHeld(_shard.FreshNow()) || !Takes(operations);

    /// <summary>Any thread: this replica may take at a time of its monotonic clock.</summary>
    internal bool IsHeld(long nowNs) => nowNs < Volatile.Read(ref _heldUntilNs);

    /// <summary>Any thread: asks a majority of the control group whether this replica still writes under its number.
    /// </summary>
    /// <returns>True when it does: the lease counts from before the question.</returns>
    internal async Task<bool> RenewAsync()
    {
        long askedNs = _shard.FreshNow();
        int ends = Volatile.Read(ref _ownEnds);
        QueryResult<bool> isWriting = await _control.QueryAsync(
            static (ControlMachine control, DocumentMachine document) =>
                control.State.Actors.IsLive(document.State.Actor),
            _machine,
            Read.Linearizable).ConfigureAwait(false);
        if (!isWriting.Point.IsGranted || !isWriting.Value)
        {
            return false;
        }

        long untilNs = _clock.SurelyWithin(askedNs, _leaseNs);
        lock (_gate)
        {
            if (_ownEnds != ends)
            {
                // The answer is older than the word of the end.
                return false;
            }

            Volatile.Write(ref _heldUntilNs, long.Max(untilNs, _heldUntilNs));
        }

        return _shard.FreshNow() < untilNs;
    }

    private void NoteEnds()
    {
        IReadOnlyDictionary<int, ActorEnd> ends = _machine.State.Ends;
        if (ends.Count == _endedNs.Count)
        {
            return;
        }

        // Not the time of the turn: the end may have come about after that began.
        long nowNs = _shard.FreshNow();
        foreach (int actor in ends.Keys)
        {
            _ = _endedNs.TryAdd(actor, nowNs);
        }

        if (ends.ContainsKey(_machine.State.Actor))
        {
            // What it took under a retired number nobody would count.
            lock (_gate)
            {
                _ownEnds++;
                Volatile.Write(ref _heldUntilNs, long.MinValue);
            }
        }
    }

    private static bool Takes(ReadOnlySpan<byte> operations)
    {
        var reader = new ByteReader(operations);
        bool takes = false;
        while (!takes && Operation.TryRead(ref reader, out Operation operation))
        {
            takes = BoundedCounterRule.UsesRights(operation);
        }

        return takes;
    }
}
