using System;
using System.Globalization;

namespace CoreEngine.Cli.Server;

/// <summary>The deadline and fallback that may follow the level in READLEVEL. Zero milliseconds means none.</summary>
internal readonly record struct ReadOptions(int WithinMs, int OrStaleMs, bool OrLocal)
{
    /// <summary>Removes <c>[WITHIN ms] [ORSTALE ms | ORLOCAL]</c> from the end of upper-case words.</summary>
    internal static ReadOptions TakeFrom(ref ReadOnlySpan<string> words)
    {
        bool orLocal = words is [.., "ORLOCAL"];
        words = orLocal ? words[..^1] : words;
        int orStaleMs = orLocal ? 0 : Take(ref words, "ORSTALE", int.MaxValue);
        return new(Take(ref words, "WITHIN", (int)TimeSpan.FromDays(1).TotalMilliseconds), orStaleMs, orLocal);
    }

    /// <summary>Returns -1 unless the word is a number without a sign.</summary>
    internal static int NumberOf(string word) =>
        int.TryParse(word, NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : -1;

    internal Read ApplyTo(Read level)
    {
        level = WithinMs == 0 ? level : level.Within(TimeSpan.FromMilliseconds(WithinMs));
        return OrLocal ? level.OrLocal() : OrStaleMs == 0 ? level : level.OrStale(TimeSpan.FromMilliseconds(OrStaleMs));
    }

    /// <summary>An option with an invalid number stays in the words, which then name no level.</summary>
    private static int Take(ref ReadOnlySpan<string> words, string name, int max)
    {
        int number = words.Length >= 2 && words[^2] == name ? NumberOf(words[^1]) : -1;
        if (number <= 0 || number > max)
        {
            return 0;
        }

        words = words[..^2];
        return number;
    }
}
