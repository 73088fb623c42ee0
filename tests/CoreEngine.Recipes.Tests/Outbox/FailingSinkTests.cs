using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using Xunit;
using static CoreEngine.Recipes.Tests.Outbox.OutboxCluster;

namespace CoreEngine.Recipes.Tests.Outbox;

public class FailingSinkTests
{
    [SimulatedTheory]
    [InlineData(10, 1_000_000)]
    [InlineData(1000, 30)]
    public async Task Compose_FX04_A_sink_that_is_down_bounds_the_backlog_and_loses_nothing(int effects, int bytes)
    {
        OutboxLimits limits =
            new() { MaxEffects = effects, MaxBytes = bytes, HeadroomEffects = 3, HeadroomBytes = 9 };
        await using OutboxCluster cluster = await StartAsync(limits: limits);
        ConcurrentQueue<string> sent = [];
        int downFor = int.MaxValue;
        cluster.Dispatch(new DelegateSink(effect =>
        {
            if (Interlocked.Decrement(ref downFor) > 0)
            {
                return new(DeliveryStatus.Unavailable, "Connection refused.");
            }

            sent.Enqueue(effect.Text);
            return DeliveryResult.Applied;
        }));

        List<OutboxRefusal> refusals = [];
        foreach (string text in (string[])["a1", "a2", "a3", "a4"])
        {
            refusals.Add((await cluster.TrySendAsync(new("a", text, Copies: 3))).GetOutboxRefusal());
        }

        Assert.Equal([OutboxRefusal.None, OutboxRefusal.None, OutboxRefusal.None, OutboxRefusal.BacklogFull], refusals);
        Assert.Equal(4, (await cluster.TrySendAsync(new("a", "silent", Copies: 0))).Reply);
        await UntilAsync(() => Volatile.Read(ref downFor) < int.MaxValue - (3 * Fast.MaxAttempts));
        OutboxStatus status = await cluster.UntilStatusAsync(_ => true);
        Assert.Equal(new OutboxStatus { PendingEffects = 9, PendingBytes = 27 }, status);
        Assert.Equal("Connection refused.", cluster.Dispatchers[1].LastFailure);

        Volatile.Write(ref downFor, 0);
        _ = await cluster.DrainAsync();
        await cluster.SendAsync("a5");
        _ = await cluster.DrainAsync();
        Assert.Equal(["a1", "a1", "a1", "a2", "a2", "a2", "a3", "a3", "a3", "a5"], sent);
        Assert.Equal(["a1", "a2", "a3", "silent", "a5"], cluster.Groups[1].Machine.State);
    }

    [SimulatedFact]
    public async Task Compose_FX09_A_poisonous_effect_is_parked_and_blocks_only_its_key()
    {
        using var database = new MailDatabase();
        await using OutboxCluster cluster = await StartAsync();
        string[] poison = ["a2", "b1"];
        database.OnApply = effect => _ = poison.Contains(effect.Text) ? throw new FormatException("Bad\nmail.") : 0;
        await cluster.SendAsync("a1", "a2", "a3", "b1", "b2", "c1", "c2");
        cluster.Dispatch(database.CreateSink(cluster.Id));
        OutboxDispatcher outbox = cluster.Dispatchers[1];

        IReadOnlyList<ParkedEffect> parked = await cluster.ParkedAsync(2);
        await cluster.SendAsync("c3", "a4");
        _ = await cluster.UntilStatusAsync(status => status.PendingEffects == 5);
        database.AssertApplied("a1", "c1", "c2", "c3");
        Assert.Equal(["a", "b"], parked.Select(effect => effect.Key));
        Assert.All(parked, effect => Assert.Equal("FormatException: Bad mail.", effect.Reason));
        Assert.Equal(parked[1].Id, Assert.Single((await outbox.ListParkedAsync(parked[0].Id)).Value!).Id);

        poison = ["b1"];
        Assert.Equal(CommandStatus.Applied, (await outbox.RetryAsync(parked[0].Id)).Status);
        Assert.Equal(CommandStatus.Applied, (await outbox.DiscardAsync(parked[1].Id)).Status);
        Assert.Equal(CommandStatus.Rejected, (await outbox.DiscardAsync(parked[1].Id)).Status);
        Assert.Equal(CommandStatus.Rejected, (await outbox.RetryAsync("nonsense")).Status);
        _ = await cluster.DrainAsync();
        database.AssertApplied("a1", "a2", "a3", "a4", "b2", "c1", "c2", "c3");
    }

    [SimulatedFact]
    public async Task Effects_parked_during_an_outage_resume_by_themselves_but_a_rejected_one_stays()
    {
        await using OutboxCluster cluster = await StartAsync();
        bool isDown = true;
        int rejections = 0;
        cluster.Dispatch(
            new DelegateSink(effect => effect.Key == "r" ? new(DeliveryStatus.Rejected, $"No {++rejections}\uD800")
                : Volatile.Read(ref isDown) ? throw new InvalidOperationException("Down.")
                : DeliveryResult.Applied),
            Fast with { ParkedRetryInterval = TimeSpan.FromMilliseconds(10) });
        await cluster.SendAsync("r1", "a1", "a2", "b1");
        Assert.Equal([true, false, false], (await cluster.ParkedAsync(3)).Select(effect => effect.IsRejected));

        Volatile.Write(ref isDown, false);

        _ = await cluster.UntilStatusAsync(status => status.PendingEffects == 1);
        Assert.Equal(("No 1\uFFFD", 1), ((await cluster.ParkedAsync(1))[0].Reason, rejections));
    }

    [Fact]
    public async Task A_sink_that_blocks_and_ignores_cancellation_stops_neither_other_keys_nor_disposal()
    {
        using var release = new ManualResetEventSlim();
        await using OutboxCluster cluster = await StartAsync();
        int blocked = 0;
        cluster.Dispatch(
            new DelegateSink((batch, token) =>
            {
                if (batch[0].Key == "x")
                {
                    // If this thread started after the timeout, Register throws at once. The call must block even so.
                    _ = Record.Exception(
                        () => token.Register(() => throw new InvalidOperationException("A callback throws.")));
                    _ = Interlocked.Increment(ref blocked);
                    release.Wait(CancellationToken.None);
                }

                return new(DeliveryResult.Applied);
            }),
            Fast with { DeliveryTimeout = TimeSpan.FromMilliseconds(50), ParkedRetryInterval = Fast.MaxRetryDelay });

        await cluster.SendAsync("x1", "a1", "a2");
        _ = await cluster.UntilStatusAsync(status => status is { PendingEffects: 1, ParkedEffects: 1 });
        Assert.Contains("still running", (await cluster.ParkedAsync(1))[0].Reason, StringComparison.Ordinal);
        await cluster.Dispatchers[1].DisposeAsync().AsTask().Within(Limit);

        await UntilAsync(() => Volatile.Read(ref blocked) == 2);
        release.Set();
    }

    [SimulatedFact]
    public async Task Keys_are_delivered_concurrently_and_each_in_order()
    {
        await using OutboxCluster cluster = await StartAsync();
        var allInFlight = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        ConcurrentQueue<string> started = [];
        await cluster.SendAsync("a1", "a2", "b1", "c1", "b2");
        cluster.Dispatch(new DelegateSink(async (batch, _) =>
        {
            started.Enqueue(batch[0].Text);
            await allInFlight.Task;
            return DeliveryResult.Applied;
        }));

        await UntilAsync(() => started.Count >= 3);
        Assert.Equal(["a1", "b1", "c1"], started.Order());
        allInFlight.SetResult();
        _ = await cluster.DrainAsync();
        Assert.Equal(["a2", "b2"], started.Skip(3).Order());
    }
}
