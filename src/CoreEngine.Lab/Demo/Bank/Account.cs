using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using CoreEngine.Cli.Cluster;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Cli.Demo.Bank;

/// <summary>One version of an account: its balance, and the latest transfers that changed it.</summary>
/// <remarks>The checker needs a list per key that only grows. To keep values small, an account's transfers are split
/// into pages, of which the value holds the last. Each page is a key of its own in the history.</remarks>
internal sealed record Account(string Key, long Balance, long Page, IReadOnlyList<long> Transfers)
{
    internal const int Count = 24;
    internal const long OpeningBalance = 1000;
    internal const long Total = Count * OpeningBalance;

    private const int PageLength = 16;

    private bool IsPageFull => Transfers.Count >= PageLength;

    internal static string KeyOf(int index) => string.Create(CultureInfo.InvariantCulture, $"account-{index:00}");

    /// <exception cref="ClusterException">The store returned a value that no client wrote.</exception>
    internal static Account Parse(string key, string value)
    {
        long[] numbers =
        [
            .. value.TrimEnd().Split(' ')
                .Select(static word => long.TryParse(word, CultureInfo.InvariantCulture, out long n) ? n : -1),
        ];
        return numbers.Length >= 2 && !numbers.Contains(-1)
            ? new Account(key, numbers[0], numbers[1], numbers[2..])
            : throw new ClusterException($"{key} is missing or has the invalid value '{value.TrimEnd()}'");
    }

    internal Account Add(long amount, long transfer) => IsPageFull
        ? new Account(Key, Balance + amount, Page + 1, [transfer])
        : this with { Balance = Balance + amount, Transfers = [.. Transfers, transfer] };

    internal string Format() =>
        string.Create(CultureInfo.InvariantCulture, $"{Balance} {Page} {string.Join(' ', Transfers)}").TrimEnd();

    /// <summary>What reading this version shows. A full page also shows that the next one is empty.</summary>
    internal IEnumerable<TransactionStep> ReadSteps()
    {
        yield return new TransactionStep(TransactionFunction.Read, PageKey(Page), 0, Transfers);
        if (IsPageFull)
        {
            yield return new TransactionStep(TransactionFunction.Read, PageKey(Page + 1), 0, []);
        }
    }

    /// <summary>The step that made this version.</summary>
    internal TransactionStep AppendStep() => new(TransactionFunction.Append, PageKey(Page), Transfers[^1], null);

    private string PageKey(long page) => string.Create(CultureInfo.InvariantCulture, $"{Key}/{page}");
}
