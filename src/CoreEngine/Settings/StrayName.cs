using System;
using System.Linq;

namespace CoreEngine.Settings;

/// <summary>Recognizes a name that was meant as a setting, such as the variable COREENGINE_DIRECTORY.</summary>
internal static class StrayName
{
    internal const string Product = "CoreEngine";

    private static readonly string[] Parents =
    [
        "Peers", "Groups", "Documents", "NamedDocuments", "Backups", "Delete", "TransportSecurity", "PreferredZones",
        "ShardCores", "Cores",
    ];

    /// <param name="children">The names that can occur below a key, some of which have several words.</param>
    /// <returns>The key that the name resembles, with ':' before each child. Null if there is none.</returns>
    internal static string? KeyOf(string name, string value, string[] keys, params string[] children)
    {
        string[] words = WordsOf(name);
        int start = words switch
        {
            [['C' or 'c', ..] first, ..] when Distance(first, Product) <= 2 => 1,
            [var first, var second, ..] when Distance(first + second, Product) == 0 => 2,
            _ => words.Length,
        };

        // Kubernetes describes a service named coreengine-peers in variables such as COREENGINE_PEERS_PORT.
        bool isServiceLink = words.Contains("SERVICE") || words.SkipLast(1).Contains("PORT")
            || (words is [.., "PORT"] && value.Contains("://", StringComparison.Ordinal));
        if (isServiceLink || Take(words[start..], keys) is not ({ } found, var rest))
        {
            return null;
        }

        if (!Parents.Contains(found, StringComparer.OrdinalIgnoreCase))
        {
            return MeansKey(found, string.Concat(rest)) ? found : null;
        }

        while (rest is [var word, .. var others])
        {
            (string child, rest) = Take(rest, children) ?? (word, others);
            found += $":{child}";
        }

        return found;
    }

    /// <summary>Whether a stray value equals the real setting, or the host or port in it.</summary>
    internal static bool Repeats(string value, string? setting) => setting is not null && (setting == value
        || setting.StartsWith($"{value}:", StringComparison.Ordinal)
        || setting.EndsWith($":{value}", StringComparison.Ordinal));

    /// <summary>The Levenshtein distance, ignoring case.</summary>
    internal static int Distance(string left, string right)
    {
        int[] row = [.. Enumerable.Range(0, right.Length + 1)];
        foreach (char letter in left)
        {
            int diagonal = row[0]++;
            for (int i = 1; i < row.Length; i++)
            {
                int cost = char.ToUpperInvariant(letter) == char.ToUpperInvariant(right[i - 1]) ? 0 : 1;
                (diagonal, row[i]) = (row[i], int.Min(diagonal + cost, int.Min(row[i], row[i - 1]) + 1));
            }
        }

        return row[^1];
    }

    private static string[] WordsOf(string name) =>
        name.Split(['_', ':', '.', '-', ' '], StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Finds the name that most of the first words spell, and the words after it.</summary>
    private static (string, string[])? Take(string[] words, string[] names) => (
        from end in Enumerable.Range(1, words.Length).Reverse()
        from name in names
        where string.Concat(WordsOf(name)).Equals(string.Concat(words[..end]), StringComparison.OrdinalIgnoreCase)
        select ((string, string[])?)(name, words[end..])).FirstOrDefault();

    /// <summary>REPLICA_ID is another name for the key Replica, but REPLICA_COUNT is something else.</summary>
    private static bool MeansKey(string key, string rest) => (key.ToUpperInvariant(), rest.ToUpperInvariant())
        is (_, "" or "MS" or "SECONDS" or "PATH") or ("REPLICA", "ID") or ("CLUSTER", "ID" or "NAME")
        or ("CLIENT" or "LISTEN" or "ADVERTISE", "ADDRESS" or "HOST" or "PORT");
}
