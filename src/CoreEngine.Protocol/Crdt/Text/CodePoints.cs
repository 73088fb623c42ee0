using System;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Counts code points in UTF-16.</summary>
internal static class CodePoints
{
    /// <summary>The number of code points; -1 if the text has an unpaired surrogate.</summary>
    internal static int Count(ReadOnlySpan<char> text)
    {
        int count = text.Length;
        int first = count < 16 ? 0 : text.IndexOfAnyInRange('\uD800', '\uDFFF');
        for (int i = first; i >= 0 && i < text.Length; i++)
        {
            if (char.IsSurrogate(text[i]))
            {
                if (i + 1 == text.Length || !char.IsSurrogatePair(text[i], text[++i]))
                {
                    return -1;
                }

                count--;
            }
        }

        return count;
    }

    /// <summary>The code units of the first code points of valid text; -1 if it has fewer.</summary>
    internal static int UnitsOf(ReadOnlySpan<char> text, int points)
    {
        int units = 0;
        for (; points > 0 && units < text.Length; points--)
        {
            units += char.IsHighSurrogate(text[units]) ? 2 : 1;
        }

        return points == 0 ? units : -1;
    }
}
