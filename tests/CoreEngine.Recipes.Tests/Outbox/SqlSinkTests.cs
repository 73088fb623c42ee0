using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Recipes.Outbox;
using Xunit;
using static CoreEngine.Recipes.Tests.Outbox.OutboxCluster;

namespace CoreEngine.Recipes.Tests.Outbox;

public class SqlSinkTests
{
    private static readonly OutboxOptions Compacting = Fast with { HorizonEvery = 1 };

    [SimulatedFact]
    public async Task Compose_FX05_A_forged_or_foreign_certificate_is_refused_and_changes_nothing()
    {
        IReadOnlyList<GroupKeys> keys = Ed25519Keys.Generate(1);
        using var database = new MailDatabase();
        await using OutboxCluster cluster = await StartAsync(options: _ => GroupOptions.Raft(keys[0]));
        await cluster.SendAsync("a1");
        _ = await cluster.Groups[1].Group.SnapshotAsync();
        CertifiedEffect real = null!;
        cluster.Dispatch(new DelegateSink(effect =>
        {
            real = effect;
            return DeliveryResult.Applied;
        }));
        _ = await cluster.DrainAsync();
        EffectCertificate issued = real.Certificate;
        EffectCertificate[] foreign =
        [
            issued with { Cluster = new ClusterId(9, 9) },
            issued with { Coordinate = issued.Coordinate with { Group = 2 } },
            issued with { FencingToken = 0 },
            issued with { FencingToken = ulong.MaxValue },
        ];
        EffectCertificate[] forged =
        [
            issued with { Proof = null },
            issued with { FencingToken = issued.FencingToken + 1 },
            issued with { Ordinal = 1 },
            issued with { Coordinate = issued.Coordinate with { Index = 99 } },
        ];
        SqlEffectSink sink = database.CreateSink(cluster.Id, keys: keys[0].Trusted);

        await AssertUntrustedAsync(database.CreateSink(cluster.Id), foreign.Select(c => real with { Certificate = c }));
        await AssertUntrustedAsync(sink, foreign.Concat(forged).Select(c => real with { Certificate = c }));
        await AssertUntrustedAsync(sink, [real with { Key = "b" }, real with { Payload = "a2"u8.ToArray() }]);
        await AssertUntrustedAsync(database.CreateSink(cluster.Id, keys: Ed25519Keys.Generate(1)[0].Trusted), [real]);

        EffectSource source = real.Certificate.Source;
        Assert.True(real.TryVerify(keys[0].Trusted, source.Cluster, source.Group, out _));
        Assert.False(real.TryVerify(keys[0].Trusted, source.Cluster, source.Group + 1, out _));
        Assert.Equal(DeliveryStatus.Applied, (await sink.DeliverAsync(new([real]), default)).Status);
        database.AssertApplied("a1");
    }

    /// <summary>One key stays parked while 300 others pass, and every batch is then replayed in a seeded order with its
    /// old horizon, under the current fence.</summary>
    [SimulatedFact]
    public async Task Compose_FX08_A_replay_applies_nothing_before_or_after_its_row_is_deleted()
    {
        using var database = new MailDatabase();
        var log = new LocalLog();
        SqlEffectSink sql = database.CreateSink(log.Source.Cluster);
        ConcurrentQueue<EffectBatch> applied = [];
        var sink = new DelegateSink(async (batch, token) =>
        {
            DeliveryResult result = await sql.DeliverAsync(batch, token);
            if (result.Status == DeliveryStatus.Applied)
            {
                applied.Enqueue(batch);
                Assert.Equal(DeliveryStatus.Applied, (await sql.DeliverAsync(batch, token)).Status);
            }

            return result;
        })
        { MaxBatchSize = 16, MaxConcurrency = 1 };
        database.OnApply = effect => _ = effect.Text == "p2" ? throw new FormatException() : 0;
        List<string> texts = ["p1", "p2", "p3"];
        log.Emit([.. texts]);
        for (int round = 0; round < 10; round++)
        {
            texts.AddRange(Enumerable.Range(0, 30).Select(i => $"{(char)(0x100 + (30 * round) + i)}1"));
            log.Emit([.. texts.TakeLast(30)]);
            await log.LeadUntilAsync(sink, Compacting, () => log.Pending == 2 && Parked(log) is not null);
            Assert.InRange(database.KeyRows, 1, 31);
        }

        await ReplayAsync();
        database.AssertApplied(texts.Except(["p2", "p3"]));
        database.OnApply = null;
        Assert.True(log.Apply(new ControlCommand.Unpark(Parked(log)!.Position, Discards: false)));
        await log.LeadUntilAsync(sink, Compacting);
        await ReplayAsync();
        database.AssertApplied(texts);

        async Task ReplayAsync()
        {
            EffectBatch[] batches = [.. applied];
            new Random(8).Shuffle(batches);
            foreach (EffectBatch batch in batches)
            {
                Assert.Equal(DeliveryStatus.Applied, (await sql.DeliverAsync(batch, default)).Status);
            }
        }
    }

    [SimulatedTheory]
    [InlineData(100, 0)]
    [InlineData(2, 3)]
    public async Task Compose_FX10_A_restored_database_gets_what_is_retained_and_the_rest_is_named(int kept, int lost)
    {
        using var database = new MailDatabase();
        await using OutboxCluster cluster = await StartAsync();
        ConcurrentDictionary<string, string> ids = [];
        database.OnApply = effect => ids[effect.Text] = effect.Certificate.Id;
        cluster.Dispatch(database.CreateSink(cluster.Id), Compacting with { RetainedEffects = kept });
        string[] texts = ["a1", "b1", "a2", "c1", "b2", "a3", "d1"];
        foreach (string text in texts)
        {
            await cluster.SendAsync(text);
            _ = await cluster.DrainAsync();
            if (text == "b1")
            {
                database.Copy("mail", "backup");
            }
        }

        // With a new effect or without, the restore is found before anything is applied.
        database.Copy("backup", "mail");
        string[] later = lost == 0 ? ["a4"] : [];
        await cluster.SendAsync(later);

        OutboxStatus status = await cluster.UntilStatusAsync(now => now is { SinkRestores: 1, PendingEffects: 0 });
        database.AssertApplied([.. texts[..2], .. texts[(2 + lost)..], .. later]);
        Assert.Equal(lost == 0 ? null : new LostEffects(lost, ids["b1"], ids["b2"]), status.Lost);

        // The loss is a problem until an operator accepts exactly that one.
        OutboxDispatcher outbox = cluster.Dispatchers[1];
        Assert.Equal(CommandStatus.Rejected, (await outbox.AcceptLossAsync(ids["b1"])).Status);
        Assert.Equal(lost > 0, outbox.Problems.Any(it => it.Contains(ids["b2"], StringComparison.Ordinal)));
        Assert.Equal(lost > 0, (await outbox.AcceptLossAsync(ids["b2"])).Status == CommandStatus.Applied);
        Assert.Empty(outbox.Problems);
    }

    [SimulatedFact]
    public async Task A_cluster_restored_from_a_backup_repeats_no_effect_and_skips_no_new_one()
    {
        using var database = new MailDatabase();
        var log = new LocalLog();
        SqlEffectSink sink = database.CreateSink(log.Source.Cluster);
        log.Emit("z1");
        await log.LeadUntilAsync(sink, Compacting);
        log.Emit("a1", "b1");
        byte[] backup = log.Backlog.ToBytes();
        await log.LeadUntilAsync(sink, Compacting);
        log.Emit("c1");
        await log.LeadUntilAsync(sink, Compacting);
        Assert.Equal(1, database.KeyRows);

        log.TakeOver(backup);
        _ = log.Backlog.Emit(new(Index: 5, log.Term, 0), new(), new Effect("a", "a2"u8.ToArray()));
        await log.LeadUntilAsync(database.CreateSink(log.Source.Cluster, batchSize: 1), Compacting);

        database.AssertApplied("z1", "a1", "b1", "c1", "a2");
    }

    [SimulatedFact]
    public async Task More_waiting_keys_than_one_compaction_can_cover_are_all_applied()
    {
        using var database = new MailDatabase();
        var log = new LocalLog();
        SqlEffectSink sink = database.CreateSink(log.Source.Cluster);
        log.Emit("a1");
        await log.LeadUntilAsync(sink, Compacting);
        string[] texts = [.. Enumerable.Range(0, 1500).Select(i => $"{(char)(0x100 + i)}1")];

        log.Emit(texts);
        await log.LeadUntilAsync(sink, Compacting);

        database.AssertApplied(["a1", .. texts]);
    }

    /// <summary>The oldest keys are never delivered, so each needs a row before the horizon can pass it.</summary>
    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(0)]
    [InlineData(20_000)]
    public async Task The_key_table_stays_bounded_beside_a_large_backlog(int stuck)
    {
        const int Backlog = 20_000;
        using var database = new MailDatabase();
        var log = new LocalLog();
        var sink = new SqlEffectSink(log.Source.Cluster, 1, database.Connect, (_, _, _) => Task.CompletedTask);
        var databases = new SinkDatabases(log.Backlog, new(), log.Term);
        Queue<StoredEffect> queue = [];
        int emitted = 0;
        Emit(Backlog);
        queue = new(queue.Skip(stuck));
        for (int round = 0; round < 80; round++)
        {
            Emit(1000);
            List<StoredEffect> effects = [.. Enumerable.Range(0, 1000).Select(_ => queue.Dequeue())];
            (DeliveryResult result, _) = await databases.DeliverAsync(
                effects, Certify, async batch => (await sink.DeliverAsync(batch, default), null));
            Assert.Equal((DeliveryStatus.Applied, (round + 1) * 1000L), (result.Status, result.SinkCount));
            Assert.All(effects.Chunk(500), chunk => Assert.True(log.Apply(new ControlCommand.Report(
                new(log.Term, 0), 0, 0, [.. chunk.Select(e => new DeliveryReport(e.Position, result.SinkCount))]))));
            Assert.InRange(database.KeyRows, 1, (2 * stuck) + 5000);
        }

        void Emit(int count)
        {
            foreach (string key in Enumerable.Range(emitted, count).Select(i => $"order-{i}"))
            {
                log.Emit(new Effect(key, default));
                queue.Enqueue(log.Backlog.Read((pending, _) => pending.HeadOf(key)!));
            }

            emitted += count;
        }

        CertifiedEffect Certify(StoredEffect effect) => new(effect.Key, default, new(
            log.Source.Cluster, new(1, 0, log.Term, effect.Position.Index), effect.Position.Ordinal, log.Term, null));
    }

    private static StoredEffect? Parked(LocalLog log) =>
        log.Backlog.Read((pending, _) => pending.ParkedAfter(default).FirstOrDefault());

    private static async Task AssertUntrustedAsync(SqlEffectSink sink, IEnumerable<CertifiedEffect> effects)
    {
        foreach (CertifiedEffect effect in effects)
        {
            Assert.Equal(DeliveryStatus.Untrusted, (await sink.DeliverAsync(new([effect]), default)).Status);
        }
    }
}
