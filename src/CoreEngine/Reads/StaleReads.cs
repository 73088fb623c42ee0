using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Guarantees;

namespace CoreEngine.Reads;

/// <summary>Decides the reads that depend on the state's age: bounded staleness and fallbacks.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise. Times are monotonic nanoseconds.</remarks>
internal sealed class StaleReads(GroupContext group)
{
    private const long Unknown = long.MinValue;

    /// <summary>When the applied state was last known to be current.</summary>
    private long _currentNs = Unknown;

    internal FreshnessTracker Freshness { get; } = new(group.Options.Lease?.Clock ?? ClockBound.Default);

    /// <inheritdoc cref="FreshnessTracker.Record"/>
    internal void Record(in ReadCertificate proof, long requestedNs)
    {
        Freshness.Record(proof, requestedNs);
        _ = TryFind(out _, out _);
    }

    /// <summary>Any thread: the age of the applied state, if it is known.</summary>
    internal TimeSpan? KnownAge(long nowNs) =>
        Volatile.Read(ref _currentNs) is not Unknown and var currentNs && group.ClockFault != ClockFault.Own
            ? ReadProofs.Span(Freshness.AgeNs(long.Min(currentNs, nowNs), nowNs))
            : null;

    /// <summary>Whether a read needs a quorum round, because the bound on clock rates has proved wrong.</summary>
    internal bool ReliesOnWrongClock(in Read read) => read.Level == ReadLevel.Lease
        ? group.ClockFault != ClockFault.None && group.Options.Lease is not null
        : group.ClockFault == ClockFault.Own && read.MaxAgeNs != 0;

    /// <summary>Whether the state's age is known, and within a bound.</summary>
    internal bool IsWithin(ulong maxAgeNs, long nowNs) =>
        TryFind(out _, out long currentNs)
        && (ulong)Freshness.AgeNs(currentNs, nowNs) <= maxAgeNs;

    /// <summary>The result of a local read, with the age if it is known.</summary>
    internal ReadResult Local(long nowNs) => group.IsReplaying
        ? ReadResult.Refused(new Refusal(RefusalCode.NotReached, group.Frontiers.Applied, group.ServedFrom))
        : ReadProofs.Local(
            group,
            TryFind(out _, out long currentNs)
                ? ReadProofs.Span(Freshness.AgeNs(currentNs, nowNs))
                : null);

    /// <summary>Grants or refuses a read by the state's age.</summary>
    /// <param name="entries">A bound on the lag that the caller has established, for the label.</param>
    internal ReadyRead ByAge(IReadRequest request, ulong maxAgeNs, long nowNs, uint entries = Recency.AnyVersions)
    {
        bool isKnown = TryFind(out ReadCertificate proof, out long currentNs);
        long ageNs = isKnown ? Freshness.AgeNs(currentNs, nowNs) : 0;
        return isKnown && (ulong)ageNs <= maxAgeNs
            ? new ReadyRead(request, ReadProofs.Stale(group, proof, ageNs, entries), currentNs)
            : new ReadyRead(request, ReadResult.Refused(ReadProofs.TooOld(ageNs, maxAgeNs)));
    }

    /// <summary>Applies <see cref="FallBack"/> to each refused read, in place.</summary>
    internal void FallBackRefused(List<ReadyRead> ready, long nowNs)
    {
        foreach (ref ReadyRead read in CollectionsMarshal.AsSpan(ready))
        {
            if (!read.Point.IsGranted)
            {
                read = FallBack(read.Request, read.Point.Refusal, nowNs);
            }
        }
    }

    /// <summary>Serves a refused read at its fallback level, if it can. Otherwise the refusal stands.</summary>
    internal ReadyRead FallBack(IReadRequest request, in Refusal refusal, long nowNs)
    {
        ulong maxAgeNs = request.Level.FallbackAgeNs;

        // A removed replica never catches up, whatever its refusal says.
        if (maxAgeNs != 0 && refusal.IsTransient && !group.HasLeft)
        {
            ReadyRead served = maxAgeNs == Recency.AnyAge
                ? new ReadyRead(request, Local(nowNs))
                : ByAge(request, maxAgeNs, nowNs);
            if (served.Point.IsGranted)
            {
                return served with { Point = served.Point with { DegradedBy = refusal } };
            }
        }

        return new ReadyRead(request, ReadResult.Refused(refusal));
    }

    /// <summary>Updates the age of a read that has run. If it is now too old, it falls back or is refused.</summary>
    internal ReadResult Recheck(in ReadyRead read, long nowNs)
    {
        long ageNs = Freshness.AgeNs(read.CurrentNs, nowNs);
        ulong maxAgeNs = read.Point.IsDegraded ? read.Request.Level.FallbackAgeNs : read.Request.Level.MaxAgeNs;
        if ((ulong)ageNs <= maxAgeNs)
        {
            return ReadProofs.Aged(read.Point, ageNs);
        }

        Refusal refusal = read.Point.IsDegraded ? read.Point.DegradedBy : ReadProofs.TooOld(ageNs, maxAgeNs);
        return FallBack(read.Request, refusal, nowNs).Point;
    }

    private bool TryFind(out ReadCertificate proof, out long currentNs)
    {
        bool isKnown = Freshness.TryFind(group.Frontiers.Applied, out proof, out currentNs);
        Volatile.Write(ref _currentNs, isKnown ? currentNs : Unknown);
        return isKnown && group.ClockFault != ClockFault.Own;
    }
}
