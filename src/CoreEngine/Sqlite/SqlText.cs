using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.RegularExpressions;

namespace CoreEngine.Sqlite;

/// <summary>Reads SQL as text.</summary>
internal static partial class SqlText
{
    /// <summary>The tokens with one space between them, without comments and semicolons.</summary>
    /// <remarks>Hashes of the result are stored and compared across releases, so it must never change.</remarks>
    internal static string Normalize(string sql) =>
        string.Join(' ', Tokens().Matches(sql).Select(static m => m.Groups[1].Value).Where(static t => t.Length > 0));

    /// <summary>The parts of a CREATE INDEX or CREATE TABLE that compute values for SQLite to store.</summary>
    internal static IEnumerable<string> StoredExpressions(string sql) =>
        Stored().Matches(Normalize(sql)).Select(static match => match.Value);

    internal static string Quote(string name) => $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";

    [GeneratedRegex("""--[^\n]*|/\*[\s\S]*?(?:\*/|\z)|((?:'[^']*')+|(?:"[^"]*")+|`[^`]*`|\[[^\]]*\]|\w+|[^\s;])""")]
    private static partial Regex Tokens();

    [GeneratedRegex(
        @"^CREATE (UNIQUE )?INDEX .*| AS (?=\()(?>(?<open>\()|(?<-open>\))|[^()]+)+?(?(open)(?!))",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.Singleline)]
    private static partial Regex Stored();
}
