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

    /// <summary>The calls of some functions in <see cref="StoredExpressions"/>, as they were written.</summary>
    internal static IEnumerable<(string Function, string Text)> StoredCalls(string sql, Func<string, bool> isWanted)
    {
        List<string> stored = [.. StoredExpressions(sql)];
        Match[] tokens = [.. Tokens().Matches(sql).Where(static token => token.Groups[1].Success)];
        Stack<int> open = [];
        for (int i = 2; i < tokens.Length; i++)
        {
            if (tokens[i].Value == "(")
            {
                open.Push(i - 1);
            }
            else if (tokens[i].Value == ")" && open.TryPop(out int at))
            {
                string name = tokens[at].Value.Trim('"', '`', '[', ']');
                string call = sql[tokens[at].Index..(tokens[i].Index + 1)];
                if (isWanted(name) && !tokens[at - 1].Value.Equals("ON", StringComparison.OrdinalIgnoreCase)
                    && stored.Exists(part => part.Contains($" {Normalize(call)}", StringComparison.Ordinal)))
                {
                    yield return (name, call);
                }
            }
        }
    }

    /// <summary>Whether _rowid_ is sure to name the rowid of the table that this SQL creates.</summary>
    internal static bool HasRowids(string sql) => !sql.Contains("_rowid_", StringComparison.OrdinalIgnoreCase)
        && !Normalize(sql).Contains("WITHOUT ROWID", StringComparison.OrdinalIgnoreCase);

    internal static string Quote(string name) => $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";

    [GeneratedRegex("""--[^\n]*|/\*[\s\S]*?(?:\*/|\z)|((?:'[^']*')+|(?:"[^"]*")+|`[^`]*`|\[[^\]]*\]|\w+|[^\s;])""")]
    private static partial Regex Tokens();

    [GeneratedRegex(
        @"^CREATE (UNIQUE )?INDEX .*| AS (?=\()(?>(?<open>\()|(?<-open>\))|[^()]+)+?(?(open)(?!))",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.Singleline)]
    private static partial Regex Stored();
}
