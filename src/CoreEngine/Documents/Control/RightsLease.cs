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

/// <summary>The lease that stops two replicas from spending the same bounded-counter rights.</summary>
/// <remarks>
/// A partitioned replica may have been removed without knowing it. So it may take from a counter only for one lease
/// period after it asked a majority of the control group and its actor ID was still live. A replica that reassigns a
/// retired actor's rights waits one lease period after learning of the retirement, which is later than that request.
/// Each uses its own monotonic clock, with a margin for the worst allowed drift.
/// </remarks>
internal sealed class RightsLease
{
    /// <summary>Renewals per lease period, so that at most this fraction has elapsed when a partition starts.</summary>
    private const int RenewalsPerLease = 4;

    /// <summary>The retry interval while the lease is not fresh.</summary>
    private const long RetryNs = 1_000_000_000;

    private readonly ShardContext _shard;
    private readonly Group _control;
    private readonly DocumentMachine _machine;
    private readonly long _leaseNs;
    private readonly ClockBound _clock;

    /// <summary>For each retired actor, when this process first learned of the retirement.</summary>
    private readonly Dictionary<int, long> _retiredNs = [];

    /// <summary>The exclusive end of the lease, in monotonic nanoseconds. Written under the gate.</summary>
    private long _heldUntilNs = long.MinValue;

    private readonly Lock _gate = new();

    /// <summary>Counts observed retirements of the local actor; each invalidates renewals in flight.</summary>
    private int _ownRetirements;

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

    /// <summary>The time of the next renewal, in monotonic nanoseconds.</summary>
    internal long DeadlineNs { get; private set; }

    /// <summary>The retired actors whose leases may not have expired yet. Shard's thread.</summary>
    internal ICollection<int> Locked
    {
        get
        {
            RecordRetirements();
            var locked = new List<int>();
            foreach ((int actor, long endedNs) in _retiredNs)
            {
                if (_shard.Now < _clock.SurelyOver(endedNs, _leaseNs))
                {
                    locked.Add(actor);
                }
            }

            return locked;
        }
    }

    /// <summary>Records retirements and renews the lease when due. Shard's thread.</summary>
    internal void Turn()
    {
        RecordRetirements();
        if (_shard.Now >= DeadlineNs)
        {
            // Align the renewals of all the shard's documents, so that one read round serves them all.
            long period = _leaseNs / RenewalsPerLease;
            bool isFresh = Volatile.Read(ref _heldUntilNs) > _shard.Now + (2 * period);
            period = isFresh ? period : long.Min(period, RetryNs);
            DeadlineNs = ((_shard.Now / period) + 1) * period;
            _ = RenewAsync();
        }
    }

    /// <summary>
    /// Any thread: whether the operations use no rights or the lease is held. If the monotonic clock stops during
    /// suspension, or a member's has proved wrong, the lease is not trusted and each use needs a renewal.
    /// </summary>
    internal bool Allows(ReadOnlySpan<byte> operations)
    {
        bool isTrusted = MonotonicClock.CountsSuspension && _control.Runtime.Context.ClockFault == ClockFault.None;
        return (isTrusted && IsHeld(_shard.FreshNow())) || !Takes(operations);
    }

    /// <summary>Any thread: checks the lease again after the operations have become durable.</summary>
    internal bool AllowedUntilNow(ReadOnlySpan<byte> operations) =>
        IsHeld(_shard.FreshNow()) || !Takes(operations);

    /// <summary>Any thread: whether the lease covers this monotonic time.</summary>
    internal bool IsHeld(long nowNs) => nowNs < Volatile.Read(ref _heldUntilNs);

    /// <summary>Any thread: confirms with a linearizable read that this replica's actor ID is still live.</summary>
    /// <returns>Whether the lease, measured from before the read, is now held.</returns>
    internal async Task<bool> RenewAsync()
    {
        long requestedNs = _shard.FreshNow();
        int ends = Volatile.Read(ref _ownRetirements);
        QueryResult<bool> isWriting = await _control.QueryAsync(
            static (ControlMachine control, DocumentMachine document) =>
                control.State.Actors.IsLive(document.State.Actor),
            _machine,
            Read.Linearizable).ConfigureAwait(false);
        if (!isWriting.Point.IsGranted || !isWriting.Value)
        {
            return false;
        }

        long untilNs = _clock.SurelyWithin(requestedNs, _leaseNs);
        lock (_gate)
        {
            if (_ownRetirements != ends)
            {
                // The retirement is newer than this reply.
                return false;
            }

            Volatile.Write(ref _heldUntilNs, long.Max(untilNs, _heldUntilNs));
        }

        return _shard.FreshNow() < untilNs;
    }

    private void RecordRetirements()
    {
        IReadOnlyDictionary<int, ActorEnd> ends = _machine.State.Ends;
        if (ends.Count == _retiredNs.Count)
        {
            return;
        }

        // Read the clock again: the retirement may have happened after this turn began.
        long nowNs = _shard.FreshNow();
        foreach (int actor in ends.Keys)
        {
            _ = _retiredNs.TryAdd(actor, nowNs);
        }

        if (ends.ContainsKey(_machine.State.Actor))
        {
            // Nobody would count what is taken under a retired actor ID.
            lock (_gate)
            {
                _ownRetirements++;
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
