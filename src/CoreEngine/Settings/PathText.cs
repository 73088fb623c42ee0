using System;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;

namespace CoreEngine.Settings;

/// <summary>Reads a path from a setting or a command line.</summary>
/// <remarks>Nothing is expanded: a service's home and variables differ from those of whoever wrote the setting. A path
/// that seems to expect it is refused, unless it exists under that very name and so may hold data.</remarks>
internal static partial class PathText
{
    /// <param name="folder">The base of a relative path, or null for the current directory.</param>
    /// <param name="fail">Gets the rest of a message that begins with the name of the setting.</param>
    /// <returns>The absolute path. Empty if the text is empty, or cannot be a path.</returns>
    internal static string Resolve(string text, string? folder, Action<string> fail)
    {
        bool isPath = !string.IsNullOrWhiteSpace(text) && !text.Contains('\0', StringComparison.Ordinal);
        string path = isPath ? Path.GetFullPath(Path.Combine(folder ?? "", text)) : "";
        if (text.Length > 0 && !Path.Exists(path) && CauseOf(text) is { } cause)
        {
            string literal = isPath ? $". If you do mean {SettingText.Quote(path)}, create it first" : "";
            fail($"is {SettingText.Quote(text)}, which {cause}{literal}");
        }

        return path;
    }

    private static string? CauseOf(string text) => text switch
    {
        [' ', ..] or [.., ' '] => "begins or ends with a space; remove it",
        _ when text.Any(SettingText.IsHidden) => "has a hidden character; remove it. In JSON, write \\ as \\\\",
        ['~', ..] => "begins with ~, and only a shell expands that; write the full path",
        ['"' or '\'' or '\u201C' or '\u2018', ..] => "has quotation marks as part of its name; remove them",
        _ when Variable.IsMatch(text) => "has a variable that nothing has expanded; write the full path",
        _ when Placeholder.IsMatch(text) => "has a placeholder that is not replaced here. Only {id} and {n} exist, and "
            + "only for a replica's own files if the number of replicas and their address are set",
        _ when text.Contains("://", StringComparison.Ordinal) => "is a URL; write a path on this machine",
        _ when !OperatingSystem.IsWindows() && WindowsPath.IsMatch(text) => "is a Windows path; write one with /",
        _ => null,
    };

    [GeneratedRegex(@"\$[A-Za-z_{(]|%[A-Za-z_]\w*%|%[A-Za-z](?![A-Za-z0-9])")]
    private static partial Regex Variable { get; }

    [GeneratedRegex(@"\{ *\w* *\}|<[\w -]+>")]
    private static partial Regex Placeholder { get; }

    [GeneratedRegex(@"\\|^[A-Za-z]:/")]
    private static partial Regex WindowsPath { get; }
}
