using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.Telemetry;

/// <summary>Counts a shard's failed proposals and reads, and selects calls for latency histograms and spans.</summary>
/// <remarks>Thread-safe. A call that is not selected takes no lock, reads no clock and allocates nothing.</remarks>
internal sealed class CallMonitor(SamplePublisher publisher, SampleQueue queue, double traceRatio)
{
    private const int Codes = byte.MaxValue + 1;

    private readonly ulong _traceThreshold = (ulong)(traceRatio * (1UL << 32));
    private readonly ulong _seed = NextRandom();
    private readonly long[] _refusals = new long[2 * Codes];
    private readonly Lock _gate = new();

    /// <summary>The sampled proposals in flight, by slot.</summary>
    private readonly Dictionary<uint, SampleStart> _proposals = [];
    private long _unknown;
    private long _localOnly;

    internal SamplePublisher Publisher => publisher;

    internal long UnknownOutcomes => Volatile.Read(ref _unknown);

    internal long LocalOnlyOutcomes => Volatile.Read(ref _localOnly);

    internal long Failures => _refusals.Sum() + UnknownOutcomes + LocalOnlyOutcomes;

    internal long Refusals(Operation operation, RefusalCode code) => Volatile.Read(ref Counter(operation, code));

    /// <summary>Called before a proposal is queued. If true, its outcome must go to <see cref="EndProposal"/>.
    /// </summary>
    internal bool BeginProposal(ulong correlation)
    {
        if (!IsObserved(Operation.Propose))
        {
            return false;
        }

        (bool isTimed, bool isTraced) = Select(Operation.Propose, queue.ProposalRate, correlation);
        if (isTimed || isTraced)
        {
            Track(correlation, isTimed, isTraced);
        }

        return isTimed || isTraced;
    }

    internal void EndProposal(string group, ulong correlation, in Receipt receipt)
    {
        SampleStart start;
        lock (_gate)
        {
            _ = _proposals.Remove(unchecked((uint)correlation), out start);
        }

        Add(group, start, receipt);
    }

    /// <summary>Counts a proposal if it failed.</summary>
    internal void Count(in Receipt receipt)
    {
        if (receipt.Outcome == Outcome.Refused)
        {
            _ = Interlocked.Increment(ref Counter(Operation.Propose, receipt.Refusal.Code));
        }
        else if (receipt.Outcome == Outcome.Unknown)
        {
            _ = Interlocked.Increment(ref _unknown);
        }
    }

    internal void CountLocalOnly() => Interlocked.Increment(ref _localOnly);

    /// <summary>Records a proposal that was refused before it was queued. It has no latency.</summary>
    internal void RefusedAtOnce(string group, in Receipt receipt)
    {
        Count(receipt);
        if (publisher.IsTracing && IsTraced(Hash(NextRandom())))
        {
            Add(group, Start(queue.ProposalRate, isTimed: false, isTraced: true), receipt);
        }
    }

    internal SampleStart BeginRead()
    {
        if (!IsObserved(Operation.Read))
        {
            return default;
        }

        (bool isTimed, bool isTraced) = Select(Operation.Read, queue.ReadRate, NextRandom());
        return isTimed || isTraced ? Start(queue.ReadRate, isTimed, isTraced) : default;
    }

    internal void EndRead(string group, in SampleStart start, ReadLevel level, RefusalCode refusal, ulong index)
    {
        if (refusal != RefusalCode.None)
        {
            _ = Interlocked.Increment(ref Counter(Operation.Read, refusal));
        }

        if (start.IsSampled)
        {
            var sample = new Sample(Operation.Read, start, MonotonicClock.Now());
            queue.Add(sample with { Group = group, Level = level, Refusal = refusal, Index = index });
        }
    }

    /// <summary>Records a duration that the shard measured itself.</summary>
    internal void Record(Operation operation, long nanoseconds)
    {
        if (publisher.IsTiming(operation))
        {
            queue.Add(new Sample(operation, new SampleStart(0, IsTimed: true), nanoseconds));
        }
    }

    private ref long Counter(Operation operation, RefusalCode code) =>
        ref _refusals[((int)operation * Codes) + (int)code];

    private bool IsObserved(Operation operation) => publisher.IsTiming(operation) || publisher.IsTracing;

    private (bool IsTimed, bool IsTraced) Select(Operation operation, AdaptiveRate rate, ulong call)
    {
        ulong random = Hash(call);
        return (rate.Selects(random) && publisher.IsTiming(operation), publisher.IsTracing && IsTraced(random));
    }

    /// <summary>Decides before the listener's sampler does, which costs about as much as a whole proposal.</summary>
    private bool IsTraced(ulong random) => Activity.Current?.Recorded ?? (random >> 32) < _traceThreshold;

    /// <summary>Derives random bits from a call's ID, which avoids state that callers would share.</summary>
    private ulong Hash(ulong call)
    {
        const ulong Odd = 0x9E3779B97F4A7C15;
        ulong bits = unchecked((call ^ _seed) * Odd);
        bits = unchecked((bits ^ (bits >> 32)) * Odd);
        return bits ^ (bits >> 32);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Track(ulong correlation, bool isTimed, bool isTraced)
    {
        SampleStart start = Start(queue.ProposalRate, isTimed, isTraced);
        lock (_gate)
        {
            _proposals[unchecked((uint)correlation)] = start;
        }
    }

    private SampleStart Start(AdaptiveRate rate, bool isTimed, bool isTraced)
    {
        if (isTimed)
        {
            queue.CountSelected(rate);
        }

        return new SampleStart(MonotonicClock.Now(), isTimed, isTraced, isTraced ? Activity.Current : null);
    }

    private void Add(string group, in SampleStart start, in Receipt receipt) =>
        queue.Add(new Sample(Operation.Propose, start, MonotonicClock.Now())
        {
            Group = group,
            Outcome = receipt.Outcome,
            Refusal = receipt.Refusal.Code,
            Index = receipt.Coordinate.Index,
        });

#pragma warning disable RS0030 // Listeners are global. Their sampling must not draw from a simulation's seed.
    private static ulong NextRandom() => (ulong)Random.Shared.NextInt64();
#pragma warning restore RS0030
}
