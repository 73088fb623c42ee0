using System;
using System.Buffers.Text;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Transactions;
using Xunit;

namespace CoreEngine.Hosting.Tests.Consistency;

/// <summary>Checks a context's levels, labels and text through the public API.</summary>
public sealed class ContextTests : IAsyncLifetime
{
    private static readonly ClusterId Cluster = new(1, 2);

    private InMemoryCluster _engines = null!;
    private Group _group = null!;
    private Document _document = null!;

    public async ValueTask InitializeAsync()
    {
        _engines = await InMemoryCluster.StartAsync(
            1, static options => options with { Cluster = Cluster, ProposalTimeout = TimeSpan.FromMinutes(1) });
        _group = (await _engines.OpenGroupAsync("tally", static () => new Tally()))[1];
        _document = await _engines[1].OpenDocumentAsync("likes", new DocumentOptions { Number = 7 });
    }

    public async ValueTask DisposeAsync() => await _engines.DisposeAsync();

    [Fact]
    public void A_client_without_a_position_reads_as_it_would_without_a_context() =>
        Assert.Equal(Read.Linearizable, new ConsistencyContext(Cluster).For(_group));

    [Fact]
    public void The_text_format_is_fixed()
    {
        var context = new ConsistencyContext(Cluster);
        context.Observe(new SessionToken(1, 2, 3, 300), Guarantee.CommittedLine);
        context.Observe(DocumentAt(7, [2, 1, 5, 0, 6]), Guarantee.DocumentWrite);
        context.ObserveStore(new SessionToken(9, 0, 4, 5), Guarantee.CommittedLine);
        byte[] id = new byte[ClusterId.Bytes];
        Cluster.Write(id);
        byte[] hash = System.Security.Cryptography.SHA256.HashData(id)[..8];

        Assert.Equal(
            [1, .. hash, 0, 3, 1, 9, 0, 4, 5, 2, 6, 7, 2, 1, 5, 0, 6, 4, 1, 2, 3, 0xAC, 2],
            Base64Url.DecodeFromChars(context.ToString()));
        Assert.Equal(context.ToString(), Next(context).ToString());
        Assert.Equal(Guarantee.Bottom, Next(context).Guarantee);
    }

    [SimulatedFact]
    public async Task The_label_covers_every_result_and_claims_nothing_across_objects()
    {
        var context = new ConsistencyContext(Cluster);
        Assert.Equal(Guarantee.Bottom, context.Guarantee);
        _ = context.Observe(await _group.ReadAsync(Read.Linearizable));
        Assert.Equal(Guarantee.LinearizableRead, context.Guarantee);
        _ = context.Observe(await _group.ReadAsync(context.For(_group)));
        Assert.Equal(Guarantee.SessionRead, context.Guarantee);

        context.Observe(At(2, 1), Guarantee.CommittedLine);
        Assert.Equal(Order.ReadYourWrites | Order.MonotonicReads, context.Guarantee.Order);
        Assert.Equal(Visibility.Fractured, context.Guarantee.Visibility);

        // A store has the same ID as its map group, and results without a position can be of any object.
        foreach (SessionToken token in (SessionToken[])[At(1, 1), default])
        {
            context = new ConsistencyContext(Cluster);
            context.ObserveStore(token, Guarantee.Top);
            context.Observe(token, Guarantee.Top);
            Assert.Equal((Scope.Range, Visibility.Fractured), (context.Guarantee.Scope, context.Guarantee.Visibility));
            Assert.False(context.Guarantee.Order.HasFlag(Order.OneOrder));
        }
    }

    [Fact]
    public void An_unknown_write_voids_the_label_and_keeps_the_position()
    {
        var context = new ConsistencyContext(Cluster);
        context.Observe(At(1, 5), Guarantee.CommittedLine);

        _ = context.Observe(new Receipt { Outcome = Outcome.Unknown });

        Assert.Equal(Guarantee.Bottom, context.Guarantee);
        Assert.Equal(Read.AtLeast(At(1, 5)), Next(context).For(_group));
    }

    [SimulatedFact]
    public async Task A_read_that_fell_back_weakens_the_label_and_keeps_the_position()
    {
        var context = new ConsistencyContext(Cluster);
        context.Observe(At(1, 1000), Guarantee.CommittedLine);

        Read level = context.For(_group).Within(TimeSpan.FromMilliseconds(1)).OrLocal();
        Assert.True(context.Observe(await _group.ReadAsync(level)).IsDegraded);

        Assert.Equal(Guarantee.LocalRead, context.Guarantee);
        Assert.Equal(Read.AtLeast(At(1, 1000)), Next(context).For(_group));
    }

    [SimulatedFact]
    public async Task A_change_follows_the_clients_earlier_ones_only_after_a_read_here()
    {
        DocumentCounter counter = _document.Counter("a");
        var first = new ConsistencyContext(Cluster);
        _ = first.Observe(await counter.AddAsync(1));
        _ = first.Observe(await counter.AddAsync(1));
        Assert.Equal(Guarantee.DocumentWrite, first.Guarantee);

        ConsistencyContext blind = Next(first);
        _ = blind.Observe(await counter.AddAsync(1));
        Assert.Equal(Order.None, blind.Guarantee.Order);

        ConsistencyContext careful = Next(first);
        _ = careful.Observe(await counter.ReadAsync(careful.For(_document)));
        _ = careful.Observe(await counter.AddAsync(1));
        Assert.Equal(Guarantee.DocumentWrite, careful.Guarantee);
    }

    [Fact]
    public void A_dropped_group_is_read_linearizably_until_a_current_result_replaces_it()
    {
        ConsistencyContext full = WithGroups(16);
        Assert.Equal(Read.AtLeast(At(1, 5)), Next(full).For(_group));
        full = WithGroups(17);
        Assert.Equal(Read.AtLeast(At(1, 5)), full.For(_group));

        ConsistencyContext context = Next(Next(full));
        context.Observe(At(1, 3), Guarantee.LocalRead);
        context.Observe(At(1, 3), Guarantee.KeyRead);
        _ = context.Observe(
            new Receipt { Outcome = Outcome.Committed, Coordinate = At(1, 3).Coordinate, IsRepeat = true });
        Assert.Equal(Read.Linearizable, context.For(_group));

        context.Observe(At(1, 6), Guarantee.LinearizableRead);
        Assert.Equal(Read.AtLeast(At(1, 6)), Next(context).For(_group));
    }

    [SimulatedFact]
    public async Task An_oversized_document_is_dropped_alone_and_later_reads_are_not_labelled_causal()
    {
        var first = new ConsistencyContext(Cluster);
        first.Observe(At(1, 5), Guarantee.CommittedLine);
        byte[] actors = [0x90, 3, .. Enumerable.Range(0, 400).SelectMany(static _ => new byte[] { 0, 1 })];
        first.Observe(DocumentAt(7, actors), Guarantee.DocumentSession);

        ConsistencyContext context = Next(first);
        Assert.Equal(Read.AtLeast(At(1, 5)), context.For(_group));
        Assert.Equal(DocumentRead.Quorum(1), context.For(_document));

        DocumentReceipt written = context.Observe(await _document.Counter("a").AddAsync(1));
        context = Next(context);
        Assert.Equal(new DocumentRead(written.Token, replicas: 1), context.For(_document));
        Reading<long> read = context.Observe(await _document.Counter("a").ReadAsync(context.For(_document)));
        Assert.Equal((Order.None, Order.None), (context.Guarantee.Order, read.Guarantee.Order));
    }

    [SimulatedTheory]
    [InlineData(false, null)]
    [InlineData(true, null)]
    [InlineData(false, 1)]
    public async Task A_dropped_document_is_read_from_enough_replicas(bool hasLaterPosition, int? copies)
    {
        await using var engines = await InMemoryCluster.StartAsync(3, static it => it with { Cluster = Cluster });
        Document[] documents = await Task.WhenAll(Enumerable.Range(1, 3).Select(async replica =>
            await engines[(uint)replica].OpenDocumentAsync("likes", new() { Number = 7, Copies = copies })));
        DocumentReceipt early = await documents[2].Counter("b").AddAsync(1, copies: 3);
        engines.Partition(copies == 1 ? 1u : 3u);
        var first = new ConsistencyContext(Cluster);
        Assert.Equal(Outcome.Acknowledged, first.Observe(await documents[0].Counter("a").AddAsync(5)).Outcome);
        for (byte other = 20; other < 36; other++)
        {
            first.Observe(DocumentAt(other, [1, 1, 5]), Guarantee.DocumentWrite);
        }

        ConsistencyContext context = Next(first);
        _ = hasLaterPosition ? context.Observe(early) : default;
        Assert.False((await documents[2].Counter("a").ReadAsync(context.For(documents[2]))).IsGranted);
        if (copies is null)
        {
            Assert.Equal(5, (await documents[1].Counter("a").ReadAsync(context.For(documents[1]))).Value);
        }

        engines.Heal();
        Assert.Equal(5, (await documents[2].Counter("a").ReadAsync(context.For(documents[2]))).Value);
    }

    [SimulatedFact]
    public async Task An_ordered_change_does_not_show_that_the_clients_earlier_ones_are_here()
    {
        var first = new ConsistencyContext(Cluster);
        DocumentReceipt written = first.Observe(await _document.Counter("a").AddAsync(1));

        ConsistencyContext context = Next(first);
        _ = context.Observe(written with { Outcome = Outcome.Committed });
        Assert.Equal(Order.None, context.Guarantee.Order);
    }

    [SimulatedFact]
    public async Task A_repeat_claims_no_longer_retention_than_its_key_has()
    {
        IGroup<Tally> tally = _group.As<Tally>();
        _ = await HostCluster.CommitAsync(tally, new Add("b"));
        Receipt first = (await tally.ProposeAsync(new Add("a"), KeyFor(TimeSpan.FromHours(1)))).Receipt;
        Receipt repeat = (await tally.ProposeAsync(new Add("a"), KeyFor(TimeSpan.FromDays(1)))).Receipt;

        Assert.Equal((3600u, true), (first.Guarantee.Idempotence.RetentionSeconds, repeat.IsRepeat));
        Assert.InRange(repeat.Guarantee.Idempotence.RetentionSeconds, 3000u, 3600u);

        static IdempotencyKey KeyFor(TimeSpan retention) => IdempotencyKey.Of("order"u8, retention);
    }

    [SimulatedFact]
    public async Task A_label_does_not_change_which_transaction_results_are_equal()
    {
        await using ShardedStore store = await ShardedStore.OpenAsync(_engines[1], "shop");
        TransactionResult result = await store.RunTransactionAsync(static _ => default);
        var expected = new TransactionResult { Outcome = Outcome.Committed, Timestamp = result.Timestamp };

        Assert.Equal((expected, expected.GetHashCode()), (result, result.GetHashCode()));
        Assert.NotEqual(expected with { Timestamp = result.Timestamp + 1 }, result);
    }

    [Fact]
    public void Tokens_of_concurrent_responses_join_in_either_order()
    {
        var older = new ConsistencyContext(Cluster);
        older.Observe(At(1, 3), Guarantee.CommittedLine);
        older.Observe(DocumentAt(7, [1, 1, 5]), Guarantee.DocumentWrite);
        ConsistencyContext newer = WithGroups(1);
        newer.Observe(DocumentAt(7, [1, 2, 6]), Guarantee.DocumentWrite);

        foreach (string text in (string[])[$"{older}.{newer}", $"{newer}.{older}"])
        {
            ConsistencyContext joined = Parse(text);
            Assert.Equal(Read.AtLeast(At(1, 5)), joined.For(_group));
            Assert.Contains("\u0007\u0002\u0001\u0005\0\u0006", Latin1(joined), StringComparison.Ordinal);
        }

        foreach (string text in (string[])[$"{older}.{WithGroups(17)}", $"{WithGroups(17)}.{older}"])
        {
            ConsistencyContext joined = Parse(text);
            Assert.Equal(Read.Linearizable, joined.For(_group));
        }

        Assert.False(older.TryJoin($"{newer}.x"));
        Assert.Equal(Read.AtLeast(At(1, 3)), older.For(_group));
    }

    [Fact]
    public void Concurrent_results_lose_no_position_and_another_cluster_is_rejected()
    {
        var context = new ConsistencyContext(Cluster);
        Parallel.For(1, 2001, index => context.Observe(At(1, (ulong)index), Guarantee.CommittedLine));
        Assert.Equal(Read.AtLeast(At(1, 2000)), context.For(_group));

        var foreign = new ConsistencyContext(new ClusterId(3, 4));
        Assert.Throws<ArgumentException>(() => foreign.For(_group));
        Assert.Throws<ArgumentException>(() => foreign.For(_document));
    }

    [Fact]
    public async Task A_future_document_token_is_refused_and_takes_little_memory()
    {
        await using var engines = await InMemoryCluster.StartAsync(
            1, static options => options with { Cluster = Cluster, ProposalTimeout = TimeSpan.FromSeconds(1) });
        Document document = await engines[1].OpenDocumentAsync("likes", new DocumentOptions { Number = 7 });
        byte[] highest = [0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0x3F];
        byte[] actor65534 = [0xFE, 0xFF, 3, .. highest];
        var sender = new ConsistencyContext(Cluster);

        long before = GC.GetAllocatedBytesForCurrentThread();
        sender.Observe(DocumentAt(7, [2, .. actor65534, 0, .. highest]), default);
        Assert.True(sender.TryJoin($"{sender}.{sender}"));
        DocumentRead laterHistory = sender.For(document);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 128 * 1024);

        DocumentToken unknownActor = (await document.Counter("a").ReadAsync()).Token
            .Join(DocumentAt(7, [2, .. actor65534, 0, .. highest]));
        Reading<long>[] reads = await Task.WhenAll(
            document.Counter("a").ReadAsync(laterHistory).AsTask(),
            document.Counter("a").ReadAsync(DocumentRead.AtLeast(unknownActor)).AsTask());
        Assert.Equal(RefusalCode.AnotherHistory, reads[0].Refusal.Code);
        Assert.Equal(RefusalCode.Behind, reads[1].Refusal.Code);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Forged_group_positions_end_and_a_real_one_is_served(bool isHotStuff)
    {
        var hotStuff = new HotStuffOptions { AllowUnauthenticatedPeers = true };
        await using var engines = await InMemoryCluster.StartAsync(
            4, static options => options with { Cluster = Cluster, ProposalTimeout = TimeSpan.FromMinutes(1) });
        Group[] groups = await Task.WhenAll(Ed25519Keys.Generate(1, 2, 3, 4).Select(async keys =>
            await engines[keys.Replica].OpenGroupAsync(
                "tally", new Tally(), isHotStuff ? GroupOptions.HotStuff(keys, hotStuff) : GroupOptions.Raft())));
        var context = new ConsistencyContext(Cluster);
        Receipt written = context.Observe(await HostCluster.CommitAsync(groups[0].As<Tally>(), new Add("a"))).Receipt;
        context = Next(context);
        Read level = context.For(groups[1]).Within(TimeSpan.FromMinutes(1));
        Assert.Equal(level, Next(context).For(groups[1]).Within(TimeSpan.FromMinutes(1)));
        Assert.True((await groups[1].ReadAsync(level)).Index >= written.Token.Index);

        ulong[] terms = [0, 1, written.Token.LeaderEpoch, ulong.MaxValue];
        foreach ((ulong term, ulong index) in terms.SelectMany(term => new[] { (term, 0UL), (term, ulong.MaxValue) }))
        {
            context = new ConsistencyContext(Cluster);
            context.Observe(new SessionToken(1, ulong.MaxValue, term, index), default);
            level = Next(context).For(groups[1]).Within(TimeSpan.FromMilliseconds(5));
            Assert.True(!(await groups[1].ReadAsync(level)).IsGranted || index == 0);
        }

        Assert.Null(groups[1].Fault);
    }

    [SimulatedFact]
    public async Task Future_positions_that_fill_the_queue_do_not_block_one_that_is_reached()
    {
        SessionToken reached = (await _group.ReadAsync(Read.Linearizable)).Token;
        Read future = Read.AtLeast(reached with { Index = ulong.MaxValue }).Within(TimeSpan.FromMinutes(1));
        List<Task<ReadResult>> waits = [.. Enumerable.Range(0, 4097).Select(_ => _group.ReadAsync(future).AsTask())];

        Assert.Equal(RefusalCode.QueueFull, (await await Task.WhenAny(waits)).Refusal.Code);
        Assert.True((await _group.ReadAsync(Read.AtLeast(reached))).IsGranted);
    }

    /// <summary>The context of the client's next request.</summary>
    private static ConsistencyContext Next(ConsistencyContext context)
    {
        Assert.InRange(context.ToString().Length, 1, 1024);
        return Parse(context.ToString());
    }

    private static ConsistencyContext Parse(string text)
    {
        var context = new ConsistencyContext(Cluster);
        Assert.True(context.TryJoin(text));
        return context;
    }

    private static string Latin1(ConsistencyContext context) =>
        System.Text.Encoding.Latin1.GetString(Base64Url.DecodeFromChars(context.ToString()));

    /// <param name="document">The document's ID.</param>
    /// <param name="vector">The count, then each actor's gap and sequence, as varints.</param>
    private static DocumentToken DocumentAt(byte document, byte[] vector)
    {
        Assert.True(DocumentToken.TryParse(Base64Url.EncodeToString([document, .. vector]), out DocumentToken token));
        return token;
    }

    private SessionToken At(uint group, ulong index) => new(group, 1, _group.Status.Term, index);

    /// <summary>Group 1 has the oldest position.</summary>
    private ConsistencyContext WithGroups(uint count)
    {
        var context = new ConsistencyContext(Cluster);
        for (uint group = 1; group <= count; group++)
        {
            context.Observe(At(group, 5), Guarantee.CommittedLine);
        }

        return context;
    }
}
