// Goal: a query on its caller's thread sees whole commands, every completed one, and cannot reach the state.
// Method: real engines in memory. The test of concurrent callers uses real threads.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class LocalQueryTests
{
    [SimulatedFact]
    public async Task A_repeated_local_query_completes_at_once_until_another_entry_is_applied()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Bank());
        IGroup<Bank> bank = cluster[2].As<Bank>();

        // The members' announcements are entries too.
        await Ambient.Delay(5000);
        for (int round = 1; round <= 6; round++)
        {
            // A rejection changes no row, and still moves the index.
            CommandResult<Guid> write = await bank.TransferAsync("house", "ann", round % 2 == 1 ? 1 : 1000);
            ReadResult first = (await bank.BalancesAsync(Read.Local)).Point;
            ValueTask<QueryResult<Dictionary<string, long>>> again = bank.BalancesAsync(Read.Local);

            Assert.True(again.IsCompletedSuccessfully);
            (ReadResult point, Dictionary<string, long>? balances) = await again;
            Assert.Equal((round + 1) / 2, balances!["ann"]);
            Assert.Equal((first.Token, Guarantee.LocalRead), (point.Token, point.Guarantee));
            Assert.True(point.Index >= write.Receipt.Coordinate.Index);
        }

        await cluster.Engines[2].DisposeAsync();
        Assert.Equal(RefusalCode.Closing, (await bank.BalancesAsync(Read.Local)).Point.Refusal.Code);
    }

    [SimulatedFact]
    public async Task Its_age_grows_until_a_quorum_confirms_the_state_again()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Bank());
        IGroup<Bank> bank = cluster[2].As<Bank>();
        _ = (await bank.TransferAsync("house", "ann", 1)).EnsureSuccess();
        _ = await bank.BalancesAsync();
        _ = await bank.BalancesAsync(Read.Local);

        await Ambient.Delay(5000);
        Assert.InRange((await bank.BalancesAsync(Read.Local)).Point.Age!.Value.TotalSeconds, 5, 6);
        _ = await bank.BalancesAsync();
        Assert.InRange((await bank.BalancesAsync(Read.Local)).Point.Age!.Value.TotalSeconds, 0, 1);
    }

    [SimulatedFact]
    public async Task Its_exception_comes_from_the_task()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Bank(), replicas: 1);
        IGroup<Bank> bank = cluster[1].As<Bank>();
        _ = (await bank.TransferAsync("house", "ann", 1)).EnsureSuccess();
        _ = await bank.BalancesAsync(Read.Local);

        Task<QueryResult<long>> failed = bank.MeddleAsync(adds: true, Read.Local).AsTask();
        Assert.Contains("A query cannot change", failed.Exception?.InnerException?.Message);
    }

    [SimulatedFact]
    public async Task A_query_has_its_callers_context_on_any_thread()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Bank(), replicas: 1);
        IGroup<Bank> bank = cluster[1].As<Bank>();
        _ = (await bank.TransferAsync("house", "ann", 1)).EnsureSuccess();
        var tenant = new AsyncLocal<string> { Value = "ann" };
        foreach (Read level in new[] { Read.Linearizable, Read.Local, Read.Local })
        {
            Assert.Equal("ann", (await bank.QueryAsync(_ => tenant.Value, level)).Value);
        }
    }

    [Fact]
    public async Task Concurrent_callers_see_no_part_of_a_command_and_change_nothing()
    {
        const int Transfers = 100;
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Bank(), replicas: 1);
        IGroup<Bank> bank = cluster[1].As<Bank>();
        _ = (await bank.TransferAsync("house", "ann", 1)).EnsureSuccess();
        long completed = 1;
        Task writing = Task.Run(async () =>
        {
            while (completed < Transfers)
            {
                _ = (await bank.TransferAsync("house", "ann", 1)).EnsureSuccess();
                _ = Interlocked.Increment(ref completed);
            }
        });

        await Task.WhenAll(Enumerable.Range(0, 3).Select(reader => Task.Run(async () =>
        {
            for (long seen = 0; !writing.IsCompleted; await Task.Yield())
            {
                long floor = long.Max(seen, Interlocked.Read(ref completed));
                Dictionary<string, long> balances = (await bank.BalancesAsync(Read.Local)).Value!;
                Assert.Equal(100, balances.Values.Sum());
                Assert.InRange(seen = balances["ann"], floor, Transfers);
                balances.Clear();
                Assert.Equal(-1, (await bank.MeddleAsync(adds: false, Read.Local)).Value);
            }
        })).Append(writing));

        Assert.Equal(new() { ["house"] = 0, ["ann"] = Transfers }, (await bank.BalancesAsync()).Value);
        Assert.Equal(Transfers, bank.Machine.Commands);
    }
}
