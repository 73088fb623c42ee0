using System;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;

namespace CoreEngine;

/// <summary>The kinds of <see cref="Read"/>.</summary>
public enum ReadLevel : byte
{
    /// <summary>See <see cref="Read.Linearizable"/>.</summary>
    Linearizable = 0,

    /// <summary>See <see cref="Read.Local"/>.</summary>
    Local = 1,

    /// <summary>See <see cref="Read.Lease"/>.</summary>
    Lease = 2,

    /// <summary>See <see cref="Read.Stale"/>.</summary>
    Stale = 3,

    /// <summary>See <see cref="Read.StaleEntries"/>.</summary>
    StaleEntries = 4,

    /// <summary>See <see cref="Read.AtLeast"/>.</summary>
    AtLeast = 5,

    /// <summary>See <see cref="Read.AsOf(ulong)"/>.</summary>
    AsOf = 6,
}

/// <summary>How fresh a read must be. <c>default</c> is <see cref="Linearizable"/>.</summary>
/// <remarks>A read that cannot meet its level is refused, never downgraded. <see cref="Lease"/> works only on the
/// leader; the other levels also work on followers.</remarks>
public readonly record struct Read
{
    private Read(ReadLevel level, ulong amount)
    {
        Level = level;
        Amount = amount;
    }

    /// <summary>Includes everything committed before the call. Concurrent reads share one quorum round trip.</summary>
    public static Read Linearizable => default;

    /// <summary>Reads the local state, however stale. Just after opening, the log may not be replayed yet.</summary>
    /// <remarks>After a restart the state can be older than before it, even empty: the replica replays its log in the
    /// background, and only as far as it knows the log to be committed, which may require a leader. To never read
    /// backwards, keep the token of the last receipt and use <c>AtLeast</c>.</remarks>
    public static Read Local => new(ReadLevel.Local, 0);

    /// <summary>A linearizable read on the leader without a round trip, provided that clocks stay within the bound in
    /// <see cref="GroupOptions.Lease"/>.</summary>
    /// <remarks>A leader without a lease first commits a no-op entry. The read is refused on a follower, or if the
    /// lease expires before the query finishes.</remarks>
    public static Read Lease => new(ReadLevel.Lease, 0);

    /// <summary>The kind.</summary>
    public ReadLevel Level { get; }

    /// <summary>Nanoseconds, entries or an index, by kind.</summary>
    internal ulong Amount { get; }

    /// <summary>The expected term of the entry at the requested index; 0 matches any.</summary>
    internal ulong Term { get; init; }

    /// <summary>The group of the requested index; 0 matches any.</summary>
    internal uint Group { get; init; }

    /// <summary>The timeout; 0 uses the engine's default.</summary>
    internal long TimeoutNs { get; init; }

    /// <summary>The key passed to <see cref="ForKey"/>.</summary>
    internal ulong Key { get; init; }

    internal bool HasKey { get; init; }

    /// <summary>A state that was current at most <paramref name="bound"/> ago, at any replica.</summary>
    /// <remarks>While such reads arrive, the replica contacts the leader once per heartbeat. It measures the age on its
    /// own monotonic clock, and refuses the read if the state is too old.</remarks>
    /// <exception cref="ArgumentOutOfRangeException">The bound is not positive, or longer than a year.</exception>
    public static Read Stale(TimeSpan bound)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(bound, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(bound, TimeSpan.FromDays(366));
        return new(ReadLevel.Stale, (ulong)bound.Ticks * 100);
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

    /// <summary>Sets the timeout of an AtLeast, AsOf or Stale read. The default is two election timeouts.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The time is not positive, or longer than a day.</exception>
    public Read Within(TimeSpan patience)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(patience, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(patience, TimeSpan.FromDays(1));
        return this with { TimeoutNs = patience.Ticks * 100 };
    }

    /// <summary>Restricts a Linearizable or Lease read to one key, so that a new leader can serve it if no undecided
    /// entry touches that key. It requires an <see cref="IKeyedMachine"/>.</summary>
    /// <param name="key">The state machine's identifier for the key, such as a hash.</param>
    public Read ForKey(ulong key) => this with { Key = key, HasKey = true };

    /// <summary>Formats the level and its bound.</summary>
    public override string ToString() => Level switch
    {
        ReadLevel.Stale => $"Stale({TimeSpan.FromTicks((long)(Amount / 100))})",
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
        ReadLevel.StaleEntries => Guarantee.StaleRead((uint)Amount, Recency.AnyAge),
        ReadLevel.Stale => Guarantee.StaleRead(Recency.AnyVersions, Amount),
        ReadLevel.AtLeast => Guarantee.SessionRead,
        ReadLevel.AsOf => Guarantee.HistoryRead,
        _ => Guarantee.LocalRead,
    };
}
