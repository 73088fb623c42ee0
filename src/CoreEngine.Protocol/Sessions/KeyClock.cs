using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Sessions;

/// <summary>Finds the gaps between a log's timestamps that a step of the clock may have caused. They do not count
/// towards the retention of idempotency keys.</summary>
/// <remarks>Replicated state. It stands still until every member supports it.</remarks>
/// <param name="LastMs">The time of the last entry that had a key or was <see cref="Entry"/>; 0 before the start.
/// </param>
/// <param name="Term">That entry's term.</param>
internal readonly record struct KeyClock(ulong LastMs, ulong Term)
{
    /// <summary>No HotStuff member can be trusted to report a step. So while keys wait to expire, the members log the
    /// time at this interval, and a gap of twice that is in doubt.</summary>
    internal const ulong SignedTickMs = 5_000;

    /// <summary>Longer than most elections, so that a busy group does not visit all its keys after each.</summary>
    private const ulong ElectionGapMsMax = 5_000;

    /// <summary>With Raft, it reports a step and starts the clock. With HotStuff, it only logs the time.</summary>
    internal static EntryIdentity Entry => EntryIdentity.OfControl(SessionControl.Clock, 0, 0);

    internal bool IsRunning => LastMs != 0;

    internal static KeyClock At(in SessionEntry entry) =>
        new(ulong.Max(HybridClock.MillisecondsOf(entry.Stamp), 1), entry.Term);

    /// <summary>The milliseconds before an entry that may not really have passed: the whole gap, or none.</summary>
    internal ulong DoubtfulMsBefore(in SessionEntry entry)
    {
        ulong gapMs = ulong.Max(HybridClock.MillisecondsOf(entry.Stamp), LastMs) - LastMs;

        // A Raft leader sees the steps of its own term. Nobody sees one that happens during a restart.
        ulong trustedMs = entry.Signer != 0 ? 2 * SignedTickMs
            : entry.Identity.Kind == EntryFlags.SessionControl ? 0
            : entry.Term != Term ? ElectionGapMsMax
            : ulong.MaxValue;
        return IsRunning && gapMs > trustedMs ? gapMs : 0;
    }
}
