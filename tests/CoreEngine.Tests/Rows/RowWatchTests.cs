// Goal: a live query runs again only for what it has read, and never misses such a change.
// Method: real engines in memory, on virtual time. A hook counts the runs.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class RowWatchTests
{
    private int _runs;

    /// <summary>The table has the keys 10, 20 ... 90. A negative key is removed, and any other is set.</summary>
    [SimulatedTheory]
    [InlineData("row", 20, new[] { 10, 21, -30 }, new[] { 20, -20, 20 })]
    [InlineData("row", 25, new[] { 20, 24, 26 }, new[] { 25, -25 })]
    [InlineData("has", 20, new[] { 20, 21 }, new[] { -20, 20 })]
    [InlineData("count", 0, new[] { 20, 30 }, new[] { 21, -30 })]
    [InlineData("keys", 0, new[] { 20, 90 }, new[] { 99, -10 })]
    [InlineData("after", 20, new[] { 20, 19, 41, 50 }, new[] { 40, 35, 21 })]
    [InlineData("after", 80, new[] { 80 }, new[] { 1000 })]
    [InlineData("before", 50, new[] { 50, 29, 20 }, new[] { 30, 49 })]
    [InlineData("before", 20, new[] { 20 }, new[] { 1 })]
    [InlineData("between", 20, new[] { 19, 36, 40 }, new[] { 20, 35, -30 })]
    [InlineData("many", 100, new[] { 99, 5100 }, new[] { 100, 2345, 5099 })]
    public async Task Only_a_change_to_what_was_read_runs_it_again(string how, int key, int[] others, int[] own)
    {
        await using RowCluster cluster = await StartAsync(1);
        IGroup<Board> board = cluster[1].As<Board>();
        using var stop = new CancellationTokenSource();
        List<string> seen = [];
        Task watch = CollectAsync(board.WatchLookAsync(how, key, stop.Token), seen);
        await Ambient.Delay(100);
        foreach ((int at, int changed) in others.Concat(own).Index())
        {
            _ = (await board.SetAsync([changed])).EnsureSuccess();
            await Ambient.Delay(100);
            Assert.Equal(1 + int.Max(at + 1 - others.Length, 0), _runs);
        }

        Assert.Equal(1 + own.Length, seen.Count);
        Assert.Equal((await board.LookAsync(how, key)).Value, seen[^1]);
        await stop.CancelAsync();
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watch);
    }

    [SimulatedFact]
    public async Task Equal_calls_share_their_runs_and_a_field_wakes_all()
    {
        await using RowCluster cluster = await StartAsync(1);
        IGroup<Board> board = cluster[1].As<Board>();
        List<string> seen = [];
        Task all = Task.WhenAll(
            Enumerable.Range(0, 1000).Select(at => CollectAsync(board.WatchLookAsync("row", at % 2), seen)));
        await Ambient.Delay(100);
        _ = (await board.SetAsync([1])).EnsureSuccess();
        await Ambient.Delay(100);
        Assert.Equal((3, 1500), (_runs, seen.Count));

        _ = (await board.RenameAsync("new")).EnsureSuccess();
        await Ambient.Delay(100);
        Assert.Equal((5, 2500), (_runs, seen.Count));
        await cluster.Engines[1].DisposeAsync();
        await all;
    }

    [SimulatedFact]
    public async Task Under_random_changes_every_reader_ends_up_with_the_latest_result()
    {
        await using RowCluster cluster = await StartAsync(3);
        (IGroup<Board> board, Random random) = (cluster[(await cluster.LeaderAsync() % 3) + 1].As<Board>(), new(7));
        string[] ways = ["row", "has", "count", "after", "before", "between"];
        List<(string How, int Key, List<string> Seen)> readers = [];
        for (int step = 0; step < 300; step++)
        {
            readers.Add((ways[step % ways.Length], random.Next(100), []));
            _ = CollectAsync(board.WatchLookAsync(readers[^1].How, readers[^1].Key), readers[^1].Seen);
            _ = (await board.SetAsync([random.Next(-100, 100), random.Next(-100, 100)])).EnsureSuccess();
            await Ambient.Delay(random.Next(30));
        }

        await Ambient.Delay(200);
        foreach ((string how, int key, List<string> seen) in readers)
        {
            Assert.Equal((await board.LookAsync(how, key)).Value, seen[^1]);
        }
    }

    [SimulatedFact]
    public async Task It_ends_without_a_quorum()
    {
        await using RowCluster cluster = await StartAsync(3);
        List<string> seen = [];
        Task watch = CollectAsync(cluster[1].As<Board>().WatchLookAsync("row", 10), seen);
        await Ambient.Delay(30_000);
        Assert.False(watch.IsCompleted);

        await cluster.Engines[2].DisposeAsync();
        await cluster.Engines[3].DisposeAsync();
        Assert.Contains("'Look' has ended", (await Assert.ThrowsAsync<InvalidOperationException>(() => watch)).Message);
        Assert.Equal(1, _runs);
    }

    private static async Task CollectAsync(IAsyncEnumerable<string> results, List<string> seen)
    {
        await foreach (string result in results)
        {
            seen.Add(result);
        }
    }

    private async Task<RowCluster> StartAsync(int replicas)
    {
        RowCluster cluster = await RowCluster.StartAsync(() => new Board(() => _runs++), replicas);
        _ = (await cluster[1].As<Board>().SetAsync([10, 20, 30, 40, 50, 60, 70, 80, 90])).EnsureSuccess();
        return cluster;
    }
}

[Replicated]
internal sealed partial class Board([NotStored] Action hook)
{
    private readonly Table<int, Guid> _cells = [];
    private string _name = "";

    [Command]
    public void Set(int[] keys)
    {
        foreach (int key in keys)
        {
            _ = _cells.Remove(int.Abs(key));
            _ = key >= 0 && _cells.TryAdd(key, Guid.NewGuid());
        }
    }

    [Command]
    public void Rename(string name) => _name = name;

    [Query]
    public string Look(string how, int key)
    {
        hook();
        return _name + how switch
        {
            "row" => $"{_cells.GetValueOrDefault(key)}",
            "has" => $"{_cells.ContainsKey(key)}",
            "count" => $"{_cells.Count}",
            "keys" => string.Join(',', _cells.Keys),
            "after" => string.Concat(_cells.After(key).Take(2)),
            "before" => string.Concat(_cells.Before(key).Take(2)),
            "between" => string.Concat(_cells.Between(key, key + 15)),
            _ => string.Concat(Enumerable.Range(key, 5000).Where(it => _cells.TryGetValue(it, out _))),
        };
    }
}
