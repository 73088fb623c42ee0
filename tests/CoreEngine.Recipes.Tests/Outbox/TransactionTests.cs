using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using Xunit;

namespace CoreEngine.Recipes.Tests.Outbox;

// The outbox of a class whose commands run at the leader, on real engines.
public class TransactionTests
{
    private static readonly GroupOptions Trimming = new() { Snapshots = new SnapshotOptions { KeptLogBytes = 0 } };

    [SimulatedFact]
    public async Task Every_replica_stores_the_leaders_effects_and_none_of_a_failed_command()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync();
        IReadOnlyDictionary<uint, Group> groups = await engines.OpenGroupAsync("bills", static () => new Biller());
        List<string> texts = [];
        foreach (IGroup<Biller> billing in groups.Values.Select(static it => it.As<Biller>()))
        {
            texts.Add((await billing.BillAsync("a", 1, false)).EnsureSuccess().Reply);
            Assert.Equal(CommandStatus.Rejected, (await billing.BillAsync("a", 2, true)).Status);
        }

        foreach (Group group in groups.Values)
        {
            Assert.Equal(3, (await group.As<Biller>().CountAsync("a")).Value);
            Assert.Equal(texts, Pending(group).Select(static it => it.Effect.Text));
            Assert.Equal(Pending(groups[1]).Select(Id), Pending(group).Select(Id));
        }
    }

    [SimulatedFact]
    public async Task A_full_outbox_refuses_only_commands_that_emit_and_leaves_their_keys_unused()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        IGroup<Biller> billing = await OpenAsync(engines, new Biller(new() { MaxEffects = 10 }));

        // They run in one job, so none is committed when the last is decided.
        CommandResult<string>[] results =
            await Task.WhenAll(Enumerable.Range(0, 30).Select(_ => billing.BillAsync("a", 1, false).AsTask()));
        Assert.Equal(10, results.Count(static it => it.Status == CommandStatus.Applied));
        var key = IdempotencyKey.Of(Guid.NewGuid(), TimeSpan.FromHours(1));
        CommandResult<string> full = await billing.BillAsync("a", 1, false, key);
        Assert.Equal((CommandStatus.Refused, OutboxRefusal.BacklogFull), (full.Status, full.GetOutboxRefusal()));
        Assert.True(full.Receipt.Refusal.IsTransient);
        _ = (await billing.BillAsync("a", 0, false)).EnsureSuccess();
        Assert.Equal(11, (await billing.CountAsync("a")).Value);

        await using var dispatcher = new OutboxDispatcher(engines[1], billing.Group, Sink([]), OutboxCluster.Fast);
        await UntilAsync(() => dispatcher.GetLocalStatus().PendingEffects == 0);
        _ = (await billing.BillAsync("a", 1, false, key)).EnsureSuccess();
    }

    [SimulatedFact]
    public async Task A_key_at_its_share_is_refused_without_KeyOf()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        IGroup<Biller> billing = await OpenAsync(engines, new Biller(new() { MaxEffects = 100, MaxKeyPercent = 5 }));
        CommandResult<string>[] results =
            await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => billing.BillAsync("a", 1, false).AsTask()));
        Assert.Equal(3, results.Count(static it => it.GetOutboxRefusal() == OutboxRefusal.KeyFull));
        Assert.Equal(5, (await billing.CountAsync("a")).Value);
        _ = (await billing.BillAsync("b", 1, false)).EnsureSuccess();
    }

    [SimulatedFact]
    public async Task With_default_limits_one_key_cannot_fill_the_outbox_for_all()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        IGroup<Biller> billing = await OpenAsync(engines, new Biller());
        _ = (await billing.BillAsync("a", 210_000, false)).EnsureSuccess();
        Assert.Equal(OutboxRefusal.KeyFull, (await billing.BillAsync("a", 1, false)).GetOutboxRefusal());
        _ = (await billing.BillAsync("b", 49_999, false)).EnsureSuccess();
        _ = (await billing.BillAsync("c", 50_001, false)).EnsureSuccess();
        Assert.Equal(OutboxRefusal.BacklogFull, (await billing.BillAsync("d", 1, false)).GetOutboxRefusal());
    }

    [SimulatedFact]
    public async Task A_snapshot_keeps_the_backlog_and_later_reports_apply_to_it()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        IGroup<Biller> billing = await OpenAsync(engines, new Biller());
        _ = (await billing.BillAsync("a", 3, false)).EnsureSuccess();
        Assert.True((await billing.Group.SnapshotAsync()).IsTaken);
        _ = (await billing.BillAsync("b", 1, false)).EnsureSuccess();
        string[] before = [.. Pending(billing.Group).Select(Id)];

        _ = await engines.RestartAsync(1);
        billing = await OpenAsync(engines, new Biller());
        Assert.Equal(1, (await billing.CountAsync("b")).Value);
        Assert.Equal(before, Pending(billing.Group).Select(Id));
        await using (var dispatcher = new OutboxDispatcher(engines[1], billing.Group, Sink([]), OutboxCluster.Fast))
        {
            await UntilAsync(() => dispatcher.GetLocalStatus().PendingEffects == 0);
        }

        _ = await engines.RestartAsync(1);
        billing = await OpenAsync(engines, new Biller());
        Assert.Equal(1, (await billing.CountAsync("b")).Value);
        Assert.Empty(Pending(billing.Group));
    }

    [SimulatedFact]
    public async Task The_feed_gives_the_successful_commands_and_after_trimming_the_rows()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        IGroup<Biller> billing = await OpenAsync(engines, new Biller());
        _ = (await billing.BillAsync("a", 1, false)).EnsureSuccess();
        Assert.Equal(CommandStatus.Rejected, (await billing.BillAsync("b", 1, true)).Status);
        await using var dispatcher = new OutboxDispatcher(engines[1], billing.Group, Sink([]), OutboxCluster.Fast);
        await UntilAsync(() => dispatcher.GetLocalStatus().PendingEffects == 0);

        List<FeedItem> items = await billing.Group.ReadFeedAsync(follow: false).ToListAsync();
        Assert.Equal(
            ["a"],
            items.Select(static item => OutboxFeed.TryGetCommand(item.Command, out ReadOnlyMemory<byte> command)
                && Biller.Methods.Bill.TryRead(command.Span, out var call) ? call.Customer : null).OfType<string>());

        Assert.True((await billing.Group.SnapshotAsync()).IsTaken);
        await UntilAsync(() => billing.Group.Frontiers.Trimmed > 1);
        await using IAsyncEnumerator<FeedItem> feed = billing.Group.ReadFeedAsync().GetAsyncEnumerator();
        Assert.True(await feed.MoveNextAsync());
        var state = (Biller)await OutboxFeed.ReadStateAsync(feed.Current.Snapshot!, static () => new Biller());
        Assert.Equal((1, 0), (state.Count("a"), state.Count("b")));
    }

    [SimulatedFact]
    public async Task A_deterministic_outbox_keeps_its_effects_and_positions_when_it_moves()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync();
        Dictionary<uint, Group> groups = new(await engines.OpenGroupAsync("bills", static () => new FormerNotifier()));
        _ = (await groups[1].As<FormerNotifier>().NotifyAsync("a")).EnsureSuccess();
        Assert.True((await groups[1].SnapshotAsync()).IsTaken);
        string first = Id(Pending(groups[1])[0]);
        for (uint replica = 1; replica <= 3; replica++)
        {
            Engine restarted = await engines.RestartAsync(replica);
            groups[replica] = await restarted.OpenGroupAsync("bills", new Notifier(), new());
            await NotifyAsync(groups[replica]);
        }

        await UntilAsync(() => groups.Values.All(static it => it.As<Notifier>().Machine.RowState!.HasBegun));
        await NotifyAsync(groups[1]);
        await UntilAsync(() => groups.Values.All(static it => Pending(it).Length == 5));
        Assert.All(groups.Values, it => Assert.Equal(first, Id(Pending(it)[0])));

        ConcurrentQueue<string> texts = [];
        uint leader = await groups[1].WaitForLeaderAsync();
        await using var dispatcher = new OutboxDispatcher(engines[leader], groups[leader], Sink(texts));
        await UntilAsync(() => groups.Values.All(static it => Pending(it) is []));
        Assert.Equal(["1", "2", "3", "4", "5"], texts);
        await NotifyAsync(groups[2]);
        Assert.All(groups.Values, static it => Assert.Null(it.Fault));
    }

    [SimulatedFact]
    public async Task An_outbox_with_its_own_hash_moves_to_tables()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        IGroup<HashingReminder> former = await OpenAsync(engines, new HashingReminder());
        _ = (await former.RemindAsync("a")).EnsureSuccess();
        Assert.True((await former.Group.SnapshotAsync()).IsTaken);

        _ = await engines.RestartAsync(1);
        IGroup<Reminder> moved = await OpenAsync(engines, new Reminder());
        Assert.Equal(2, (await moved.RemindAsync("a")).Reply);
        Assert.True((await moved.Group.SnapshotAsync()).IsTaken);

        _ = await engines.RestartAsync(1);
        moved = await OpenAsync(engines, new Reminder());
        Assert.Equal(3, (await moved.RemindAsync("a")).Reply);
        Assert.Equal(3, Pending(moved.Group).Length);
    }

    [SimulatedFact]
    public async Task A_rise_of_the_version_emits_once_even_into_a_full_outbox()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        OutboxLimits limits = new() { MaxEffects = 2 };
        _ = (await (await OpenAsync(engines, new Biller(limits))).BillAsync("a", 2, false)).EnsureSuccess();
        _ = await engines.RestartAsync(1);
        IGroup<Biller> billing = await OpenAsync(engines, new Biller(limits, version: 1));
        _ = (await billing.BillAsync("a", 0, false)).EnsureSuccess();
        Assert.Equal(["a", "a", "version"], Pending(billing.Group).Select(static it => it.Key));
    }

    [SimulatedFact]
    public async Task A_new_group_without_tables_may_emit_at_its_first_version()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        IGroup<Notifier> notifier = await OpenAsync(engines, new Notifier(version: 1));
        await NotifyAsync(notifier.Group);
        Assert.Equal(["version", "a"], Pending(notifier.Group).Select(static it => it.Key));
    }

    [Fact]
    public async Task Deliveries_are_recorded_while_a_command_blocks()
    {
        using SemaphoreSlim entered = new(0), release = new(0);
        await using InMemoryCluster engines =
            await InMemoryCluster.StartAsync(1, static it => it with { ProposalTimeout = TimeSpan.FromMinutes(5) });
        var biller = new Biller(hook: customer => _ = customer == "slow" && entered.Release() == 0 && release.Wait(-1));
        IGroup<Biller> billing = await OpenAsync(engines, biller);
        _ = (await billing.BillAsync("a", 3, false)).EnsureSuccess();
        Task<CommandResult<string>> slow = billing.BillAsync("slow", 1, false).AsTask();
        await entered.WaitAsync();

        await using var dispatcher = new OutboxDispatcher(engines[1], billing.Group, Sink([]), OutboxCluster.Fast);
        await UntilAsync(() => dispatcher.GetLocalStatus().PendingEffects == 0);
        _ = release.Release();
        _ = (await slow).EnsureSuccess();
    }

    [SimulatedFact]
    public async Task Only_a_command_can_emit_in_a_group()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        IGroup<Biller> billing = await OpenAsync(engines, new Biller());
        _ = Assert.Throws<InvalidOperationException>(() => billing.Machine.EmitNow("a"));
        _ = await Assert.ThrowsAsync<InvalidOperationException>(async () => await billing.QueryAsync(static it =>
        {
            it.EmitNow("a");
            return 0;
        }));
    }

    [SimulatedFact]
    public async Task A_direct_call_emits_and_no_group_takes_that_instance()
    {
        var biller = new Biller();
        string text = biller.Bill("a");
        Assert.Equal([("a", text)], biller.GetEmittedEffects().Select(static it => (it.Key, it.Text)));
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        _ = await Assert.ThrowsAsync<ArgumentException>(() => OpenAsync(engines, biller));
    }

    private static async Task<IGroup<T>> OpenAsync<T>(InMemoryCluster engines, T machine)
        where T : class, IStateMachine => (await engines.OpenGroupAsync("bills", () => machine, Trimming))[1].As<T>();

    private static Task NotifyAsync(Group group)
    {
        var key = IdempotencyKey.Of(Guid.NewGuid(), TimeSpan.FromHours(1));
        return UntilAsync(async () =>
            (await group.As<Notifier>().NotifyAsync("a", key)).Status == CommandStatus.Applied);
    }

    private static StoredEffect[] Pending(Group group) =>
        group.As<IOutboxMachine>().Machine.Backlog
            .Read(static (pending, _) => pending.All.OrderBy(static it => it.Position).ToArray());

    private static string Id(StoredEffect effect) => $"{effect.Position} {effect.Effect.Text}";

    private static DelegateSink Sink(ConcurrentQueue<string> texts) => new(effect =>
    {
        texts.Enqueue(effect.Text);
        return DeliveryResult.Applied;
    });
}
