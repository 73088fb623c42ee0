using System;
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

/// <summary>What a refused or cancelled call leaves behind.</summary>
public sealed class CleanupScenarioTests
{
    [Fact]
    public void A_refusal_while_the_anchor_is_down_frees_the_other_groups() => Run(async bank =>
    {
        (FakeUser user, FakeUser other) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        Transaction transaction = await BeginTransferAsync(user);
        Assert.Equal(1, await transaction.ScanAsync(new("i", "o")).CountAsync());
        bank.GroupOf("a").IsDown = true;

        AssertRefused(StoreRefusalCode.Unavailable, await transaction.CommitAsync());
        Assert.Equal(100, Number(await other.Store.GetAsync("k")));
        AssertCommitted(await other.Store.PutAsync("l", Bytes(1)));
        Assert.Equal(0, bank.Locks);
    });

    [Fact]
    public void Callers_that_met_a_lock_notice_its_release_while_the_anchor_is_down() => Run(async bank =>
    {
        (FakeUser user, FakeUser other) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        Transaction transaction = await BeginTransferAsync(user);
        bank.Fail(user, StoreOperation.Resolve, CallFault.Hold);
        bank.GroupOf("a").IsDown = true;
        AssertRefused(StoreRefusalCode.Unavailable, await transaction.CommitAsync());

        Task<byte[]?> read = other.Store.GetAsync("k").AsTask();
        await bank.Cluster.DelayAsync(20);
        Task<TransactionResult> write = other.Store.PutAsync("k", Bytes(100)).AsTask();
        await bank.Cluster.DelayAsync(200);
        Assert.False(read.IsCompleted || write.IsCompleted);
        await bank.Cluster.DeliverHeldAsync();

        Assert.Equal(100, Number(await read));
        AssertCommitted(await write);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_late_release_does_not_tear_another_commit_under_the_ID(bool savesId) => Run(async bank =>
    {
        // The IDs have no history, like those of 0.2.0. The next test has one.
        bank.Cluster.MapGroup.Term = 1;
        (FakeUser user, FakeUser other) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        Transaction first = await BeginTransferAsync(user);
        TransactionId? saved = savesId ? first.Id : null;
        bank.Fail(user, StoreOperation.Resolve, CallFault.Hold);
        bank.GroupOf("a").IsDown = true;
        TransactionResult refused = await first.CommitAsync();
        bank.GroupOf("a").IsDown = false;

        // The first coordinator's releases arrive between the second one's prepares and its commit.
        Transaction second = other.Store.Begin(new() { Id = saved ?? refused.Id });
        Array.ForEach(Accounts, account => second.Put(account, Bytes(account == "a" ? 80 : 110)));
        bank.Cluster.Served = (call, _) =>
        {
            if (call.Storage?.Operation == StoreOperation.Commit)
            {
                bank.Cluster.Watch(bank.Cluster.DeliverHeldAsync());
            }
        };
        AssertCommitted(await second.CommitAsync());
        Assert.Equal(refused.Id, first.Id);
        await bank.AssertSettledAsync(1);
    });

    [Theory]
    [InlineData(CallFault.None)]
    [InlineData(CallFault.Hold)]
    internal void A_refusal_frees_its_keys_although_the_ID_was_saved(CallFault release) => Run(async bank =>
    {
        (FakeUser user, FakeUser other) = await NewUsersWithHistoryAsync(bank);
        Transaction first = await BeginTransferAsync(user);
        TransactionId saved = first.Id;
        bank.Fail(user, StoreOperation.Resolve, release);
        bank.GroupOf("a").IsDown = true;
        TransactionResult refused = await first.CommitAsync();
        await bank.Cluster.DelayAsync(20);
        AssertRefused(StoreRefusalCode.Unavailable, refused);
        Assert.Equal((saved, release == CallFault.None), (refused.Id, bank.Locks == 0));

        // A release that is still on its way must not tear a second commit, which therefore aborts the ID.
        bank.GroupOf("a").IsDown = false;
        bank.Cluster.Served = (call, _) =>
        {
            if (call.Storage?.Operation == StoreOperation.Commit)
            {
                bank.Cluster.Watch(bank.Cluster.DeliverHeldAsync());
            }
        };
        TransactionResult second = await RepeatTransferAsync(other, saved, 80);
        Assert.Equal(release == CallFault.None, second.IsCommitted);
        await bank.AssertSettledAsync(second.IsCommitted ? 1 : 0);
    });

    [Fact]
    public void A_commit_repeated_at_any_step_has_one_outcome() => RunEachStep(6, async (bank, step) =>
    {
        (FakeUser user, FakeUser other) = await NewUsersWithHistoryAsync(bank);
        Transaction first = await BeginTransferAsync(user);
        TransactionId saved = first.Id;
        Task<TransactionResult>? repeat = null;
        Func<bool> wasReached = bank.AtStep(user, step, _ => repeat = RepeatTransferAsync(other, saved, 80));
        TransactionResult result = await first.CommitAsync();
        await bank.Cluster.DelayAsync(200);
        TransactionResult repeated = await (repeat ?? RepeatTransferAsync(other, saved, 80));

        Assert.Equal(result.Outcome, repeated.Outcome);
        Assert.True(!result.IsCommitted || result.Timestamp == repeated.Timestamp);
        AssertRefused(StoreRefusalCode.IdReused, await RepeatTransferAsync(other, saved, 81));
        await bank.AssertSettledAsync(result.IsCommitted ? 1 : 0);
        return wasReached();
    });

    [Fact]
    public void A_commit_that_meets_the_intents_of_its_repeat_reports_its_outcome() => Run(async bank =>
    {
        (FakeUser user, FakeUser other) = await NewUsersWithHistoryAsync(bank);
        Transaction first = await BeginTransferAsync(user);
        bank.Fail(other, StoreOperation.Resolve, CallFault.DropRequest);
        TransactionResult repeated = await RepeatTransferAsync(other, first.Id, 80);
        TransactionResult result = await first.CommitAsync();

        AssertCommitted(result);
        Assert.Equal(repeated.Timestamp, result.Timestamp);
        await bank.AssertSettledAsync(1);
    });

    [Fact]
    public void An_ID_that_was_saved_before_the_first_write_says_so() => Run(async bank =>
    {
        string text = (await bank.NewUserAsync()).Store.Begin().Id.ToString();
        FormatException error = Assert.Throws<FormatException>(() => TransactionId.Parse(text));
        Assert.Equal("(none)", text);
        Assert.Contains("after the first write", error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void A_commit_cancelled_at_any_step_frees_its_keys_at_once() => RunEachStep(6, async (bank, step) =>
    {
        FakeUser user = await bank.NewUserAsync();
        Transaction transaction = await BeginTransferAsync(user);
        using var cancellation = new CancellationTokenSource();
        Func<bool> wasReached = bank.AtStep(user, step, _ => cancellation.Cancel());
        Task<TransactionResult> commit = transaction.CommitAsync(cancellation.Token).AsTask();
        await bank.Cluster.DelayAsync(20);

        Assert.Equal(0, bank.Locks);
        Assert.True(commit.IsCanceled || (await commit).IsCommitted);
        await bank.AssertSettledAsync((await user.Store.ResolveAsync(transaction.Id)).IsCommitted ? 1 : 0);
        return wasReached();
    });

    [Fact]
    public void A_pin_is_removed_beyond_a_group_that_is_down() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        StoreSnapshot pinned = await store.PinSnapshotAsync(TimeSpan.FromHours(1));
        Assert.NotSame(bank.GroupOf(""), bank.GroupOf("z"));
        bank.GroupOf("").Refuses = RefusalCode.NoLeader;
        await pinned.DisposeAsync();
        Assert.Empty(bank.GroupOf("z").Data.Store.State.Pins);
    });

    [Fact]
    public void A_cancelled_pin_is_removed() => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        using var cancellation = new CancellationTokenSource();
        _ = bank.AtStep(user, 3, _ => cancellation.Cancel());
        Task pin = user.Store.PinSnapshotAsync(TimeSpan.FromHours(1), null, cancellation.Token).AsTask();
        await bank.Cluster.DelayAsync(20);

        Assert.True(pin.IsCanceled);
        Assert.Equal(0, bank.States.Sum(static state => state.Pins.Count));
    });

    private static async Task<(FakeUser, FakeUser)> NewUsersWithHistoryAsync(FakeBank bank)
    {
        bank.Cluster.MapGroup.Term = 1UL << 62;
        (FakeUser user, FakeUser other) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        Assert.NotEqual(0UL, user.Process.Router.History);
        return (user, other);
    }

    private static async Task<TransactionResult> RepeatTransferAsync(FakeUser user, TransactionId id, int anchor)
    {
        Transaction repeat = user.Store.Begin(new() { Id = id });
        Array.ForEach(Accounts, account => repeat.Put(account, Bytes(account == "a" ? anchor : 110)));
        return await repeat.CommitAsync();
    }
}
