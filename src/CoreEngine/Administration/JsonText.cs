using System;
using System.Globalization;
using System.Linq;
using System.Text;

namespace CoreEngine.Administration;

/// <summary>Writes users' data as JSON that a person can read, and that a terminal only displays.</summary>
internal static class JsonText
{
    private const int EscapeLength = 6;

    /// <summary>Unlike a serializer, this keeps half of a surrogate pair, which a key may have.</summary>
    internal static string Quote(string text) => text.Any(NeedsEscape)
        ? $"\"{string.Concat(text.Select(static it => NeedsEscape(it) ? Escape(it) : $"{it}"))}\""
        : $"\"{text}\"";

    /// <summary>The same value on one line, in which exactly the characters that are not visible are escaped.</summary>
    internal static string Readable(string json)
    {
        if (!json.ContainsAnyExceptInRange(' ', '~') && !json.Contains("\\u", StringComparison.Ordinal))
        {
            return json;
        }

        var text = new StringBuilder(json.Length);
        for (ReadOnlySpan<char> rest = json; !rest.IsEmpty;)
        {
            if (rest is ['\\', 'u', _, _, _, _, ..] && ushort.TryParse(
                rest[2..EscapeLength], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ushort unit))
            {
                _ = NeedsEscape((char)unit) ? text.Append(Escape((char)unit)) : text.Append((char)unit);
                rest = rest[EscapeLength..];
                continue;
            }

            // JSON has raw line breaks and tabs only between its tokens.
            int length = rest is ['\\', '\\', ..] ? 2 : 1;
            _ = rest[0] is '\n' or '\r' or '\t' ? text.Append(' ')
                : IsVisible(rest[0]) ? text.Append(rest[..length])
                : text.Append(Escape(rest[0]));
            rest = rest[length..];
        }

        return text.ToString();
    }

    private static bool NeedsEscape(char unit) => unit is '"' or '\\' || !IsVisible(unit);

    private static bool IsVisible(char unit) => unit == ' ' || char.GetUnicodeCategory(unit)
        is not (UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.Surrogate
        or UnicodeCategory.PrivateUse or UnicodeCategory.OtherNotAssigned or UnicodeCategory.SpaceSeparator
        or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator);

    private static string Escape(char unit) => unit is '"' or '\\' ? $"\\{unit}" : $"\\u{(int)unit:x4}";
}
