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

    /// <summary>The module of a CREATE VIRTUAL TABLE, in capitals.</summary>
    internal static string? ModuleOf(string sql) =>
        Normalize(sql).ToUpperInvariant().Split(' ').SkipWhile(static token => token != "USING").ElementAtOrDefault(1);

    /// <summary>The parts of a CREATE INDEX or CREATE TABLE that compute values for SQLite to store.</summary>
    internal static IEnumerable<string> StoredExpressions(string sql) =>
        Stored().Matches(Normalize(sql)).Select(static match => match.Value);

    /// <summary>Expressions that evaluate for a row what a CREATE INDEX or CREATE TABLE does, under the same
    /// conditions, each with the wanted functions that it calls.</summary>
    internal static IEnumerable<(string Text, string[] Functions)> Probes(string sql, Func<string, bool> isWanted)
    {
        Match[] tokens = [.. Tokens().Matches(sql).Where(static token => token.Groups[1].Success)];
        string[] words = [.. tokens.Select(static token => token.Value.ToUpperInvariant()), ""];
        string Name(int at) => tokens[at].Value.Trim('"', '`', '[', ']');
        bool IsCall(int at) => words[at + 1] == "(" && isWanted(Name(at));
        string[] Calls(int start, int end) => [.. Enumerable.Range(start, end - start).Where(IsCall).Select(Name)];
        string Text(int start, int end) => string.Concat(Enumerable.Range(start, end - start).Select(at =>
            (tokens[at].Index > tokens[at - 1].Index + tokens[at - 1].Length ? " " : "")
            + (Rewrite(words, at, IsCall(at - 1)) ?? tokens[at].Value)));

        if (words[1] is "INDEX" or "UNIQUE")
        {
            // char() takes any number of arguments, and evaluates them all.
            int open = Array.IndexOf(words, "("), end = EndOfGroup(words, open);
            string condition = words[end] == "WHERE" ? Text(end + 1, tokens.Length) : "1";
            return [($"CASE WHEN {condition} THEN char{Text(open, end)} END", Calls(open, tokens.Length))];
        }

        return from open in Enumerable.Range(1, tokens.Length)
               where (words[1], words[open - 1], words[open]) is ("TABLE", "AS", "(")
               select (Text(open, EndOfGroup(words, open)), Calls(open, EndOfGroup(words, open)));
    }

    /// <summary>Whether _rowid_ is sure to name the rowid of the table that this SQL creates.</summary>
    internal static bool HasRowids(string sql) => !sql.Contains("_rowid_", StringComparison.OrdinalIgnoreCase)
        && !Normalize(sql).Contains("WITHOUT ROWID", StringComparison.OrdinalIgnoreCase);

    internal static string Quote(string name) => $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";

    /// <summary>Drops sort orders. A unary plus changes no argument, but keeps SQLite from taking the call's result
    /// from an index.</summary>
    private static string? Rewrite(string[] words, int at, bool opensCall) =>
        opensCall && words[at + 1] is not (")" or "*" or "ALL" or "DISTINCT") ? "(+"
        : words[at] is "ASC" or "DESC" && !Operator().IsMatch(words[at - 1]) ? ""
        : null;

    private static int EndOfGroup(string[] words, int open)
    {
        int end = open + 1;
        for (int depth = 1; depth > 0; end++)
        {
            depth += words[end] switch { "(" => 1, ")" => -1, _ => 0 };
        }

        return end;
    }

    /// <summary>After one of these, ASC or DESC is the name of a column.</summary>
    [GeneratedRegex(@"^([^\w)]|AND|OR|NOT|IS|FROM|LIKE|GLOB|REGEXP|ESCAPE|BETWEEN|CASE|WHEN|THEN|ELSE|WHERE)$")]
    private static partial Regex Operator();

    [GeneratedRegex("""--[^\n]*|/\*[\s\S]*?(?:\*/|\z)|((?:'[^']*')+|(?:"[^"]*")+|`[^`]*`|\[[^\]]*\]|\w+|[^\s;])""")]
    private static partial Regex Tokens();

    [GeneratedRegex(
        @"^CREATE (UNIQUE )?INDEX .*| AS (?=\()(?>(?<open>\()|(?<-open>\))|[^()]+)+?(?(open)(?!))",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.Singleline)]
    private static partial Regex Stored();
}
