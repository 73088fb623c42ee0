// Goal: a command takes effect whole or not at all, and every replica has the same rows, whatever C# it runs.
// Method: real engines in memory, on virtual time, with a class that uses GUIDs and the clock.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Rows;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class TransactionTests
{
    private static readonly Dictionary<string, long> Untouched = new() { ["house"] = 100 };

    [SimulatedFact]
    public async Task An_exception_fails_only_its_call_and_a_restart_changes_nothing()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Bank());
        CommandResult<Guid>[] results = await Task.WhenAll(Enumerable.Range(0, 30).Select(
            at => cluster[1 + ((uint)at % 3)].As<Bank>().TransferAsync("house", $"c{at}", 7).AsTask()));

        Assert.Equal(14, results.Count(static it => it.Status == CommandStatus.Applied));
        Assert.Equal(16, results.Count(static it => it.Error?.Contains("too low") == true));
        Assert.Equal(15, (await cluster[1].As<Bank>().BalancesAsync()).Value!.Count);
        string state = await AssertEqualAsync(cluster);
        Assert.Equal(14, cluster[2].As<Bank>().Machine.Commands);
        Assert.Equal(14, await cluster[3].ReadFeedAsync(follow: false).CountAsync());
        Assert.True((await cluster[2].SnapshotAsync()).IsTaken);
        foreach (uint replica in new uint[] { 1, 2, 3 })
        {
            _ = await cluster.RestartAsync(replica, new Bank());
        }

        Assert.Equal(state, await AssertEqualAsync(cluster));
    }

    [SimulatedFact]
    public async Task Bytes_that_are_no_command_are_rejected_and_reach_no_feed()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Bank());
        _ = (await cluster[1].As<Bank>().TransferAsync("house", new('x', 5000), 1)).EnsureSuccess();
        byte[][] invalid = [[], [0xff], [.. "null"u8], [.. """{"$type":"Tell","more":1}"""u8], new byte[5000]];
        foreach ((int at, byte[] command) in invalid.Index())
        {
            byte[] reply = new byte[1];
            _ = await cluster[1 + ((uint)at % 3)].ProposeAsync(command, reply);
            Assert.Equal(CommandStatus.Rejected, (CommandStatus)reply[0]);
        }

        _ = await AssertEqualAsync(cluster);
        Assert.Equal(1, await cluster[3].ReadFeedAsync(follow: false).CountAsync());
    }

    [SimulatedTheory]
    [InlineData("emoji", "surrogate")]
    [InlineData("cut reply", "surrogate")]
    [InlineData("alias", "elsewhere")]
    [InlineData("reply", "exceeds")]
    [InlineData("recursion", "stack")]
    public async Task What_cannot_be_stored_or_returned_fails_the_call(string how, string cause)
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Bank(), replicas: 1);
        IGroup<Bank> bank = cluster[1].As<Bank>();
        CommandResult<string> result = await bank.SpoilAsync(how);

        Assert.Equal(CommandStatus.Rejected, result.Status);
        Assert.Contains(cause, result.Error);
        Assert.Equal(Untouched, (await bank.BalancesAsync()).Value);
        Assert.Equal(CommandStatus.Applied, (await bank.TransferAsync("house", "ann", 100)).Status);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_command_may_change_more_than_an_entry_holds(bool clears)
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Bank());
        IGroup<Bank> bank = cluster[2].As<Bank>();
        Assert.Equal(CommandStatus.Rejected, (await bank.ImportAsync(20_000, clears, fails: true)).Status);
        _ = (await bank.TransferAsync("house", "ann", 100)).EnsureSuccess();
        Assert.Equal(2, (await bank.BalancesAsync()).Value!.Count);

        int expected = clears ? 20_000 : 20_001;
        Assert.Equal(expected, (await bank.ImportAsync(20_000, clears, fails: false)).Reply);
        Assert.Equal(expected, (await cluster[3].As<Bank>().BalancesAsync()).Value!.Count);
        Assert.Equal(2, await cluster[3].ReadFeedAsync(follow: false).CountAsync());
        _ = await AssertEqualAsync(cluster);
    }

    [SimulatedFact]
    public async Task Repeats_of_a_key_run_once_and_disturb_no_other_call()
    {
        List<string> runs = [];
        await using RowCluster cluster = await RowCluster.StartAsync(() => new Bank(runs.Add));
        CommandResult<Guid>[] results = await Task.WhenAll(Enumerable.Range(0, 60).Select(at =>
            cluster[1 + ((uint)at % 3)].As<Bank>().TransferAsync("house", $"c{at / 6}", 1, KeyOf(at / 6)).AsTask()));

        Assert.Equal(10, results.Select(static it => it.Reply).Distinct().Count());
        Assert.Equal(10, runs.Count);
        CommandResult<Guid> other = await cluster[1].As<Bank>().TransferAsync("house", "c0", 2, KeyOf(0));
        Assert.Equal(RefusalCode.RepeatDiffers, other.Receipt.Refusal.Code);

        // The table forgets an expired key only at its next entry, after the leader has taken it for a repeat.
        await Ambient.Delay(TimeSpan.FromSeconds(90));
        CommandResult<Guid> later = await cluster[1].As<Bank>().TransferAsync("house", "c0", 1, KeyOf(0));
        Assert.NotEqual(results[0].Reply, later.Reply);
        Assert.Equal(11, runs.Count);
    }

    [SimulatedFact]
    public async Task A_transaction_from_another_state_takes_no_effect()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Hoard());
        Group leader = cluster[await cluster.LeaderAsync()];
        IGroup<Hoard> hoard = leader.As<Hoard>();
        _ = (await hoard.FillAsync("ann", 1)).EnsureSuccess();
        ulong basis = hoard.Machine.RowState!.Position;
        _ = (await hoard.FillAsync("bob", 1)).EnsureSuccess();

        // It was computed before the last call, and would clear the table.
        (ByteBuffer transaction, ByteBuffer entry) = (new(), new());
        transaction.Bytes([]);
        RowChanges.Begin(transaction, RowVersion.FirstTable, RowChange.Clear, []);
        ResultWriter.WriteTransaction(entry, default, basis, transaction.Written);
        int accepted = 0;
        leader.Runtime.Inbox.Post(
            () => accepted = ((IRaftCore)leader.Runtime.Core)
                .Propose(new(entry.Written) { AllowsResults = true }, leader.Runtime.Outputs).Accepted,
            static _ => { });
        await Ambient.Delay(TimeSpan.FromSeconds(5));

        Assert.Equal((1, 3), (accepted, (await hoard.FillAsync("eve", 1)).Reply));
        cluster.AssertHealthy();
    }

    [SimulatedFact]
    public async Task A_session_loses_and_repeats_nothing_through_transfers()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Bank());
        await using Session session = await cluster[1].OpenSessionAsync();
        (ulong Index, ulong Stamp) last = default;
        for (uint round = 0; round < 9; round++)
        {
            Task<CommandResult<Guid>>[] calls = [.. Enumerable.Range(0, 10).Select(
                _ => cluster[1].As<Bank>().TransferAsync("house", "ann", 1, session).AsTask())];
            _ = await cluster[1].TransferLeadershipAsync(1 + (round % 3), TimeSpan.FromSeconds(5));
            Assert.All(await Task.WhenAll(calls), static it => it.EnsureSuccess());
            CommandResult<(ulong Index, ulong Stamp)> told = await cluster[2].As<Bank>().TellAsync();
            Assert.InRange(told.Reply.Index, last.Index + 1, told.Receipt.Coordinate.Index);
            Assert.InRange(told.Reply.Stamp, last.Stamp, told.Receipt.Stamp);
            last = told.Reply;
        }

        Assert.Equal(90, (await cluster[3].As<Bank>().BalancesAsync()).Value!["ann"]);
        _ = await AssertEqualAsync(cluster);
    }

    [SimulatedFact]
    public async Task A_command_is_later_than_all_that_were_acknowledged_before_it()
    {
        // Each part has a stamp, which takes the log ahead of the clock, as a former leader's faster clock would.
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Bank(), replicas: 1);
        IGroup<Bank> bank = cluster[1].As<Bank>();
        for (int round = 0; round < 3; round++)
        {
            ulong before = (await bank.ImportAsync(6000, clears: true, fails: false)).Receipt.Stamp;
            Assert.InRange((await bank.TellAsync()).Reply.Stamp, before + 1, ulong.MaxValue);
        }
    }

    [SimulatedFact]
    public async Task A_query_changes_nothing()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Bank(), replicas: 1);
        IGroup<Bank> bank = cluster[1].As<Bank>();
        _ = await bank.TellAsync();
        string before = (await bank.DescribeAsync()).Value!;

        Assert.Equal(-1, (await bank.MeddleAsync(adds: false)).Value);
        _ = await Assert.ThrowsAsync<InvalidOperationException>(() => bank.MeddleAsync(adds: true).AsTask());
        _ = Assert.Throws<InvalidOperationException>(() => bank.Machine.Balances());
        Assert.Equal(before, (await bank.DescribeAsync()).Value);
    }

    private static IdempotencyKey KeyOf(int number) => IdempotencyKey.Of($"{number}", TimeSpan.FromMinutes(1));

    private static async Task<string> AssertEqualAsync(RowCluster cluster)
    {
        HashSet<string> states = [];
        foreach (uint replica in cluster.Replicas)
        {
            _ = states.Add((await cluster[replica].As<Bank>().DescribeAsync()).Value!);
        }

        await Ambient.Delay(TimeSpan.FromSeconds(10));
        cluster.AssertHealthy();
        return Assert.Single(states);
    }
}
