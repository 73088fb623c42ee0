// Goal: a result shares only what nobody can change, and shared rows are those of the query's version.
// Method: real engines in memory. Callers spoil all that they can reach in their results, while commands run.
using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Typed.Rows;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed partial class SharedResultTests
{
    private const int Rows = 100;

    /// <summary>It runs on real threads, which share the decoded leaves.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_callers_changes_never_reach_the_state(bool isDeterministic)
    {
        await using RowCluster cluster =
            await RowCluster.StartAsync(() => isDeterministic ? new Listed() : new Tabled(), replicas: 1);
        Group group = cluster[1];
        async Task MoveAsync(int from, int to) => _ = (await (isDeterministic
            ? group.As<Listed>().MoveAsync(from, to)
            : group.As<Tabled>().MoveAsync(from, to))).EnsureSuccess();
        async Task<Holdings> ReadAsync() => (await (isDeterministic
            ? group.As<Listed>().AllAsync(Read.Local)
            : group.As<Tabled>().AllAsync(Read.Local))).Value!;

        await MoveAsync(0, 1);
        Task writer = Task.Run(async () =>
        {
            for (int at = 0; at < 100; at++)
            {
                await MoveAsync(at % 7, Rows - 1 - (at % 5));
            }
        });
        await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => Task.Run(async () =>
        {
            for (int round = 0; round < 20 || !writer.IsCompleted; round++)
            {
                CheckAndSpoil(await ReadAsync());
            }
        })).Append(writer));

        Holdings[] last = [await ReadAsync(), await ReadAsync(), await ReadAsync(), await ReadAsync()];
        Assert.Same(last[2].Coins[50], last[3].Coins[50]);
        Array.ForEach(last, CheckAndSpoil);
    }

    [SimulatedFact]
    public async Task Ranges_over_shared_leaves_follow_each_change()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Tabled(), replicas: 1);
        IGroup<Tabled> group = cluster[1].As<Tabled>();
        (var random, long[] cents) = (new Random(1), new long[Rows]);
        for (int round = 0; round < 60; round++)
        {
            (int low, int high) = (random.Next(Rows), random.Next(Rows));
            _ = (await group.MoveAsync(low, high)).EnsureSuccess();
            cents[low]--;
            cents[high]++;
            KeyValuePair<int, Coin>[] all = [.. cents.Select(static (it, at) => KeyValuePair.Create(at, new Coin(it)))];
            for (int again = 0; again < 4; again++)
            {
                Assert.Equal(all.Where(it => it.Key >= low && it.Key <= high), (await group.UpAsync(low, high)).Value);
                Assert.Equal(all[..high].Reverse().Take(low), (await group.DownAsync(high, low)).Value);
            }
        }
    }

    [SimulatedFact]
    public async Task A_live_query_has_read_the_shared_rows_that_it_took()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Tabled(), replicas: 1);
        IGroup<Tabled> group = cluster[1].As<Tabled>();
        _ = (await group.MoveAsync(0, 0)).EnsureSuccess();
        for (int again = 0; again < 3; again++)
        {
            _ = (await group.AllAsync()).EnsureSuccess();
        }

        using var stop = new CancellationTokenSource(TimeSpan.FromMinutes(1), Ambient.Time);
        await using var results = group.WatchDownAsync(20, 5, stop.Token).GetAsyncEnumerator();
        Assert.True(await results.MoveNextAsync());
        _ = (await group.MoveAsync(99, 15)).EnsureSuccess();
        Assert.True(await results.MoveNextAsync());
        Assert.Equal(1, results.Current[^1].Value.Cents);
    }

    [Fact]
    public void The_process_keeps_a_bounded_number_of_leaves()
    {
        DecodedLeaf[] leaves =
            [.. Enumerable.Range(0, 2 * DecodedLeaf.CountMax).Select(_ => new DecodedLeaf(new int[1]))];
        Assert.InRange(leaves.Count(static it => it.Rows is not null), 1, DecodedLeaf.CountMax);
    }

    private static void CheckAndSpoil(Holdings all)
    {
        Assert.Equal((Rows, 0L), (all.Coins.Count, all.Coins.Sum(static it => it.Cents)));
        Assert.All(all.Purses, static it => Assert.Equal([1], it.Inner.Single()));
        Assert.All(all.Memos, static it => Assert.Null(it.Scratch));
        Assert.All(all.Tokens, static it => Assert.Equal(0, ((MarkedToken)it).Mark));
        all.Coins.Clear();
        all.Purses.ForEach(static it => it.Inner.Single().Add(2));
        all.Memos.ForEach(static it => it.Scratch = "spoilt");
        all.Tokens.ForEach(static it => ((MarkedToken)it).Mark++);
    }

    internal sealed record Coin(long Cents);

    internal sealed record Purse(ImmutableList<List<int>> Inner);

    internal sealed record Memo(string Text)
    {
        [NotStored]
        public string? Scratch { get; set; }
    }

    internal record Token(int Id);

    internal sealed record MarkedToken(int Id) : Token(Id)
    {
        [NotStored]
        public int Mark { get; set; }
    }

    internal sealed record Holdings(List<Coin> Coins, List<Purse> Purses, List<Memo> Memos, List<Token> Tokens);

    [Replicated]
    internal sealed partial class Tabled
    {
        private readonly Table<int, Coin> _coins = [];
        private readonly Table<int, Purse> _purses = new() { [0] = new([[1]]) };
        private readonly Table<int, Memo> _memos = new() { [0] = new("a") };
        private readonly Table<int, Token> _tokens = new() { [0] = new MarkedToken(0) };

        [Command]
        public void Move(int from, int to)
        {
            while (_coins.Count < Rows)
            {
                _coins[_coins.Count] = new(0);
            }

            _coins[from] = new(_coins[from].Cents - 1);
            _coins[to] = new(_coins[to].Cents + 1);
        }

        [Query]
        public Holdings All() => new([.. _coins.Values], [.. _purses.Values], [.. _memos.Values], [.. _tokens.Values]);

        [Query]
        public KeyValuePair<int, Coin>[] Up(int first, int last) => [.. _coins.Between(first, last)];

        [Query]
        public KeyValuePair<int, Coin>[] Down(int before, int count) => [.. _coins.Before(before).Take(count)];
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Listed
    {
        private readonly Holdings _all =
            new([.. Enumerable.Repeat(new Coin(0), Rows)], [new([[1]])], [new("a")], [new MarkedToken(0)]);

        [Command]
        public void Move(int from, int to)
        {
            _all.Coins[from] = new(_all.Coins[from].Cents - 1);
            _all.Coins[to] = new(_all.Coins[to].Cents + 1);
        }

        [Query]
        public Holdings All() => _all;
    }
}
