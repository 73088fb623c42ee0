using System;
using System.Runtime.InteropServices;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;

namespace CoreEngine;

/// <summary>The kinds of <see cref="Read"/>.</summary>
internal enum ReadLevel : byte
{
    /// <summary>See <see cref="Read.Linearizable"/>.</summary>
    Linearizable = 0,

    /// <summary>See <see cref="Read.Local"/>.</summary>
    Local = 1,

    /// <summary>See <see cref="Read.Lease"/>.</summary>
    Lease = 2,

    /// <summary>See <see cref="Read.Stale(TimeSpan)"/>.</summary>
    Stale = 3,

    /// <summary>See <see cref="Read.StaleEntries"/> and <see cref="Read.Stale(TimeSpan, int)"/>.</summary>
    StaleEntries = 4,

    /// <summary>See <see cref="Read.AtLeast"/>.</summary>
    AtLeast = 5,

    /// <summary>See <see cref="Read.AsOf(ulong)"/>.</summary>
    AsOf = 6,
}

/// <summary>How fresh a read must be. <c>default</c> is <see cref="Linearizable"/>.</summary>
/// <remarks>A read that cannot meet its level is refused, unless it names a fallback with <see cref="OrStale"/> or
/// <see cref="OrLocal"/>. <see cref="Lease"/> works only on the leader; the other levels also work on
/// followers.</remarks>
[StructLayout(LayoutKind.Auto)]
public readonly record struct Read
{
    private Read(ReadLevel level, ulong amount)
    {
        Level = level;
        Amount = amount;
    }

    /// <summary>Includes everything committed before the call. Concurrent reads share one quorum round trip.</summary>
    public static Read Linearizable => default;

    /// <summary>Reads the local state, however stale.</summary>
    /// <remarks>After a restart it waits until the log is replayed, or is refused with NotReached. After a crash, Raft
    /// needs a leader to replay the entries after the last snapshot.</remarks>
    public static Read Local => new(ReadLevel.Local, 0);

    /// <summary>A linearizable read on the leader without a round trip, provided that clocks stay within the bound in
    /// <see cref="GroupOptions.Lease"/>.</summary>
    /// <remarks>A leader without a lease first commits a no-op entry. The read is refused on a follower, or if the
    /// lease expires before the query finishes.</remarks>
    public static Read Lease => new(ReadLevel.Lease, 0);

    /// <summary>The kind.</summary>
    internal ReadLevel Level { get; }

    /// <summary>The level's bound on the age, as given to <see cref="Stale(TimeSpan)"/>, or null.</summary>
    internal TimeSpan? MaxAge => MaxAgeNs == 0 ? null : SpanOf(MaxAgeNs);

    /// <summary>The time given to <see cref="Within"/>, or null.</summary>
    public TimeSpan? Timeout => TimeoutNs == 0 ? null : SpanOf((ulong)TimeoutNs);

    /// <summary>The age given to <see cref="OrStale"/>, <see cref="TimeSpan.MaxValue"/> after <see cref="OrLocal"/>, or
    /// null without a fallback.</summary>
    internal TimeSpan? FallbackAge =>
        FallbackAgeNs == 0 ? null : FallbackAgeNs == Recency.AnyAge ? TimeSpan.MaxValue : SpanOf(FallbackAgeNs);

    /// <summary>Nanoseconds, entries or an index, by kind.</summary>
    internal ulong Amount { get; }

    /// <summary>The expected term of the entry at the requested index; 0 matches any.</summary>
    internal ulong Term { get; init; }

    /// <summary>The group of the requested index; 0 matches any.</summary>
    internal uint Group { get; init; }

    /// <summary>The timeout; 0 uses the engine's default.</summary>
    internal long TimeoutNs { get; init; }

    /// <summary>The level's bound on the age; 0 if it has none.</summary>
    internal ulong MaxAgeNs { get; init; }

    /// <summary>The fallback's bound on the age: 0 without a fallback, <see cref="Recency.AnyAge"/> for a local
    /// one.</summary>
    internal ulong FallbackAgeNs { get; init; }

    internal bool HasStaleFallback => FallbackAgeNs is not (0 or Recency.AnyAge);

    /// <summary>The key passed to <see cref="ForKey"/>.</summary>
    internal ulong Key { get; init; }

    internal bool HasKey { get; init; }

    /// <summary>The engine reads for itself, as to check for a quorum, so metrics and traces leave it out.</summary>
    internal bool IsProbe { get; init; }

    /// <summary>For a backup, since a disputed state may prove right, and for a check that uses no state.</summary>
    internal bool IgnoresDispute { get; init; }

    /// <summary>A linearizable read with <see cref="IsProbe"/>.</summary>
    internal static Read Probe => new() { IsProbe = true };

    /// <summary>A state that was current at most <paramref name="bound"/> ago, at any replica.</summary>
    /// <remarks>While such reads arrive, the replica contacts the leader once per heartbeat. It measures the age on its
    /// own monotonic clock, and refuses the read if the state is too old.</remarks>
    /// <exception cref="ArgumentOutOfRangeException">The bound is not positive, or longer than a year.</exception>
    public static Read Stale(TimeSpan bound)
    {
        ulong ageNs = AgeNsOf(bound, nameof(bound));
        return new(ReadLevel.Stale, ageNs) { MaxAgeNs = ageNs };
    }

    /// <summary>A state that was current at most <paramref name="bound"/> ago, and that also lacks at most
    /// <paramref name="entries"/> of the entries committed before the call.</summary>
    /// <remarks>Only a quorum knows how many entries are committed, so this costs a shared round trip, like
    /// <see cref="StaleEntries"/>.</remarks>
    /// <exception cref="ArgumentOutOfRangeException">The time is not positive or longer than a year, or the count is
    /// negative.</exception>
    public static Read Stale(TimeSpan bound, int entries)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(entries);
        return StaleEntries(entries) with { MaxAgeNs = AgeNsOf(bound, nameof(bound)) };
    }

    /// <summary>Reads a state that lacks at most the given number of entries committed before the call.</summary>
    /// <remarks>A quorum confirms the commit index first.</remarks>
    /// <exception cref="ArgumentOutOfRangeException">The bound is negative.</exception>
    public static Read StaleEntries(int bound)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(bound);
        return new(ReadLevel.StaleEntries, (ulong)bound);
    }

    /// <summary>Waits until this replica includes the write or read that produced the token.</summary>
    /// <remarks>A token of another group or history is refused with <see cref="RefusalCode.NoHistory"/>.</remarks>
    /// <exception cref="ArgumentException">The token is <c>default</c>.</exception>
    public static Read AtLeast(in SessionToken token)
    {
        if (!token.IsValid)
        {
            throw new ArgumentException("the token is empty; use one from a successful write or read", nameof(token));
        }

        return new(ReadLevel.AtLeast, token.Index) { Group = token.Group, Term = token.LeaderEpoch };
    }

    internal static Read AtLeastIndex(ulong index) => new(ReadLevel.AtLeast, index);

    /// <summary>The state exactly at an index: every entry up to it, none after it.</summary>
    /// <remarks>It waits until the index is applied. A past index is refused unless an <see cref="IVersionedMachine"/>
    /// still has that version.</remarks>
    public static Read AsOf(ulong index) => new(ReadLevel.AsOf, index);

    /// <summary>Reads the state at the coordinate's index, if the entry there has the coordinate's term.</summary>
    public static Read AsOf(in LineCoordinate place) =>
        new(ReadLevel.AsOf, place.Index) { Group = place.Group, Term = place.LeaderEpoch };

    /// <summary>Limits the wait for the level. At the deadline the read falls back or is refused.</summary>
    /// <remarks>AtLeast and AsOf wait two election timeouts by default. The other levels may be refused before the
    /// deadline, when the protocol gives up. A call that is running in the state machine is not interrupted.</remarks>
    /// <exception cref="ArgumentOutOfRangeException">The time is not positive, or longer than a day.</exception>
    public Read Within(TimeSpan patience)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(patience, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(patience, TimeSpan.FromDays(1));
        return this with { TimeoutNs = patience.Ticks * 100 };
    }

    /// <summary>At the deadline or on a transient refusal, reads the local state if it is known to be at most
    /// <paramref name="maxAge"/> old, and sets <see cref="ReadResult.IsDegraded"/>. Otherwise the refusal
    /// stands.</summary>
    /// <remarks>It replaces an earlier fallback. After such a read, the replica keeps its age known with four quorum
    /// rounds per <paramref name="maxAge"/>, for a thousand times that age. <see cref="Local"/>
    /// becomes <see cref="Stale(TimeSpan)"/>, so that the age bounds it.</remarks>
    /// <exception cref="ArgumentOutOfRangeException">The age is not positive, or longer than a year.</exception>
    public Read OrStale(TimeSpan maxAge)
    {
        ulong ageNs = AgeNsOf(maxAge, nameof(maxAge));
        Read level = Level == ReadLevel.Local ? Stale(maxAge) with { TimeoutNs = TimeoutNs } : this;
        return level with { FallbackAgeNs = ageNs };
    }

    /// <summary>At the deadline or on a transient refusal, reads as <see cref="Local"/> does, and sets
    /// <see cref="ReadResult.IsDegraded"/>. It replaces an earlier fallback.</summary>
    public Read OrLocal() => this with { FallbackAgeNs = Recency.AnyAge };

    /// <summary>Restricts a Linearizable or Lease read to one key, so that a new leader can serve it if no undecided
    /// entry touches that key. It requires an <see cref="IKeyedMachine"/>.</summary>
    /// <param name="key">The state machine's identifier for the key, such as a hash.</param>
    public Read ForKey(ulong key) => this with { Key = key, HasKey = true };

    /// <summary>Formats the level, its bounds, its deadline and its fallback.</summary>
    public override string ToString()
    {
        string deadline = TimeoutNs == 0 ? "" : $".Within({SpanOf((ulong)TimeoutNs)})";
        return FallbackAgeNs == 0 ? $"{LevelText}{deadline}"
            : FallbackAgeNs == Recency.AnyAge ? $"{LevelText}{deadline}.OrLocal()"
            : $"{LevelText}{deadline}.OrStale({SpanOf(FallbackAgeNs)})";
    }

    private string LevelText => Level switch
    {
        ReadLevel.Stale => $"Stale({SpanOf(MaxAgeNs)})",
        ReadLevel.StaleEntries when MaxAgeNs != 0 => $"Stale({SpanOf(MaxAgeNs)}, {Amount} entries)",
        ReadLevel.StaleEntries => $"Stale({Amount} entries)",
        ReadLevel.AtLeast => $"AtLeast(t{Term}/i{Amount})",
        ReadLevel.AsOf => $"AsOf({Amount})",
        _ => Level.ToString(),
    };

    /// <summary>The guarantee of a successful read at this level, apart from its age.</summary>
    internal Guarantee Promise => Level switch
    {
        ReadLevel.Linearizable => Guarantee.LinearizableRead,
        ReadLevel.Lease => Guarantee.LeaseRead,
        ReadLevel.StaleEntries => Guarantee.StaleRead((uint)Amount, MaxAgeNs == 0 ? Recency.AnyAge : MaxAgeNs),
        ReadLevel.Stale => Guarantee.StaleRead(Recency.AnyVersions, Amount),
        ReadLevel.AtLeast => Guarantee.SessionRead,
        ReadLevel.AsOf => Guarantee.HistoryRead,
        _ => Guarantee.LocalRead,
    };

    private static TimeSpan SpanOf(ulong nanoseconds) => TimeSpan.FromTicks((long)(nanoseconds / 100));

    private static ulong AgeNsOf(TimeSpan age, string name)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(age, TimeSpan.Zero, name);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(age, TimeSpan.FromDays(366), name);
        return (ulong)age.Ticks * 100;
    }
}
