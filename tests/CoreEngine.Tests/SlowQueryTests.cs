// Goal: a command waits for one slow query, and not for all that are queued. Method: real threads, and queries that
// block until the test lets them go.
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Tests.Rows;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed partial class SlowQueryTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_queries_behind_the_running_one_follow_the_command_or_end_with_the_group(bool closes)
    {
        using SemaphoreSlim entered = new(0), released = new(0);
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Clicks(), replicas: 1);
        IGroup<Clicks> clicks = cluster[1].As<Clicks>();
        _ = (await clicks.ClickAsync()).EnsureSuccess();
        _ = await clicks.QueryAsync(static it => it.Count);
        Task<QueryResult<int>> Query() => clicks.QueryAsync(
            it =>
            {
                _ = entered.Release();
                return released.Wait(Cluster.Patience) ? it.Count : -1;
            },
            Read.Local).AsTask();

        // The first query holds the worker while the others gather.
        Task first = Query();
        await entered.WaitAsync();
        Task<QueryResult<int>>[] queries = [.. Enumerable.Range(0, 8).Select(_ => Query())];
        await Polling.UntilAsync(() => !clicks.Group.Runtime.Reads.Inbox.HasQueued);
        _ = released.Release();
        await Task.WhenAll(first, entered.WaitAsync());

        ulong before = clicks.Group.Frontiers.Committed;
        Task<CommandResult<int>> command = clicks.ClickAsync().AsTask();
        await clicks.Group.WaitAsync(Model.Frontier.Committed, before + 1);
        await Task.Delay(5);
        _ = released.Release();
        ulong index = (await command).EnsureSuccess().Receipt.Coordinate.Index;
        Task closing = closes ? cluster.Engines[1].DisposeAsync().AsTask() : Task.CompletedTask;
        _ = released.Release(7);
        await closing;

        QueryResult<int>[] results = await Task.WhenAll(queries);
        Assert.Equal(1, results[0].Value);
        Assert.All(results[1..], it => Assert.True(it.IsGranted ? it.Value == 2 && it.Point.Index >= index : closes));
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Clicks
    {
        private int _count;

        internal int Count => _count;

        [Command]
        public int Click() => ++_count;
    }
}
