using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using Microsoft.Data.Sqlite;
using Xunit;
using static CoreEngine.Recipes.Tests.Outbox.OutboxCluster;

namespace CoreEngine.Recipes.Tests.Outbox;

/// <summary>One sink routes the keys "b" and "d" to a second database, and everything else to the first.</summary>
public sealed class SeveralDatabasesTests : IDisposable
{
    private static readonly OutboxOptions Compacting = Fast with { HorizonEvery = 1 };

    private readonly MailDatabase _first = new();
    private readonly MailDatabase _second = new();
    private readonly LocalLog _log = new();

    private ulong Restores => _log.Backlog.Read((_, history) => history.Rewinds);

    private int Pins => _log.Backlog.Read((_, history) => history.Pins.Count);

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(1, 10_000)]
    [InlineData(16, 10_000)]
    [InlineData(1, 1)]
    [InlineData(16, 4)]
    public async Task No_restore_is_reported_while_the_databases_overtake_each_other(int concurrency, int retained)
    {
        var random = new Random(39);
        List<string> texts = [];
        for (int term = 0; term < 8; term++)
        {
            string keys = term % 4 is 1 or 2 ? "abbdd" : "aaccb";
            string[] emitted = [.. Enumerable.Range(texts.Count, 10).Select(i => $"{keys[random.Next(5)]}{i}")];
            texts.AddRange(emitted);
            _log.TakeOver();
            _log.Emit(emitted);
            await _log.LeadUntilAsync(CreateRouter(concurrency), Compacting with { RetainedEffects = retained });
        }

        AssertApplied(texts);
        Assert.Equal(0UL, Restores);
        Assert.True(Pins > 0);
    }

    [Fact]
    public async Task A_database_that_a_concurrent_call_has_identified_is_not_taken_for_restored()
    {
        _log.Emit("a1", "a2", "a3");
        await _log.LeadUntilAsync(CreateRouter(), Compacting);
        _log.TakeOver();
        _log.Emit("b1", "d1");
        DelegateSink router = CreateRouter();
        var compared = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

        // The answer for "b1" comes from before the second database was known, and arrives after "d1" was delivered.
        var delaying = new DelegateSink(async (batch, token) =>
        {
            await (batch is [{ Key: "d" }] ? compared.Task : Task.CompletedTask);
            DeliveryResult result = await router.DeliverAsync(batch, token);
            if (batch is [{ Key: "b" }] && compared.TrySetResult())
            {
                await UntilAsync(() => _log.Pending == 1);
            }

            return result;
        });
        await _log.LeadUntilAsync(delaying, Compacting, () => _log.Pending == 0 || Restores > 0);

        Assert.Equal(0UL, Restores);
        AssertApplied(["a1", "a2", "a3", "b1", "d1"]);
    }

    /// <summary>The first database has the higher count, and receives the empty batches.</summary>
    [SimulatedTheory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public async Task A_new_leader_repairs_a_restored_database_before_its_next_effect(bool isFirst, bool isEmpty)
    {
        MailDatabase restored = isFirst ? _first : _second;
        restored.Copy("mail", "empty");
        string[] texts = ["a1", "c1", "a2", "b1", "a3", "b2", "d1", "c2", "a4", "b3"];
        _log.Emit(texts[..4]);
        await _log.LeadUntilAsync(CreateRouter(), Compacting);
        restored.Copy("mail", "early");
        _log.Emit(texts[4..8]);
        await _log.LeadUntilAsync(CreateRouter(), Compacting);

        restored.Copy(isEmpty ? "empty" : "early", "mail");
        _log.TakeOver();
        _log.Emit(texts[8..]);
        await _log.LeadUntilAsync(CreateRouter(), Compacting, () => Restores == 1);
        await _log.LeadUntilAsync(CreateRouter(), Compacting);

        AssertApplied(texts);
        Assert.Equal(1UL, Restores);
    }

    [SimulatedTheory]
    [InlineData("a5", "b5")]
    [InlineData("b5", "a5")]
    public async Task Both_databases_are_repaired_whichever_is_reached_first(string next, string last)
    {
        _log.Emit("a1", "a2", "a3", "b1");
        await _log.LeadUntilAsync(CreateRouter(), Compacting);
        Array.ForEach([_first, _second], database => database.Copy("mail", "backup"));
        _log.Emit("b2", "a4", "b3", "b4");
        await _log.LeadUntilAsync(CreateRouter(), Compacting);

        Array.ForEach([_first, _second], database => database.Copy("backup", "mail"));
        _log.Emit(next, last);
        for (int epoch = 0; epoch < 3 && _log.Pending > 0; epoch++)
        {
            ulong before = Restores;
            await _log.LeadUntilAsync(CreateRouter(), Compacting, () => Restores > before || _log.Pending == 0);
        }

        AssertApplied(["a1", "a2", "a3", "a4", "a5", "b1", "b2", "b3", "b4", "b5"]);
    }

    [SimulatedFact]
    public async Task An_idle_leader_repairs_a_database_that_gets_no_empty_batches()
    {
        await using OutboxCluster cluster = await StartAsync();
        cluster.Dispatch(Route(_first.CreateSink(cluster.Id), _second.CreateSink(cluster.Id)), Compacting);
        await cluster.SendAsync("a1", "a2", "a3", "b1");
        _ = await cluster.DrainAsync();
        _second.Copy("mail", "backup");
        await cluster.SendAsync("b2", "a4");
        _ = await cluster.DrainAsync();

        _second.Copy("backup", "mail");

        OutboxStatus status = await cluster.UntilStatusAsync(now => now is { SinkRestores: 1, PendingEffects: 0 });
        AssertApplied(["a1", "a2", "a3", "a4", "b1", "b2"]);
        Assert.Null(status.Lost);
    }

    /// <summary>Later leaders use only the other database, until the lost effects are beyond the retention.</summary>
    [SimulatedTheory]
    [InlineData('a', 'b', 0)]
    [InlineData('a', 'b', 1)]
    [InlineData('b', 'a', 0)]
    [InlineData('b', 'a', 1)]
    public async Task A_new_leader_reports_what_a_quiet_database_has_lost(char quiet, char busy, int saved)
    {
        MailDatabase restored = quiet == 'a' ? _first : _second;
        for (int i = 0; i < 9; i++)
        {
            restored.Copy("mail", $"backup{i}");
            await LeadTermAsync($"{(i < 3 ? quiet : busy)}{i}");
        }

        Assert.Equal(0UL, Restores);
        restored.Copy($"backup{saved}", "mail");
        await LeadTermAsync($"{quiet}9");
        await LeadTermAsync();

        Assert.Equal(1UL, Restores);
        Assert.InRange(_log.Backlog.Read((_, history) => history.Lost.Count), 2 - saved, 6);
        Assert.Equal([$"{quiet}2", $"{quiet}9"], restored.Texts.Skip(saved));
    }

    [SimulatedTheory]
    [InlineData("acacacac", 0)]
    [InlineData("abcdefgh", 2)]
    public async Task Only_several_databases_are_pinned_and_each_once(string keys, int pins)
    {
        foreach (char key in keys)
        {
            await LeadTermAsync($"{key}1");
        }

        Assert.Equal(pins, Pins);
        Assert.Equal(2, _log.Backlog.Read((_, history) => history.Count));
        Assert.Equal(_log.Backlog.Digest, EffectBacklog.Parse(_log.Backlog.ToBytes()).Digest);
    }

    [SimulatedFact]
    public async Task A_typed_group_pins_on_every_replica_and_finds_a_loss_while_idle()
    {
        await using OutboxCluster cluster = await StartAsync(3);
        EffectBacklog[] backlogs = [.. cluster.Groups.Values.Select(it => ((IOutboxMachine)it.Machine).Backlog)];
        DelegateSink router = Route(_first.CreateSink(cluster.Id), _second.CreateSink(cluster.Id));
        _second.Copy("mail", "empty");
        cluster.Dispatch(router, Fast with { RetainedEffects = 2 });
        await cluster.SendAsync("a1");
        await cluster.SendAsync("b1", "b2");
        _ = await cluster.DrainAsync();
        await cluster.SendAsync("a2", "a3", "a4");
        _ = await cluster.DrainAsync();
        await Task.WhenAll(cluster.Dispatchers.Values.Select(dispatcher => dispatcher.DisposeAsync().AsTask()));

        _second.Copy("empty", "mail");
        cluster.Dispatch(router);

        _ = await cluster.UntilStatusAsync(now => now is { Lost: not null, PendingEffects: 0 });
        _second.AssertApplied("b2");
        await UntilAsync(() => backlogs.DistinctBy(backlog => backlog.Digest).Count() == 1);
    }

    /// <summary>The databases take turns, so a horizon that came with every second batch would miss one.</summary>
    [SimulatedFact]
    public async Task Every_database_is_compacted()
    {
        SqlEffectSink[] sinks = [_first.CreateSink(_log.Source.Cluster), _second.CreateSink(_log.Source.Cluster)];
        var router = new DelegateSink((batch, token) =>
            sinks[batch is [var only] ? only.Key[0] % 2 : 0].DeliverAsync(batch, token));
        using var lost = new CancellationTokenSource();
        Task leading = _log.LeadAsync(router, Fast with { HorizonEvery = 2 }, lost.Token);
        for (char key = 'A'; key < 'Y'; key++)
        {
            _log.Emit($"{key}1");
            await UntilAsync(() => _log.Pending == 0);
        }

        await lost.CancelAsync();
        await leading;
        Assert.All([_first, _second], database => Assert.Equal(12, database.Texts.Count));
        Assert.All([_first, _second], database => Assert.InRange(database.KeyRows, 1, 4));
    }

    /// <summary>Every call has a new sink object and a new connection string, or probes are refused.</summary>
    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task One_database_behind_an_unusual_wrapper_is_still_repaired(bool refusesProbes)
    {
        int calls = 0;
        DbConnection Connect()
        {
            using DbConnection model = _first.Connect();
            return new SqliteConnection(
                $"{model.ConnectionString};Default Timeout={100 + Interlocked.Increment(ref calls)}");
        }

        var wrapper = new DelegateSink((batch, token) => refusesProbes && batch.ProbedCount is not null
            ? new(new DeliveryResult(DeliveryStatus.Untrusted))
            : new SqlEffectSink(_log.Source.Cluster, 1, Connect, MailDatabase.InsertAsync).DeliverAsync(batch, token));
        _first.Copy("mail", "empty");
        _log.Emit("a1", "a2");
        await _log.LeadUntilAsync(wrapper, Compacting);
        Assert.Equal(0UL, Restores);

        _first.Copy("empty", "mail");
        _log.TakeOver();
        _log.Emit("a3");
        await _log.LeadUntilAsync(wrapper, Compacting, () => Restores == 1);
        await _log.LeadUntilAsync(wrapper, Compacting);
        _first.AssertApplied("a1", "a2", "a3");
    }

    public void Dispose()
    {
        _first.Dispose();
        _second.Dispose();
    }

    internal static DelegateSink Route(SqlEffectSink first, SqlEffectSink second, int concurrency = 1) =>
        new((batch, token) => (batch is [{ Key: "b" or "d" }] ? second : first).DeliverAsync(batch, token))
        {
            MaxConcurrency = concurrency,
        };

    private Task LeadTermAsync(params string[] texts)
    {
        ulong before = Restores;
        _log.TakeOver();
        _log.Emit(texts);
        return _log.LeadUntilAsync(
            CreateRouter(), Compacting with { RetainedEffects = 2 }, () => _log.Pending == 0 || Restores > before);
    }

    private DelegateSink CreateRouter(int concurrency = 1) =>
        Route(_first.CreateSink(_log.Source.Cluster), _second.CreateSink(_log.Source.Cluster), concurrency);

    private void AssertApplied(IReadOnlyList<string> texts)
    {
        _first.AssertApplied(texts.Where(text => text[0] is not ('b' or 'd')));
        _second.AssertApplied(texts.Where(text => text[0] is 'b' or 'd'));
    }
}
