// Goal: a command or query that does not return holds up nobody else for long.
// Method: real threads, which the class's hook blocks. Nothing depends on how long a step takes.
using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class BlockedCallTests
{
    [Fact]
    public async Task An_endless_command_fails_and_its_retry_takes_no_other_thread()
    {
        using var release = new ManualResetEventSlim();
        int runs = 0;
        void Block(string to) =>
            _ = to == "endless" && Interlocked.Increment(ref runs) > 0 && release.Wait(TimeSpan.FromMinutes(5));
        await using RowCluster cluster = await RowCluster.StartAsync(() => new Bank(Block), replicas: 1);
        IGroup<Bank> bank = cluster[1].As<Bank>();
        Task<CommandResult<Guid>> endless = bank.TransferAsync("house", "endless", 1).AsTask();
        Task<CommandResult<Guid>> next = bank.TransferAsync("house", "ann", 99).AsTask();

        Assert.Contains("did not return", (await endless).Error);
        _ = (await next).EnsureSuccess();
        await UntilAsync(() => bank.Group.Problems.Count > 0);
        Assert.Contains("still running", (await bank.TransferAsync("house", "endless", 1)).Error);
        Assert.Equal(1, runs);

        release.Set();
        await UntilAsync(() => bank.Group.Problems.Count == 0);
        Assert.Equal(["ann", "house"], (await bank.BalancesAsync()).Value!.Keys);
        _ = (await bank.TransferAsync("house", "endless", 1)).EnsureSuccess();
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_call_whose_timeout_passes_in_the_queue_never_runs()
    {
        using var release = new ManualResetEventSlim();
        await using RowCluster cluster = await RowCluster.StartAsync(
            () => new Bank(to => _ = to == "endless" && release.Wait(TimeSpan.FromMinutes(1))),
            replicas: 1,
            static options => options with { ProposalTimeout = TimeSpan.FromSeconds(1) });
        IGroup<Bank> bank = cluster[1].As<Bank>();
        await UntilAsync(async () => (await bank.TellAsync()).Status == CommandStatus.Applied);

        // Each endless call takes half of the timeout.
        string[] payees = ["endless", "endless", "endless", "endless", "late"];
        CommandResult<Guid>[] results =
            await Task.WhenAll(payees.Select(to => bank.TransferAsync("house", to, 1).AsTask()));
        await UntilAsync(async () => (await bank.TellAsync()).Status == CommandStatus.Applied);
        release.Set();
        Assert.Equal(results[^1].Status == CommandStatus.Applied, (await bank.BalancesAsync()).Value!.Count == 2);
    }

    [Fact]
    public async Task Commands_pass_a_query_that_blocks()
    {
        using var entered = new SemaphoreSlim(0);
        using var release = new SemaphoreSlim(0);
        void Block(string to) => _ = to == "query" && entered.Release() >= 0 && release.Wait(TimeSpan.FromMinutes(1));
        await using RowCluster cluster = await RowCluster.StartAsync(() => new Bank(Block), replicas: 1);
        IGroup<Bank> bank = cluster[1].As<Bank>();
        Task<QueryResult<long>> query = Task.Run(() => bank.MeddleAsync(adds: false).AsTask());
        await entered.WaitAsync();

        _ = (await bank.TransferAsync("house", "ann", 100)).EnsureSuccess();
        Assert.Equal(100, (await bank.BalancesAsync()).Value!["ann"]);
        Assert.False(query.IsCompleted);
        _ = release.Release();
        Assert.Equal(-1, (await query).Value);
    }
}
