// Goal: an operator can see a backlog, list and purge a key, and limit its share. Method: real engines in memory.
using System;
using System.Buffers;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using Xunit;
using static CoreEngine.Recipes.Tests.Outbox.OutboxCluster;

namespace CoreEngine.Recipes.Tests.Outbox;

public class OperationTests
{
    private static readonly OutboxLimits Shared =
        new() { MaxEffects = 20, HeadroomEffects = 1, MaxBytes = 1000, HeadroomBytes = 1, MaxKeyPercent = 25 };

    private static DelegateSink Rejecting => new(_ => new(DeliveryStatus.Rejected, "no such address"));

    [SimulatedFact]
    public async Task An_erasure_drops_delivered_effects_and_keeps_pending_ones()
    {
        using var database = new MailDatabase();
        await using OutboxCluster cluster = await StartAsync(3);
        cluster.Dispatch(database.CreateSink(cluster.Id));
        await cluster.SendAsync("a-delivered");
        Assert.Equal(1, (await cluster.DrainAsync()).RetainedEffects);
        await Task.WhenAll(cluster.Dispatchers.Values.Select(static it => it.DisposeAsync().AsTask()));
        await cluster.SendAsync("b-pending");

        _ = (await cluster.Groups[2].Group.EraseHistoryAsync()).EnsureSuccess();

        foreach (IGroup<IOutboxMachine> group in cluster.Groups.Values)
        {
            byte[]? backlog = (await group.QueryAsync(static it => it.Backlog.ToBytes())).Value;
            Assert.Equal(-1, backlog.AsSpan().IndexOf("a-delivered"u8));
        }

        cluster.Dispatch(database.CreateSink(cluster.Id));
        _ = await cluster.DrainAsync();
        Assert.Equal(["a-delivered", "b-pending"], database.Texts);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_follower_purges_a_full_backlog_of_one_key_without_sending_it()
    {
        await using OutboxCluster cluster = await StartAsync(3);
        for (int i = 0; i < 100; i++)
        {
            Assert.Equal(CommandStatus.Applied, (await cluster.TrySendAsync(new("a", "bad", 1000))).Status);
        }

        var sent = new ConcurrentDictionary<string, string>();
        cluster.Dispatch(new DelegateSink(effect => sent.GetOrAdd(effect.Certificate.Id, effect.Text) == "bad"
            ? new(DeliveryStatus.Rejected, "no")
            : DeliveryResult.Applied));
        _ = await cluster.UntilStatusAsync(status => status is { ParkedEffects: 1, Usage: >= 1 });
        Assert.Equal(OutboxRefusal.KeyFull, (await cluster.TrySendAsync(new("a", "a1"))).GetOutboxRefusal());

        await PurgeAsync(cluster.Dispatchers[(await cluster.LeaderAsync() % 3) + 1], "a");
        await cluster.SendAsync("a1", "b1");
        foreach (uint replica in cluster.Groups.Keys)
        {
            Assert.Equal(0, (await cluster.DrainAsync(replica)).ParkedEffects);
            Assert.Empty(cluster.Dispatchers[replica].Problems);
        }

        Assert.Equal(["a1", "b1", "bad"], sent.Values.Order(StringComparer.Ordinal));
    }

    [SimulatedFact]
    public async Task A_rewind_after_a_purge_sends_only_what_was_delivered()
    {
        using var database = new MailDatabase { OnApply = effect => Assert.NotEqual("a-bad", effect.Text) };
        await using OutboxCluster cluster = await StartAsync();
        cluster.Dispatch(database.CreateSink(cluster.Id));
        await cluster.SendAsync("b1");
        _ = await cluster.DrainAsync();
        database.Copy("mail", "backup");
        await cluster.SendAsync("a1", "a-bad", "a2", "b2");
        _ = await cluster.UntilStatusAsync(status => status is { PendingEffects: 2, ParkedEffects: 1 });
        await PurgeAsync(cluster.Dispatchers[1], "a");
        await cluster.SendAsync("a3");
        _ = await cluster.DrainAsync();

        database.Copy("backup", "mail");
        _ = await cluster.UntilStatusAsync(status => status is { SinkRestores: 1, PendingEffects: 0, Lost: null });
        database.AssertApplied("a1", "a3", "b1", "b2");

        // The purge must carry the new number of rewinds.
        await cluster.SendAsync("a-bad");
        await PurgeAsync(cluster.Dispatchers[1], "a");
        _ = await cluster.DrainAsync();
    }

    [SimulatedFact]
    public async Task Keys_are_ranked_listed_in_pages_and_purged_up_to_an_ID()
    {
        await using OutboxCluster cluster = await StartAsync(limits: Shared with { MaxKeyPercent = 100 });
        cluster.Dispatch(Rejecting);
        OutboxDispatcher outbox = cluster.Dispatchers[1];
        await cluster.SendAsync("b1", "a1", "b2", "a2", "a3", "c".PadRight(499));
        IReadOnlyList<ParkedEffect> parked = await cluster.ParkedAsync(3);

        Assert.Equal(
            ["c 1 500", "a 3 9", "b 2 6"], outbox.GetLargestKeys().Select(e => $"{e.Key} {e.KeyEffects} {e.KeyBytes}"));
        Assert.Equal("no such address", outbox.GetLargestKeys(1).Single().ParkedReason);
        IReadOnlyList<PendingEffect> page = await ListAsync("a", null, 2);
        Assert.Equal("a1 a2", Texts(page));
        Assert.Equal("a3", Texts(await ListAsync("a", page[1].Id)));
        Assert.Equal("a1 a2 a3", Texts(await ListAsync("a", parked[0].Id)));
        Assert.Empty(await ListAsync("unknown\uD800", null));

        Assert.Equal(CommandStatus.Rejected, (await outbox.PurgeAsync("b", page[1].Id)).Status);
        await PurgeAsync(outbox, "a", page[1].Id);
        Assert.Equal(CommandStatus.Rejected, (await outbox.PurgeAsync("b", page[1].Id)).Status);
        Assert.Equal("a3", Texts(await ListAsync("a", page[0].Id)));
        Assert.Equal(CommandStatus.Rejected, (await outbox.PurgeAsync("a", page[1].Id)).Status);
        Assert.Equal(CommandStatus.Rejected, (await outbox.PurgeAsync("unknown")).Status);
        Assert.Equal((4, 509), (outbox.GetLocalStatus().PendingEffects, outbox.GetLocalStatus().PendingBytes));

        _ = await Assert.ThrowsAsync<ArgumentException>("throughId", () => outbox.PurgeAsync("a", "1-2-3"));
        _ = await Assert.ThrowsAsync<ArgumentNullException>(() => outbox.PurgeAsync(null!));
        _ = await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => ListAsync("a", null, 10_001));
        _ = Assert.Throws<ArgumentOutOfRangeException>(() => outbox.GetLargestKeys(0));

        async Task<IReadOnlyList<PendingEffect>> ListAsync(string key, string? after, int limit = 100) =>
            (await outbox.ListPendingAsync(key, after, limit)).Value!;

        static string Texts(IEnumerable<PendingEffect> effects) =>
            string.Join(' ', effects.Select(effect => System.Text.Encoding.UTF8.GetString(effect.Payload.Span)));
    }

    [SimulatedFact]
    public async Task With_default_limits_a_key_that_fills_the_backlog_stops_only_its_own_commands()
    {
        await using OutboxCluster cluster = await StartAsync();
        for (int i = 0; i < 100; i++)
        {
            Assert.Equal(CommandStatus.Applied, (await cluster.TrySendAsync(new("a", "a", 1000))).Status);
        }

        Assert.Equal(OutboxRefusal.KeyFull, (await cluster.TrySendAsync(new("a", "more"))).GetOutboxRefusal());
        Assert.Equal(OutboxRefusal.BacklogFull, (await cluster.TrySendAsync(new("a", "unnamed"))).GetOutboxRefusal());
        Assert.Equal(101, (await cluster.TrySendAsync(new("b", "b1"))).Reply);
    }

    [SimulatedFact]
    public async Task A_key_at_its_share_is_refused_before_Apply_and_the_others_continue()
    {
        await using OutboxCluster cluster = await StartAsync(3, Shared);
        cluster.Dispatch(Rejecting);
        await cluster.SendAsync("a1", "a2", "a3", "a4", "c".PadRight(249));
        Assert.Equal(CommandStatus.Applied, (await cluster.TrySendAsync(new("a", "beyond", 3))).Status);

        Assert.Equal(OutboxRefusal.KeyFull, (await cluster.TrySendAsync(new("a", "by count"))).GetOutboxRefusal());
        Assert.Equal(OutboxRefusal.KeyFull, (await cluster.TrySendAsync(new("c", "by bytes"))).GetOutboxRefusal());
        Assert.Equal(7, (await cluster.TrySendAsync(new("b", "b1"))).Reply);
        Assert.Equal(8, (await cluster.TrySendAsync(new("a", "unnamed"))).Reply);
        Assert.Contains(cluster.Dispatchers[1].Problems, text => text.Contains("hold 25%", StringComparison.Ordinal));

        await PurgeAsync(cluster.Dispatchers[1], "a");
        await cluster.SendAsync("a5");
    }

    [Fact]
    public void A_share_travels_with_its_command_and_holds_in_a_raw_backlog_after_a_snapshot()
    {
        var bytes = new ArrayBufferWriter<byte>();
        new CommandFormat<int>(new PlainJson<int>(), Shared).Serialize(7, bytes);
        var reader = new CommandFormat<int>(new PlainJson<int>(), new());
        Assert.Equal("016F7574626F78" + "061914E807010137", Convert.ToHexString(bytes.WrittenSpan));
        Assert.Equal(Shared, reader.Deserialize(bytes.WrittenSpan).Limits);
        Assert.All([0, 101], n => Assert.Throws<ArgumentException>(() => new Mailer(new() { MaxKeyPercent = n })));

        var backlog = new EffectBacklog();
        Assert.Equal(OutboxRefusal.None, backlog.Emit(new(1, 1, 0), Shared, new Effect("\uD800", new byte[247])));
        backlog = EffectBacklog.Parse(backlog.ToBytes());
        Effect[] effects = [new("b", default), new("\uD800", default)];
        Assert.Equal(OutboxRefusal.KeyFull, backlog.Emit(new(2, 1, 0), Shared, effects));
        Assert.Equal(1, backlog.Read((pending, _) => pending.Count));
    }

    [Fact]
    public void An_age_counts_from_the_command_and_is_no_part_of_the_replicated_state()
    {
        var old = new LocalLog { Stamp = (ulong)Ambient.UtcNow.AddDays(-1).ToUnixTimeMilliseconds() << 16 };
        var ahead = new LocalLog { Stamp = ulong.MaxValue };
        old.Emit("a1");
        ahead.Emit("a1");

        Assert.InRange(AgeOf(old.Backlog).TotalHours, 24, 25);
        Assert.Equal(TimeSpan.Zero, AgeOf(ahead.Backlog));
        Assert.InRange(AgeOf(EffectBacklog.Parse(old.Backlog.ToBytes())).TotalHours, 0, 1);
        Assert.Equal(old.Backlog.ToBytes(), ahead.Backlog.ToBytes());
        Assert.Equal(old.Backlog.Digest, ahead.Backlog.Digest);

        static TimeSpan AgeOf(EffectBacklog backlog) => backlog.Read((pending, _) => pending.HeadOf("a")!.Age);
    }

    [SimulatedFact]
    public async Task Gauges_follow_the_backlog_have_no_key_and_end_with_the_dispatcher()
    {
        await using var cluster = new OutboxCluster(await InMemoryCluster.StartAsync(1));
        cluster.Groups[1] =
            (await cluster.Engines[1].OpenGroupAsync("gauged", new Mailer(Shared), GroupOptions.Raft())).As<Mailer>();
        cluster.Dispatch(Rejecting);
        await cluster.SendAsync("a1", "a2");
        _ = await cluster.ParkedAsync(1);
        await UntilAsync(() => Measure().GetValueOrDefault("oldest.age") > 0);

        Dictionary<string, double> values = Measure();
        Assert.Equal((2, 6, 0.1, 1), (values["effects"], values["size"], values["usage"], values["parked"]));
        await cluster.Dispatchers[1].DisposeAsync();
        Assert.Empty(Measure());
    }

    [SimulatedFact]
    public async Task The_problem_of_an_overdue_effect_names_its_key()
    {
        await using OutboxCluster cluster = await StartAsync();
        cluster.Dispatch(
            new DelegateSink(_ => new(DeliveryStatus.Unavailable) { RetryAfter = TimeSpan.FromHours(1) }),
            Fast with { OverdueAfter = TimeSpan.FromMilliseconds(1) });
        await cluster.SendAsync("a1");

        await UntilAsync(() => cluster.Dispatchers[1].Problems.Count > 0);

        Assert.Contains("Its key is \"a\"", cluster.Dispatchers[1].Problems.Single(), StringComparison.Ordinal);
    }

    [Fact]
    public void Quoted_text_stays_on_one_line_and_is_bounded()
    {
        Assert.Equal("\"a\\r\\n\\\"\\u001B\\u2028é\"", OutboxMonitor.Quote("a\r\n\"\u001b\u2028é"));
        Assert.InRange(OutboxMonitor.Quote(new string('x', 255) + "😀" + new string('x', 9999)).Length, 258, 270);
    }

    /// <summary>An attempt that ends as Unknown may have purged the key, so that the next is rejected.</summary>
    private static async Task PurgeAsync(OutboxDispatcher outbox, string key, string? throughId = null)
    {
        List<CommandStatus> results = [];
        await UntilAsync(async () =>
        {
            results.Add((await outbox.PurgeAsync(key, throughId)).Status);
            return results[^1] is CommandStatus.Applied or CommandStatus.Rejected;
        });
        Assert.Contains(results, status => status is CommandStatus.Applied or CommandStatus.Unknown);
    }

    private static Dictionary<string, double> Measure()
    {
        const string Prefix = "coreengine.outbox.";
        Dictionary<string, double> values = [];
        using var listener = new MeterListener();
        listener.InstrumentPublished = static (instrument, self) =>
        {
            if (instrument.Meter.Tags?.Contains(new("outbox", "gauged")) == true)
            {
                self.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<double>((instrument, value, tags, _) =>
        {
            if (tags is [("replica.id", "1"), ("group.name", "gauged")])
            {
                values.Add(instrument.Name[Prefix.Length..], value);
            }
        });
        listener.Start();
        listener.RecordObservableInstruments();
        return values;
    }
}
