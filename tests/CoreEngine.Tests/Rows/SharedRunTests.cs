// Goal: the readers of a live query share its runs in every kind of class, and cannot disturb each other.
// Method: real engines in memory, on virtual time except where a reader blocks. A hook counts the runs.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed partial class SharedRunTests
{
    private int _runs;

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Readers_of_any_pace_share_paced_runs_and_end_with_the_latest_result(bool isDeterministic)
    {
        const int Writes = 1000;
        await using RowCluster cluster = await StartAsync(isDeterministic, () => _runs++);
        using var stop = new CancellationTokenSource();
        List<int>[] seen = [.. Enumerable.Range(0, 100).Select(static _ => new List<int>())];
        Task all = Task.WhenAll(seen.Select(async (results, pace) =>
        {
            await foreach (int result in Watch(cluster[1], stop.Token))
            {
                results.Add(result);
                await Ambient.Delay(pace);
            }
        }));
        long start = Ambient.TickCount;
        for (int write = 0; write < Writes; write++)
        {
            await RaiseAsync(cluster[1]);
            await Ambient.Delay(1);
        }

        await Ambient.Delay(500);
        Assert.InRange(_runs, 2, 3 + ((Ambient.TickCount - start) / 20));
        Assert.All(seen, static results => Assert.Equal([.. results.Distinct().Order().SkipLast(1), Writes], results));
        await stop.CancelAsync();
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => all);

        _runs = 0;
        await RaiseAsync(cluster[1]);
        await Ambient.Delay(500);
        Assert.Equal(0, _runs);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_cancelled_reader_leaves_the_others_and_no_run_sees_its_context(bool isDeterministic)
    {
        var tenant = new AsyncLocal<string?>();
        List<string?> tenants = [];
        await using RowCluster cluster = await StartAsync(isDeterministic, () => tenants.Add(tenant.Value));
        using var stop = new CancellationTokenSource();
        tenant.Value = "ann";
        await using IAsyncEnumerator<int> first = Watch(cluster[1], stop.Token).GetAsyncEnumerator();
        await using IAsyncEnumerator<int> second = Watch(cluster[1], default).GetAsyncEnumerator();
        Assert.True(await first.MoveNextAsync() && await second.MoveNextAsync());

        (Task cancelled, Task<bool> next) = (first.MoveNextAsync().AsTask(), second.MoveNextAsync().AsTask());
        await stop.CancelAsync();
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        await RaiseAsync(cluster[1]);

        Assert.Equal((true, 1), (await next, second.Current));
        Assert.All(tenants, Assert.Null);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_querys_exception_reaches_every_reader(bool isDeterministic)
    {
        bool fails = false;
        await using RowCluster cluster =
            await StartAsync(isDeterministic, () => _ = fails ? throw new FormatException() : 0);
        Task[] readers = [.. Enumerable.Range(0, 3).Select(_ => Watch(cluster[1], default).CountAsync().AsTask())];
        await Ambient.Delay(100);
        fails = true;
        await RaiseAsync(cluster[1]);

        await Assert.AllAsync(readers, static reader => Assert.ThrowsAsync<FormatException>(() => reader));
    }

    [Fact]
    public async Task A_reader_that_blocks_holds_up_no_other()
    {
        await using RowCluster cluster = await StartAsync(isDeterministic: false, static () => { });
        using var arrived = new Barrier(3);
        IAsyncEnumerator<int>[] readers =
            [.. Enumerable.Range(0, 3).Select(_ => Watch(cluster[1], default).GetAsyncEnumerator())];
        _ = await Task.WhenAll(readers.Select(static it => it.MoveNextAsync().AsTask()));
        Task<bool[]> met = Task.WhenAll(readers.Select(async reader =>
            await reader.MoveNextAsync().ConfigureAwait(false) && arrived.SignalAndWait(TimeSpan.FromMinutes(1))));
        await RaiseAsync(cluster[1]);

        Assert.All(await met, Assert.True);
    }

    private static Task<RowCluster> StartAsync(bool isDeterministic, Action hook) =>
        RowCluster.StartAsync(() => isDeterministic ? new Replayed(hook) : new Stored(hook), replicas: 1);

    private static IAsyncEnumerable<int> Watch(Group group, CancellationToken stop) => group.Runtime.Machine is Stored
        ? group.As<Stored>().WatchCountAsync(stop)
        : group.As<Replayed>().WatchCountAsync(stop);

    private static async Task RaiseAsync(Group group) => _ = (await (group.Runtime.Machine is Stored
        ? group.As<Stored>().RaiseAsync()
        : group.As<Replayed>().RaiseAsync())).EnsureSuccess();

    [Replicated]
    internal sealed partial class Stored([NotStored] Action hook)
    {
        private readonly Table<int, int> _counts = new() { [0] = 0 };

        [Command]
        public int Raise() => ++_counts[0];

        [Query]
        public int Count()
        {
            hook();
            return _counts[0];
        }
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Replayed([NotStored] Action hook)
    {
        private int _count;

        [Command]
        public int Raise() => ++_count;

        [Query]
        public int Count()
        {
            hook();
            return _count;
        }
    }
}
