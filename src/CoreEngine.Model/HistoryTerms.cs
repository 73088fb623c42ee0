namespace CoreEngine.Model;

/// <summary>Gives every history of a group its own range of terms. A format, a restore and a forced recovery each begin
/// a history, and all of them use log indexes again.</summary>
/// <remarks>
/// The range comes from the wall clock, because a new history cannot ask the one that it replaces. So no term is used
/// twice, and fencing tokens keep rising, also for a receiver that knows nothing of histories. Terms stay below 2^53
/// until the year 2054, so that JSON readers and metrics hold them exactly.
/// </remarks>
internal static class HistoryTerms
{
    private const int TermBits = 16;
    private const long EpochNs = 1_577_836_800_000_000_000;
    private const long TickNs = 8_000_000;

    /// <summary>Releases that counted terms from 1 stay below this range, even after 4,000 restores.</summary>
    private const ulong IdMin = 1UL << 28;
    private const ulong RandomIdsMax = 1UL << 20;

    /// <returns>The ID of the history that a term belongs to; 0 if 0.2.0 or earlier began it.</returns>
    internal static ulong IdOf(ulong term) => term >> TermBits is var id && id >= IdMin ? id : 0;

    /// <summary>The term from which a new history counts.</summary>
    /// <param name="pastTerm">The highest term of the data that it continues.</param>
    /// <param name="seed">Keeps histories apart when the clock is unset or behind that data.</param>
    internal static ulong FirstTerm(long wallNs, ulong pastTerm, ulong seed)
    {
        ulong past = ulong.Max(pastTerm >> TermBits, IdMin);
        ulong now = (ulong)((long.Max(wallNs, EpochNs) - EpochNs) / TickNs);
        return (now > past ? now : past + 1 + (new Prng(seed).Next() % RandomIdsMax)) << TermBits;
    }

    /// <summary>Whether a trimmed entry can have had a term, given the term of the last trimmed one.</summary>
    internal static bool MayPrecede(ulong term, ulong trimmedTerm) =>
        term <= trimmedTerm && IdOf(term) == IdOf(trimmedTerm);
}
