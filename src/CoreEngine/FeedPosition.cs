using System;
using System.Globalization;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>A position in a group's change feed, valid on every replica and across restarts. The default value is the
/// start of the feed.</summary>
/// <param name="Group">The group ID.</param>
/// <param name="Term">The term of the entry at the index. Zero matches any.</param>
/// <param name="Index">The last log index that the consumer has. It increases from item to item, with gaps.</param>
/// <param name="History">An opaque fingerprint of the cluster, the group and the entry. Zero matches any.</param>
public readonly record struct FeedPosition(uint Group, ulong Term, ulong Index, ulong History = 0)
{
    /// <inheritdoc cref="FromLineCoordinate"/>
    public static implicit operator FeedPosition(LineCoordinate coordinate) => FromLineCoordinate(coordinate);

    /// <summary>The position of a coordinate. It has no fingerprint, so only its group and term are checked.</summary>
    public static FeedPosition FromLineCoordinate(LineCoordinate coordinate) =>
        new(coordinate.Group, coordinate.LeaderEpoch, coordinate.Index);

    /// <summary>Reads the text that <see cref="ToString"/> returns.</summary>
    public static bool TryParse(ReadOnlySpan<char> text, out FeedPosition position)
    {
        position = default;
        Span<Range> parts = stackalloc Range[5];
        CultureInfo culture = CultureInfo.InvariantCulture;
        if (text.Split(parts, '-') != 4 || text[parts[3]].Length != 16 || text.Contains('\0')
            || !uint.TryParse(text[parts[0]], NumberStyles.None, culture, out uint group)
            || !ulong.TryParse(text[parts[1]], NumberStyles.None, culture, out ulong term)
            || !ulong.TryParse(text[parts[2]], NumberStyles.None, culture, out ulong index)
            || !ulong.TryParse(text[parts[3]], NumberStyles.AllowHexSpecifier, culture, out ulong history))
        {
            return false;
        }

        position = new FeedPosition(group, term, index, history);
        return true;
    }

    /// <summary>Group, term, index and fingerprint, for example <c>1-2-57-8c1f03a95be2d741</c>.</summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Group}-{Term}-{Index}-{History:x16}");
}
