using System;
using System.Globalization;

namespace CoreEngine.Model;

/// <summary>The position of an entry in a group's log.</summary>
/// <remarks>
/// Coordinates of one group are totally ordered by (config epoch, leader epoch, index); across groups they do not
/// compare. Config epochs start again in each <see cref="History"/>, so compare that first.
/// </remarks>
/// <param name="Group">The group ID.</param>
/// <param name="ConfigEpoch">The index of the last configuration entry at or before this position.</param>
/// <param name="LeaderEpoch">Raft: the term.</param>
/// <param name="Index">Position in the log, from 1.</param>
public readonly record struct LineCoordinate(uint Group, ulong ConfigEpoch, ulong LeaderEpoch, ulong Index)
    : IComparable<LineCoordinate>
{
    /// <summary>The ID of the history in which the entry was written. It is part of the term. A format, a restore and a
    /// forced recovery each begin a new history; one that 0.2.0 or earlier began is 0.</summary>
    public ulong History => HistoryTerms.IdOf(LeaderEpoch);

    /// <summary>Orders two coordinates of one group.</summary>
    /// <exception cref="ArgumentException">The coordinates belong to different groups.</exception>
    public int CompareTo(LineCoordinate other)
    {
        if (Group != other.Group)
        {
            throw new ArgumentException("coordinates of different groups cannot be compared", nameof(other));
        }

        int epochs = ConfigEpoch.CompareTo(other.ConfigEpoch);
        if (epochs != 0)
        {
            return epochs;
        }

        int terms = LeaderEpoch.CompareTo(other.LeaderEpoch);
        return terms != 0 ? terms : Index.CompareTo(other.Index);
    }

    /// <summary>Whether the left position is earlier in the log.</summary>
    public static bool operator <(LineCoordinate left, LineCoordinate right) => left.CompareTo(right) < 0;

    /// <summary>Whether the left position is later in the log.</summary>
    public static bool operator >(LineCoordinate left, LineCoordinate right) => left.CompareTo(right) > 0;

    /// <summary>Earlier or the same.</summary>
    public static bool operator <=(LineCoordinate left, LineCoordinate right) => left.CompareTo(right) <= 0;

    /// <summary>Later or the same.</summary>
    public static bool operator >=(LineCoordinate left, LineCoordinate right) => left.CompareTo(right) >= 0;

    /// <summary>Formats the group, config epoch, term and index, such as <c>g1/c1/t2/i17</c>.</summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"g{Group}/c{ConfigEpoch}/t{LeaderEpoch}/i{Index}");
}
