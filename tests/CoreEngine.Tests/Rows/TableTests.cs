// Goal: a table behaves like a sorted dictionary with each kind of key, and keeps each key's spelling.
// Method: direct calls on an instance that is in no group, beside .NET's own comparers.
using System;
using System.Collections.Generic;
using System.Linq;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class TableTests
{
    private readonly Keyed _keyed = new();

    [Fact]
    public void Strings_are_in_ordinal_order() => AssertOrder(
        _keyed.Texts,
        ["", "\0", "\0a", "\u0001", "a", "a\0", "ab", "B", "é", "я", "\uD83D\uDE00", "\uFFFF", "\u007F"],
        StringComparer.Ordinal);

    [Fact]
    public void Numbers_times_and_ids_are_in_their_own_order()
    {
        AssertOrder(_keyed.Numbers, [0, 1, -1, 255, 256, -256, -257, long.MinValue, long.MaxValue, 1L << 40]);
        AssertOrder<UInt128>(_keyed.Wide, [0, 1, 255, ulong.MaxValue, UInt128.MaxValue]);
        AssertOrder(_keyed.Prices, [0m, 1.50m, 1.49999m, -0.001m, -7m, decimal.MaxValue, decimal.MinValue, 1e-28m]);
        byte[] rest = new byte[8];
        AssertOrder(_keyed.Ids, [Guid.Empty, Guid.AllBitsSet, new(int.MinValue, 0, 0, rest), new(1, -1, 0, rest)]);
        var noon = new DateTimeOffset(2030, 1, 1, 12, 0, 0, TimeSpan.FromHours(-5));
        AssertOrder(_keyed.Times, [noon, noon.AddHours(-1).ToOffset(new(5, 45, 0)), DateTimeOffset.MaxValue]);
        AssertOrder(_keyed.Pairs, [(DayOfWeek.Friday, null), (DayOfWeek.Friday, -1), (DayOfWeek.Monday, 7)]);
    }

    [Fact]
    public void Keys_that_ignore_case_keep_their_first_spelling()
    {
        Table<Keyed.Login, int> logins = _keyed.Logins;
        logins[new("Acme", "Änn")] = 1;
        logins[new("ACME", "änn")] = 2;
        logins[new("acme", "bob")] = 3;
        Assert.Equal([new(new("acme", "bob"), 3), new(new("Acme", "Änn"), 2)], logins.AsEnumerable());
        Assert.Equal(2, Assert.Single(logins.After(new("ACME", "BOB"))).Value);
        Assert.True(logins.Remove(new("aCme", "ÄNN")));
        logins.Add(new("ACME", "ÄNN"), 4);
        Assert.Equal(new("ACME", "ÄNN"), logins.Reverse().First().Key);
    }

    [Theory]
    [InlineData("aµςÿ\U00010428ǅᾀ", "AΜΣŸ\U00010400ǄᾈX", true)]
    [InlineData("ı", "IX", false)]
    [InlineData("ſ", "SX", false)]
    [InlineData("\uA7CD", "\uA7CCX", false)]
    public void Case_is_ignored_by_a_fixed_table(string stored, string sought, bool isFound)
    {
        _keyed.Logins[new("", stored + "x")] = 1;
        Assert.Equal(isFound, _keyed.Logins.ContainsKey(new("", sought)));
    }

    [Fact]
    public void A_key_with_half_a_surrogate_pair_is_refused()
    {
        Assert.False(_keyed.Texts.ContainsKey("a\uD83D"));
        Assert.Contains("surrogate", Assert.Throws<ArgumentException>(() => _keyed.Texts["a\uD83D"] = 1).Message);
    }

    [Fact]
    public void A_key_that_is_respelled_during_an_enumeration_is_visited_once()
    {
        Table<Keyed.Login, int> logins = _keyed.Logins;
        (logins[new("", "ANN")], logins[new("", "BOB")]) = (0, 0);
        foreach ((Keyed.Login key, int visits) in logins)
        {
            _ = logins.Remove(key);
            logins[visits > 0 ? key : new("", key == new Keyed.Login("", "ANN") ? "ann" : "bob")] = visits + 1;
        }

        Assert.Equal([1, 1], logins.Values);
    }

    [Fact]
    public void Rows_can_be_removed_during_an_enumeration()
    {
        Enumerable.Range(0, 1000).ToList().ForEach(it => _keyed.Numbers.Add(it, it));
        foreach (long key in _keyed.Numbers.Keys.Where(static it => it % 10 != 0))
        {
            _ = _keyed.Numbers.Remove(key);
        }

        Assert.Equal(Enumerable.Range(0, 100).Select(static it => it * 10), _keyed.Numbers.Values);
    }

    [Fact]
    public void Mistakes_name_the_table_and_the_remedy()
    {
        Assert.Contains("'Texts'", Assert.Throws<KeyNotFoundException>(() => _keyed.Texts["a"]).Message);
        Assert.Contains("hash", Assert.Throws<ArgumentException>(() => _keyed.Texts[new('a', 9000)] = 1).Message);
        _ = Assert.Throws<ArgumentNullException>(() => _keyed.Texts.ContainsKey(null!));
        _ = Assert.Throws<ArgumentException>(static () => new Table<string, int>(StringComparer.InvariantCulture));
        Assert.Contains("field", Assert.Throws<InvalidOperationException>(() => new Table<int, int>().Count).Message);
    }

    private static void AssertOrder<T>(Table<T, int> table, T[] keys, IComparer<T>? comparer = null)
        where T : notnull
    {
        Array.ForEach(keys, key => table.Add(key, 0));
        T[] sorted = [.. keys.Order(comparer)];
        Assert.Equal(sorted.Select(static it => $"{it}"), table.Keys.Select(static it => $"{it}"));
        for (int at = 0; at < sorted.Length; at++)
        {
            Assert.Equal(sorted[at..], table.From(sorted[at]).Select(static it => it.Key));
            Assert.Equal(sorted[(at + 1)..], table.After(sorted[at]).Select(static it => it.Key));
            Assert.Equal(sorted[..at], table.Before(sorted[at]).Select(static it => it.Key).Reverse());
            Assert.Equal(sorted[..(at + 1)], table.AtOrBefore(sorted[at]).Select(static it => it.Key).Reverse());
            Assert.Equal(sorted[1..(at + 1)], table.Between(sorted[1], sorted[at]).Select(static it => it.Key));
        }
    }
}

[Replicated]
internal sealed partial class Keyed
{
    internal readonly Table<string, int> Texts = [];
    internal readonly Table<long, int> Numbers = [];
    internal readonly Table<UInt128, int> Wide = [];
    internal readonly Table<decimal, int> Prices = [];
    internal readonly Table<Guid, int> Ids = [];
    internal readonly Table<DateTimeOffset, int> Times = [];
    internal readonly Table<(DayOfWeek, int?), int> Pairs = [];
    internal readonly Table<Login, int> Logins = new(StringComparer.OrdinalIgnoreCase);

    [Command]
    public void Clear() => Texts.Clear();

    internal sealed record Login(string Tenant, string User);
}
