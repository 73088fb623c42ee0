using System.Globalization;
using System.Linq;

namespace CoreEngine.Settings;

/// <summary>Shows a value in a message, so that the reader sees what an editor hides.</summary>
internal static class SettingText
{
    internal static string Quote(string text) =>
        $"'{string.Concat(text.Select(static letter => IsHidden(letter) ? $"\\u{(int)letter:x4}" : $"{letter}"))}'";

    /// <summary>Whether a character is invisible, looks like a space, or replaces bytes that were not text.</summary>
    internal static bool IsHidden(char letter) => letter != ' '
        && (letter == '\uFFFD' || char.IsWhiteSpace(letter)
            || char.GetUnicodeCategory(letter) is UnicodeCategory.Control or UnicodeCategory.Format);
}
