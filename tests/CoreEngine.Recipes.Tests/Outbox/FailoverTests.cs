using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using Xunit;
using static CoreEngine.Recipes.Tests.Outbox.OutboxCluster;

namespace CoreEngine.Recipes.Tests.Outbox;

public class FailoverTests
{
    /// <summary>The steps are before, inside and after each transaction, and before and after each acknowledgement
    /// commits. The loop ends with the first run that has fewer steps than the one to die at.</summary>
    [SimulatedFact]
    public async Task Compose_FX01_A_dispatcher_killed_at_any_step_leaves_each_effect_applied_once()
    {
        string[] texts = ["a1", "b1", "a2", "c1", "a3", "b2"];
        OutboxOptions options = Fast with { HorizonEvery = 1 };
        int fatal = 0;
        for (bool wasKilled = true; wasKilled;)
        {
            using var database = new MailDatabase();
            using var killed = new CancellationTokenSource();
            var log = new LocalLog();
            log.Emit(texts);
            int left = ++fatal;
            log.Step = () =>
            {
                if (Interlocked.Decrement(ref left) == 0)
                {
                    killed.Cancel();
                }

                killed.Token.ThrowIfCancellationRequested();
            };
            database.OnApply = _ => log.Step();
            SqlEffectSink sql = database.CreateSink(log.Source.Cluster, batchSize: 2);
            var sink = new DelegateSink(async (batch, token) =>
            {
                log.Step();
                DeliveryResult result = await sql.DeliverAsync(batch, token);
                log.Step();
                return result;
            })
            { MaxBatchSize = 2, MaxConcurrency = 1 };

            await log.LeadUntilAsync(sink, options, () => killed.IsCancellationRequested || log.Pending == 0);
            wasKilled = killed.IsCancellationRequested;
            log.Step = () => { };
            log.TakeOver();
            await log.LeadUntilAsync(sql, options);
            database.AssertApplied(texts);
        }

        Assert.InRange(fatal, 15, 100);
    }

    /// <summary>The zombie holds an effect that the next leader's operator discards, so only the fence can stop it.
    /// </summary>
    [Fact]
    public async Task Compose_FX02_A_dispatcher_paused_past_its_takeover_is_fenced()
    {
        using var database = new MailDatabase();
        await using OutboxCluster cluster = await StartAsync(replicas: 3);
        SqlEffectSink sql = database.CreateSink(cluster.Id);
        var paused = new TaskCompletionSource<EffectBatch>(TaskCreationOptions.RunContinuationsAsynchronously);
        var resumed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var verdict = new TaskCompletionSource<DeliveryResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.Dispatch(new DelegateSink(async (batch, token) =>
        {
            if (!paused.TrySetResult(batch))
            {
                ulong stale = (await paused.Task)[0].Certificate.FencingToken;
                return batch is not [{ Text: "a1" } effect] ? await sql.DeliverAsync(batch, token)
                    : new(effect.Certificate.FencingToken > stale ? DeliveryStatus.Rejected : DeliveryStatus.Fenced);
            }

            await resumed.Task;
            verdict.SetResult(await sql.DeliverAsync(batch, CancellationToken.None));
            return await verdict.Task;
        }));

        await cluster.SendAsync("a1");
        EffectCertificate zombie = (await paused.Task.Within(Limit))[0].Certificate;
        cluster.Engines.Partition(await cluster.LeaderAsync());
        await UntilAsync(() => cluster.Groups.Values.Any(group => group.Group.Status.Term > zombie.FencingToken));
        cluster.Engines.Heal();
        string id = (await cluster.ParkedAsync(1))[0].Id;
        await UntilAsync(async () =>
            (await cluster.Dispatchers[1].DiscardAsync(id)).Status is CommandStatus.Applied or CommandStatus.Rejected);
        await cluster.SendAsync("b1");
        _ = await cluster.DrainAsync();
        resumed.SetResult();

        Assert.Equal(DeliveryStatus.Fenced, (await verdict.Task.Within(Limit)).Status);
        Assert.Equal(zombie.Id, id);
        Assert.True(sql.FencedBatches >= 1);
        database.AssertApplied("b1");
    }

    [SimulatedFact]
    public async Task Compose_FX03_An_effect_whose_reply_is_lost_is_sent_again_and_applied_once()
    {
        using var database = new MailDatabase();
        await using OutboxCluster cluster = await StartAsync();
        SqlEffectSink sql = database.CreateSink(cluster.Id);
        ConcurrentDictionary<string, int> deliveries = [];
        cluster.Dispatch(new DelegateSink(async (batch, token) =>
        {
            DeliveryResult result = await sql.DeliverAsync(batch, token);
            return batch is [{ } effect] && deliveries.AddOrUpdate(effect.Certificate.Id, 1, (_, n) => n + 1) == 1
                ? throw new TimeoutException("The reply was lost.")
                : result;
        })
        { MaxConcurrency = 1 });

        await cluster.SendAsync("a1", "a2", "b1");
        _ = await cluster.DrainAsync();

        database.AssertApplied("a1", "a2", "b1");
        Assert.Equal([2, 2, 2], deliveries.Values);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Compose_FX06_The_effect_of_a_truncated_entry_never_leaves()
    {
        await using OutboxCluster cluster = await StartAsync(replicas: 3);
        ConcurrentQueue<string> sent = [];
        cluster.Dispatch(new DelegateSink(effect =>
        {
            sent.Enqueue(effect.Text);
            return DeliveryResult.Applied;
        }));
        await cluster.SendAsync("a1");
        _ = await cluster.DrainAsync();

        uint old = await AppendOnIsolatedLeaderAsync(cluster, new Mail("x", "truncated"));
        uint other = (old % 3) + 1;
        _ = await cluster.TrySendAsync(new("a", "a2"), other);
        _ = await cluster.DrainAsync(other);
        Assert.DoesNotContain("truncated", sent);
        cluster.Engines.Heal();
        _ = await cluster.DrainAsync(old);

        Assert.Equal(["a1", "a2"], sent.Distinct());
        Assert.Equal(["a1", "a2"], cluster.Groups[old].Machine.State);
    }

    [SimulatedFact]
    public async Task A_leader_whose_clock_is_years_ahead_delays_no_later_delivery()
    {
        using var database = new MailDatabase();
        var log = new LocalLog { Stamp = (ulong)Ambient.UtcNow.AddYears(10).ToUnixTimeMilliseconds() << 16 };
        SqlEffectSink sink = database.CreateSink(log.Source.Cluster);
        log.Emit("a1", "b1");
        database.OnApply = _ => throw new FormatException();
        await log.LeadUntilAsync(sink, Fast, () => log.Backlog.Read((pending, _) => pending.ParkedCount) == 2);

        database.OnApply = null;
        log.TakeOver();
        log.Emit("a2");
        await log.LeadUntilAsync(sink, Fast with { ParkedRetryInterval = Fast.RetryDelay });

        database.AssertApplied("a1", "a2", "b1");
    }

    /// <summary>Returns the replica that has the command in its log and no quorum.</summary>
    private static async Task<uint> AppendOnIsolatedLeaderAsync(OutboxCluster cluster, Mail mail)
    {
        while (true)
        {
            uint leader = await cluster.LeaderAsync();
            IGroup<Mailer> group = cluster.Groups[leader];
            cluster.Engines.Partition(leader);
            ulong before = group.Group.Frontiers.Appended;
            Task<CommandResult<int>> proposal = group.ProposeAsync(mail).AsTask();
            await UntilAsync(() => group.Group.Frontiers.Appended > before || proposal.IsCompleted);
            if (group.Group.Frontiers.Appended > before)
            {
                return leader;
            }

            // It stepped down first.
            cluster.Engines.Heal();
        }
    }
}
