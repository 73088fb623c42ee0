using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Two-phase commit under failures.</summary>
public sealed class CommitScenarioTests
{
    [Fact]
    public void A_single_group_transaction_is_one_log_entry_with_its_reads() => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        await bank.Cluster.DelayAsync(60_000);
        long before = bank.Entries;
        TransactionResult result = await user.Store.RunAsync(async transaction =>
        {
            transaction.Put("b", await transaction.GetAsync("a"));
            transaction.Put("c", Bytes(await transaction.ScanAsync(new("a", "g")).CountAsync()));
        });
        await bank.Cluster.DelayAsync(100);

        Assert.Equal(before + 1, bank.Entries);
        Assert.Equal(bank.GroupOf("a").Index, Assert.Single(result.Certificate!.Participants).Index);
        Assert.Equal(2, Number(await user.Store.GetAsync("c")));
    });

    [Fact]
    public void The_certificate_names_the_entries_and_the_reply_precedes_the_cleanup() => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        Transaction transaction = await BeginTransferAsync(user);
        var entries = new List<EntryCoordinate>();
        bank.Cluster.Served = (_, reply) =>
            entries.Add(new(reply.Coordinate.Group, reply.Coordinate.LeaderEpoch, reply.Coordinate.Index));
        TransactionResult result = await transaction.CommitAsync();

        Assert.Equal(2, bank.Locks);
        Assert.Equal(3, entries.DistinctBy(static entry => entry.Group).Count());
        Assert.Equivalent(entries, result.Certificate!.Participants, strict: true);
        Assert.Equal(entries[^1], result.Certificate.Decision);
        await bank.Cluster.UntilAsync(() => bank.Locks + bank.Unfinished + user.Store.Resolver.Cleanups == 0);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Compose_TX01_A_coordinator_killed_at_any_step_blocks_nobody_and_commits_all_or_nothing(bool bySweep) =>
        RunEachStep(12, async (bank, step) =>
        {
            (FakeUser victim, FakeUser other) = (await bank.NewUserAsync(), await bank.NewUserAsync());
            Transaction transaction = await BeginTransferAsync(victim);
            bool wasCommitSent = false;
            Func<bool> wasReached = bank.AtStep(victim, step, _ => bank.Cluster.Kill(victim.Process));
            bank.Cluster.Served += (call, _) => wasCommitSent |=
                call.From == victim.Process && call.Storage?.Operation == StoreOperation.Commit;
            _ = transaction.CommitAsync().AsTask();
            await bank.Cluster.DelayAsync(150);

            if (bySweep)
            {
                _ = other.Store.SweepPeriodicallyAsync(CancellationToken.None);
                await bank.Cluster.UntilAsync(() => bank.Locks + bank.Unfinished == 0);
            }

            TimeSpan start = bank.Now;
            AssertCommitted(await other.Store.RunAsync(TransferAsync));
            Assert.InRange(bank.Now - start, TimeSpan.Zero, LockResolver.LockTimeout + TimeSpan.FromMilliseconds(100));
            Assert.Equal(
                wasCommitSent ? Outcome.Committed : Outcome.Refused,
                (await other.Store.ResolveAsync(transaction.Id)).Outcome);
            await bank.AssertSettledAsync(wasCommitSent ? 2 : 1);
            return wasReached();
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Compose_TX02_A_leader_change_at_any_step_commits_once(bool keepsEntry) =>
        RunEachStep(12, async (bank, step) =>
        {
            FakeUser user = await bank.NewUserAsync();
            Transaction transaction = await BeginTransferAsync(user);
            Func<bool> wasReached = bank.AtStep(
                user,
                step,
                _ => bank.Cluster.DataGroups.ToList().ForEach(static group => group.ChangeLeader()),
                keepsEntry ? CallFault.DropReply : CallFault.DropRequest);

            AssertCommitted(await transaction.CommitAsync());
            await bank.AssertSettledAsync(1);
            return wasReached();
        });

    [Fact]
    public void Compose_TX03_A_participant_without_a_quorum_aborts_and_frees_the_others() => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        Transaction transaction = await BeginTransferAsync(user);
        bank.GroupOf("t").IsDown = true;

        AssertRefused(StoreRefusalCode.Unavailable, await transaction.CommitAsync());
        await bank.Cluster.UntilAsync(() => bank.Locks == 0);
        bank.GroupOf("t").IsDown = false;
        await bank.AssertSettledAsync(0);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Compose_TX03_Nobody_guesses_while_the_decision_has_no_quorum(bool isApplied) => Run(async bank =>
    {
        (FakeUser user, FakeUser reader) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        Transaction transaction = await BeginTransferAsync(user);
        TestGroup anchor = bank.GroupOf("a");
        bank.Fail(user, StoreOperation.Commit, isApplied ? CallFault.DropReply : CallFault.DropRequest);
        Task<TransactionResult> commit = transaction.CommitAsync().AsTask();
        await bank.Cluster.DelayAsync(150);
        anchor.IsDown = true;

        Assert.Equal(Outcome.Unknown, (await commit).Outcome);
        Assert.Equal(Outcome.Unknown, (await reader.Store.ResolveAsync(transaction.Id)).Outcome);
        await AssertThrowsAsync(StoreRefusalCode.Unavailable, async () => await reader.Store.GetAsync("k"));
        AssertCommitted(await reader.Store.PutAsync("l", Bytes(1)));
        anchor.IsDown = false;
        Assert.Equal(isApplied, (await reader.Store.ResolveAsync(transaction.Id)).IsCommitted);
        await bank.AssertSettledAsync(isApplied ? 1 : 0);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Compose_TX04_A_prepare_that_arrives_after_the_abort_is_harmless(bool isEvicted) =>
        RunCostly(async bank =>
        {
            FakeUser user = await bank.NewUserAsync();
            Transaction transaction = await BeginTransferAsync(user);
            bank.Fail(user, StoreOperation.Prepare, CallFault.Hold);
            AssertRefused(StoreRefusalCode.Unavailable, await transaction.CommitAsync());
            await bank.Cluster.DelayAsync(isEvicted ? 601_000 : 100);
            AssertCommitted(await user.Store.PutAsync("b", Bytes(1)));
            await bank.Cluster.DeliverHeldAsync();

            Assert.Equal(2, bank.Locks);
            Assert.Equal(isEvicted, bank.GroupOf("a").Data.Store.State.Decisions.Find(transaction.Id.Value) is null);
            TimeSpan start = bank.Now;
            Assert.Equal(100, Number(await user.Store.GetAsync("k")));
            Assert.InRange((bank.Now - start).TotalMilliseconds, 0, 20);
            await bank.AssertSettledAsync(0);
        });

    [Fact]
    public void Compose_TX04_A_commit_that_arrives_after_the_abort_is_refused() => Run(async bank =>
    {
        (FakeUser victim, FakeUser reader) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        await bank.KillBeforeAsync(victim, await BeginTransferAsync(victim), StoreOperation.Commit, CallFault.Hold);
        Assert.Equal(100, Number(await reader.Store.GetAsync("k")));
        await bank.Cluster.DeliverHeldAsync();
        await bank.AssertSettledAsync(0);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Compose_TX05_Repeating_the_decision_or_any_other_request_changes_nothing(bool isReversed) =>
        Run(async bank =>
        {
            (FakeUser user, FakeUser other) = (await bank.NewUserAsync(), await bank.NewUserAsync());
            Transaction transaction = user.Store.Begin();
            Array.ForEach(Accounts, account => transaction.Put(account, Bytes(account == "a" ? 80 : 110)));
            var sent = new List<TestCall>();
            bank.Cluster.Served = (call, _) => sent.AddRange(call.From == user.Process ? [call] : []);
            TransactionResult first = await transaction.CommitAsync();
            await bank.Cluster.DelayAsync(150);
            bank.Cluster.Served = null;
            AssertCommitted(await other.Store.RunAsync(TransferAsync));
            await bank.Cluster.DelayAsync(150);

            Assert.Equal(6, sent.Count);
            foreach (TestCall call in isReversed ? Enumerable.Reverse(sent) : sent)
            {
                Assert.Equal(GroupOutcome.Applied, (await bank.Cluster.SendAsync(call)).Outcome);
            }

            await bank.AssertSettledAsync(2);
            TransactionResult again = await other.Store.ResolveAsync(first.Id);
            Assert.Equal(first.Certificate!.Participants, again.Certificate!.Participants);
            Assert.Equal(3, bank.GroupOf("k").Data.Store.State.Versions.Chains.Find("k")!.Value.Versions.Count);
        });

    [Theory]
    [InlineData("split anchor")]
    [InlineData("split participant")]
    [InlineData("merge")]
    public void Compose_TX08_A_transaction_commits_across_a_split_or_merge_at_any_step(string change) =>
        RunEachStep(6, async (bank, step) =>
        {
            FakeUser user = await bank.NewUserAsync();
            Transaction transaction = await BeginTransferAsync(user);
            Assert.Equal(1, await transaction.ScanAsync(new("i", "o")).CountAsync());
            MapClient map = bank.Cluster[1].Map;
            Task<MapResult>? move = null;
            int sent = 0;

            // From the step on, the user is cut off until the move has ended. The step's own request gets through.
            bank.Cluster.Intercept = call =>
            {
                if (call.From != user.Process || call.Storage is null || sent++ != step)
                {
                    return call.From == user.Process && move is { IsCompleted: false }
                        ? CallFault.DropRequest
                        : CallFault.None;
                }

                move = change == "merge"
                    ? map.MergeAsync("h", 2, default)
                    : map.SplitAsync(change == "split anchor" ? "a" : "k", 2, null, default);
                return CallFault.DropReply;
            };
            AssertCommitted(await transaction.CommitAsync());
            await bank.Cluster.DelayAsync(150);

            Assert.Equal(MapOutcome.Completed, move is null ? MapOutcome.Completed : (await move).Outcome);
            await bank.AssertSettledAsync(1);
            AssertCommitted(await user.Store.ResolveAsync(transaction.Id));
            return move is not null;
        });

    [Fact]
    public void Compose_TX08_Read_locks_and_snapshots_move_with_their_keys() => Run(async bank =>
    {
        (FakeUser victim, FakeUser other) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        Transaction transaction = victim.Store.Begin();
        transaction.Put("b", Bytes(await transaction.ScanAsync(new("i", "o")).CountAsync()));
        await bank.KillBeforeAsync(victim, transaction, StoreOperation.Commit, CallFault.Hold);
        StoreSnapshot snapshot = other.Store.OpenSnapshot();
        Assert.Null(await snapshot.GetAsync("m"));
        bank.Cluster.Create(new Placement(14, [1, 2, 3])).ClockOffset = TimeSpan.FromSeconds(-0.4);
        await bank.Cluster[1].Map.SplitAsync("l", 2, [1, 2, 3], default);

        AssertCommitted(await other.Store.PutAsync("m", Bytes(1)));
        await bank.Cluster.DeliverHeldAsync();
        AssertRefused(StoreRefusalCode.Aborted, await other.Store.ResolveAsync(transaction.Id));
        Assert.Null(await snapshot.GetAsync("m"));
    });

    [Fact]
    public void Compose_TX12_An_unknown_outcome_is_resolved_after_a_failover_and_a_move() => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        Transaction transaction = await BeginTransferAsync(user);
        bank.Cluster.Intercept = call => call.Storage?.Operation is StoreOperation.Commit or StoreOperation.Abort
            ? CallFault.DropReply
            : CallFault.None;
        TransactionResult unknown = await transaction.CommitAsync();
        bank.Cluster.Intercept = null;
        bank.GroupOf("a").ChangeLeader();
        await bank.Cluster[1].Map.SplitAsync("a", 2, null, default);

        Assert.Equal(Outcome.Unknown, unknown.Outcome);
        FakeUser restarted = await bank.NewUserAsync();
        TransactionResult resolved = await restarted.Store.ResolveAsync(TransactionId.Parse(unknown.Id.ToString()));
        Transaction retry = restarted.Store.Begin(new() { Id = unknown.Id });
        Array.ForEach(Accounts, account => retry.Put(account, Bytes(account == "a" ? 80 : 110)));
        AssertCommitted(resolved);
        Assert.Equal(resolved.Certificate!.Decision, (await retry.CommitAsync()).Certificate!.Decision);
        await bank.AssertSettledAsync(1);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Compose_TX12_After_its_retention_an_outcome_is_unknown_and_never_wrong(bool byAge) => RunCostly(
        async bank =>
        {
            (FakeUser victim, FakeUser user) = (await bank.NewUserAsync(), await bank.NewUserAsync());
            Transaction transaction = await BeginTransferAsync(victim);
            await bank.KillBeforeAsync(victim, transaction, StoreOperation.Resolve);
            await OutliveAsync();

            // Its intents are unresolved, so the decision is still needed.
            AssertCommitted(await user.Store.ResolveAsync(transaction.Id));
            await bank.AssertSettledAsync(1);
            await OutliveAsync();
            Transaction retry = user.Store.Begin(new() { Id = transaction.Id });
            await TransferAsync(retry);
            TransactionResult[] results = [await user.Store.ResolveAsync(transaction.Id), await retry.CommitAsync()];
            Assert.All(results, static result =>
                Assert.Equal((Outcome.Unknown, StoreRefusalCode.Expired), (result.Outcome, result.Refusal.Code)));
            await bank.AssertSettledAsync(1);

            async Task OutliveAsync()
            {
                await bank.Cluster.DelayAsync(byAge ? 601_000 : 1);
                for (int i = 0; i < (byAge ? 1 : 9); i++)
                {
                    AssertCommitted(await user.Store.PutAsync("b", Bytes(i)));
                }
            }
        },
        limits: new StoreLimits { DecisionsMax = 8 });

    [Fact]
    public void Transactions_that_lock_in_opposite_orders_do_not_wait_for_the_timeout() => Run(async bank =>
    {
        (FakeUser first, FakeUser second) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        (Transaction one, Transaction two) = (first.Store.Begin(), second.Store.Begin());
        one.Put("b", Bytes(1));
        one.Put("l", Bytes(1));
        two.Put("l", Bytes(2));
        two.Put("b", Bytes(2));
        TimeSpan start = bank.Now;
        TransactionResult[] results = await Task.WhenAll(one.CommitAsync().AsTask(), two.CommitAsync().AsTask());

        Assert.InRange((bank.Now - start).TotalMilliseconds, 0, 100);
        Assert.Contains(results, static result => result.IsCommitted);
        Assert.Equal(await first.Store.GetAsync("b"), await first.Store.GetAsync("l"));
    });
}
