using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using Xunit;
using static CoreEngine.Recipes.Tests.Outbox.OutboxCluster;

namespace CoreEngine.Recipes.Tests.Outbox;

/// <summary>One database outlives several histories of a group.</summary>
public class SinkHistoryTests
{
    private const ulong First = 1UL << 50;
    private const ulong Step = 1UL << 20;

    private static readonly OutboxOptions Compacting = Fast with { HorizonEvery = 1 };

    /// <summary>The older backup is restored by mistake, and delivers to the keys that wait in the newer one.</summary>
    [SimulatedTheory]
    [InlineData(1UL)]
    [InlineData(First)]
    public async Task Effects_that_wait_in_a_backup_are_applied_once_after_other_histories_have_run(ulong term)
    {
        using var database = new MailDatabase();
        var log = new LocalLog { Term = term };
        SqlEffectSink sink = database.CreateSink(log.Source.Cluster, batchSize: 2);
        log.Emit("a1", "b1");
        byte[] older = log.Backlog.ToBytes();
        await log.LeadUntilAsync(sink, Compacting);
        log.Emit("a2", "c2");
        byte[] newer = log.Backlog.ToBytes();

        byte[][] starts = [older, new EffectBacklog().ToBytes(), newer, newer];
        for (int i = 0; i < starts.Length; i++)
        {
            log.TakeOver(starts[i]);
            log.Term = First + ((ulong)(i + 1) * Step);
            log.Emit([.. "abdefg".Select(key => $"{key}-{i}")]);
            await log.LeadUntilAsync(sink, Compacting);
        }

        string[] emitted = [.. Enumerable.Range(0, starts.Length).SelectMany(i => "abdefg".Select(k => $"{k}-{i}"))];
        Assert.Equal(emitted.Concat(["a1", "b1", "a2", "c2"]).Order(), database.Texts.Order());
    }

    /// <summary>The backup has delivered effects, and pending ones of which the old cluster then applies a part.
    /// </summary>
    [SimulatedFact]
    public async Task A_new_cluster_id_that_takes_over_the_rows_repeats_no_effect()
    {
        using var database = new MailDatabase();
        var log = new LocalLog { Term = First };
        log.Emit("a1", "b1");
        await log.LeadUntilAsync(database.CreateSink(log.Source.Cluster), Compacting);
        log.Emit("a2");
        byte[] continued = log.Backlog.ToBytes();
        log.Emit("a3", "c3");
        byte[] backup = log.Backlog.ToBytes();
        log.TakeOver(continued);
        await log.LeadUntilAsync(database.CreateSink(log.Source.Cluster), Fast);

        EffectSource old = log.Source;
        log.TakeOver(backup);
        (log.Term, log.Source) = (First + Step, new(new(7, 7), 1));
        (SqlEffectSink sink, DeliveryResult last) = (database.CreateSink(log.Source.Cluster), default);
        var watched = new DelegateSink(
            async (batch, _) => last = await sink.DeliverAsync(batch, CancellationToken.None));
        await log.LeadUntilAsync(watched, Fast, () => last.Reason is not null || log.Pending == 0);
        Assert.Contains("former cluster ID", last.Reason, StringComparison.Ordinal);
        database.AssertApplied("a1", "a2", "b1");
        log.TakeOver();
        string rename = $"SET source_id = replace(source_id, '{old.Cluster}', '{log.Source.Cluster}')";
        _ = database.Column($"UPDATE coreengine_outbox_sources {rename}; UPDATE coreengine_outbox_keys {rename}");
        log.Emit("d4");
        await log.LeadUntilAsync(database.CreateSink(log.Source.Cluster), Compacting);
        database.AssertApplied("a1", "a2", "a3", "b1", "c3", "d4");
    }

    /// <summary>The database goes back with the cluster. A third history then applies more effects than it lacks.
    /// </summary>
    [SimulatedTheory]
    [InlineData(1UL, true)]
    [InlineData(First, true)]
    [InlineData(First, false)]
    public async Task Another_historys_effects_do_not_hide_that_the_database_was_restored(ulong term, bool isEmpty)
    {
        using var database = new MailDatabase();
        var log = new LocalLog { Term = term };
        SqlEffectSink sink = database.CreateSink(log.Source.Cluster);
        database.Copy("mail", "empty");
        log.Emit("a1");
        await log.LeadUntilAsync(sink, Compacting);
        database.Copy("mail", "early");
        log.Emit("a2", "b3");
        await log.LeadUntilAsync(sink, Compacting);
        byte[] backup = log.Backlog.ToBytes();

        database.Copy(isEmpty ? "empty" : "early", "mail");
        log.TakeOver(new EffectBacklog().ToBytes());
        log.Term = First + Step;
        log.Emit("a4", "b5", "n6", "n7");
        sink = database.CreateSink(log.Source.Cluster);
        await log.LeadUntilAsync(sink, Compacting);

        log.TakeOver(backup);
        log.Term = First + (2 * Step);
        await log.LeadUntilAsync(sink, Compacting, () => log.Pending > 0);
        await log.LeadUntilAsync(sink, Compacting);
        Assert.Equal(["a1", "a2", "a4", "b3", "b5", "n6", "n7"], database.Texts.Order());
    }

    [SimulatedFact]
    public async Task A_history_below_the_fence_is_told_and_loses_nothing_once_the_fence_is_reset()
    {
        using var database = new MailDatabase();
        var ahead = new LocalLog { Term = First + Step };
        SqlEffectSink sql = database.CreateSink(ahead.Source.Cluster, batchSize: 1);
        ahead.Emit("a1", "a2", "b1");
        await ahead.LeadUntilAsync(sql, Compacting);
        var behind = new LocalLog { Term = First };
        behind.Emit("a3", "c1");
        string? reason = null;
        var watched = new DelegateSink(async (batch, token) =>
        {
            DeliveryResult result = await sql.DeliverAsync(batch, token);
            reason = result.Status == DeliveryStatus.Fenced ? result.ShortReason : reason;
            return result;
        });

        await behind.LeadUntilAsync(watched, Compacting, () => reason is not null);
        Assert.EndsWith("set fence to 0 in coreengine_outbox_sources.", reason, System.StringComparison.Ordinal);
        _ = database.Column("UPDATE coreengine_outbox_sources SET fence = 0");
        await behind.LeadUntilAsync(sql, Compacting);
        Assert.Equal(["a1", "a2", "a3", "b1", "c1"], database.Texts.Order());
    }
}
