using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>A generation (one use) of a segment file, which distinguishes its pages from stale ones.</summary>
/// <remarks>
/// Recycled files are not zeroed, so pages of the previous generation follow the end of the log. Their LSNs are all
/// lower by <see cref="Distance"/>, and their sector tags have the opposite parity, so each sector shows whether this
/// generation has written it.
/// </remarks>
/// <param name="Salt">Random per generation and stored in each page tag. Never zero.</param>
/// <param name="HasEvenTags">Sector tags are even. They are odd in a zeroed file, and then alternate.</param>
/// <param name="PreviousSalt">The previous generation's salt.</param>
/// <param name="Distance">This generation's base LSN minus the previous one's; zero for a zeroed file.</param>
internal readonly record struct SegmentGeneration(
    uint Salt, bool HasEvenTags = false, uint PreviousSalt = 0, ulong Distance = 0)
{
    /// <summary>The generation after <paramref name="before"/>, which is default for a zeroed file.</summary>
    internal static SegmentGeneration After(in PreviousGeneration before, ulong baseLsn, uint salt)
    {
        if (before.Salt == 0)
        {
            return new SegmentGeneration(salt);
        }

        Invariant.Holds(before.Base < baseLsn);
        return new SegmentGeneration(salt, !before.HasEvenTags, before.Salt, baseLsn - before.Base);
    }

    /// <summary>The sector tag of a page in this generation.</summary>
    internal ushort SectorTagOf(ulong lsn) => SectorTagOf(Salt, lsn, HasEvenTags);

    /// <summary>The previous generation's sector tag at the same file offset; zero if there is none.</summary>
    internal ushort StaleTagOf(ulong lsn) =>
        Distance == 0 ? (ushort)0 : SectorTagOf(PreviousSalt, unchecked(lsn - Distance), !HasEvenTags);

    /// <summary>Whether a page is the one that the previous generation left at the wanted LSN's offset.</summary>
    internal bool IsStalePage(uint salt, ulong lsn, ulong wanted) =>
        Distance != 0 && salt == PreviousSalt && lsn == unchecked(wanted - Distance);

    /// <summary>Never zero, which is what an unwritten sector of a zeroed file holds.</summary>
    private static ushort SectorTagOf(uint salt, ulong lsn, bool hasEvenTags)
    {
        int mixed = (int)(unchecked((salt ^ (lsn / LogFormat.StreamBytes)) * 0x9E3779B97F4A7C15) >> 48);
        return (ushort)(hasEvenTags ? (mixed & ~1) | 2 : mixed | 1);
    }
}

/// <summary>The generation that wrote a file's existing pages.</summary>
/// <param name="Salt">Zero if the file is zeroed.</param>
/// <param name="Base">The LSN of the first data page.</param>
internal readonly record struct PreviousGeneration(uint Salt, ulong Base, bool HasEvenTags);
