// Goal: a document works as its host sees it: changed at every replica at once, equal everywhere, durable, and honest
// about who has what. Method: three engines in this process, on loopback and real disks.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Documents;

public sealed class DocumentTests
{
    private static readonly DocumentOptions Carts = new() { Number = 7, ReportEvery = TimeSpan.FromMilliseconds(50) };

    [Fact]
    public async Task Changes_at_every_replica_become_one_state()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, patience.Token);
        await Task.WhenAll(carts.Select(async (cart, i) =>
        {
            for (int n = 0; n < 50; n++)
            {
                DocumentReceipt receipt = await cart.Counter("visits").AddAsync(1, 1, patience.Token);
                Assert.True(receipt.Outcome == Outcome.Acknowledged, receipt.ToString());
                _ = await cart.Set("cart").AddAsync($"item {i}.{n % 5}", 1, patience.Token);
            }
        }));
        DocumentToken all = default;
        foreach (Document cart in carts)
        {
            all = all.Join((await cart.Counter("visits").ReadAsync(default, patience.Token)).Token);
        }

        foreach (Document cart in carts)
        {
            Reading<long> visits = await cart.Counter("visits").ReadAsync(DocumentRead.AtLeast(all), patience.Token);
            Assert.True(visits.IsGranted, visits.Refusal.ToString());
            Assert.Equal(150, visits.Value);
            Reading<IReadOnlyList<string>> items = await cart.Set("cart").ReadAsync(default, patience.Token);
            Assert.Equal(15, items.Value!.Count);
        }

        string[] digests = [.. await Task.WhenAll(
            carts.Select(async cart => (await cart.StatusAsync(patience.Token)).Digest))];
        Assert.Single(digests.Distinct());
    }

    [Fact]
    public async Task A_change_on_all_media_is_seen_by_a_reader_elsewhere_and_survives_a_restart()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, patience.Token);
        DocumentReceipt receipt = await carts[0].Register("owner").SetAsync("Ada", 3, patience.Token);
        Assert.Equal((Outcome.Acknowledged, 3), (receipt.Outcome, receipt.Copies));
        Reading<string?> owner = await carts[2].Register("owner").ReadAsync(
            DocumentRead.AtLeast(receipt.Token), patience.Token);
        Assert.Equal("Ada", owner.Value);
        await cluster.StopAsync(3);
        await cluster.StartAsync(3);
        Document again = await cluster.Engine(3).OpenDocumentAsync("carts", Carts, patience.Token);
        Assert.Equal("Ada", (await again.Register("owner").ReadAsync(default, patience.Token)).Value);
        _ = await again.Register("owner").SetAsync("Grace", 3, patience.Token);
        Assert.Equal("Grace", (await carts[0].Register("owner").ReadAsync(default, patience.Token)).Value);
    }

    [SimulatedFact]
    public async Task Crdt_S18_a_key_that_became_two_things_at_once_keeps_both_and_says_so()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, patience.Token);
        DocumentReceipt[] receipts = await Task.WhenAll(
            carts[0].Map("ada").Register("visits").SetAsync("many", 1, patience.Token).AsTask(),
            carts[1].Map("ada").Counter("visits").AddAsync(5, 1, patience.Token).AsTask());
        var both = DocumentRead.AtLeast(receipts[0].Token.Join(receipts[1].Token));
        foreach (Document cart in carts)
        {
            DocumentMap map = cart.Map("ada");
            Assert.Equal(["Counter", "Register"], (await map.KindsAsync("visits", both, patience.Token)).Value);
            Assert.Equal(["visits"], (await map.KeysAsync(default, patience.Token)).Value);
            Assert.Equal("many", (await map.Register("visits").ReadAsync(default, patience.Token)).Value);
            Assert.Equal(5, (await map.Counter("visits").ReadAsync(default, patience.Token)).Value);
            Assert.Empty((await map.KindsAsync("nothing", default, patience.Token)).Value!);
            Assert.Empty((await cart.Map("nobody").KindsAsync("visits", default, patience.Token)).Value!);
        }
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task When_all_have_all_they_know_it_and_fall_silent()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, patience.Token);
        _ = await carts[0].Set("cart").AddAsync("apple", 3, patience.Token);
        _ = await carts[1].Set("cart").RemoveAsync("apple", 3, patience.Token);
        DocumentStatus before = new();
        DocumentStatus now = await carts[0].StatusAsync(patience.Token);
        while (!IsStable(now) || now.MessagesSent != before.MessagesSent || now.Objects > 0)
        {
            before = now;
            await Ambient.Delay(1500, patience.Token);
            now = await carts[0].StatusAsync(patience.Token);
        }

        Assert.Equal((0, 0, 0L), (now.Objects, now.Entries, now.Bytes));

        // The newest events of the control group itself are never part of what is stable.
        static bool IsStable(DocumentStatus status) => Writers(status.Stable) == Writers(status.Reflects);

        static string Writers(string vector) =>
            string.Join(',', vector.Trim('{', '}').Split(", ").Where(static part => !part.StartsWith("0:")));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_watcher_hears_what_changes_elsewhere_in_its_object_and_nothing_else()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, patience.Token);
        await using IAsyncEnumerator<DocumentNotice> heard = carts[1]
            .WatchAsync(carts[1].Map("ada"), patience.Token).GetAsyncEnumerator(patience.Token);
        ValueTask<bool> first = heard.MoveNextAsync();

        // Whatever is written before the watch has begun may be missed: until it is heard, it is written again.
        for (int i = 0; !first.IsCompleted; i++)
        {
            _ = await carts[0].Set("other").AddAsync($"{i}", 2, patience.Token);
            _ = await carts[0].Map("ada").Set("cart").AddAsync("apple", 2, patience.Token);
        }

        Assert.True(await first);
        Assert.Equal(new DocumentNotice("ada/cart", "apple", false), heard.Current);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Whoever_waits_when_the_engine_ends_or_asks_later_is_answered()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, patience.Token);
        await cluster.StopAsync(2);
        await cluster.StopAsync(3);
        Task<DocumentReceipt> copied = carts[0].Counter("visits").AddAsync(1, 3, patience.Token).AsTask();
        Task<int> heard = CountAsync(carts[0], patience.Token);
        await cluster.StopAsync(1);

        Assert.InRange((await copied).Copies, 0, 1);
        _ = await heard;
        Assert.Equal(Outcome.Refused, (await carts[0].Counter("visits").AddAsync(1, 1, patience.Token)).Outcome);
        Assert.NotEqual(default, await carts[0].WaitAsync(DocumentRead.Quorum(2), patience.Token));
        Assert.Equal(0, await CountAsync(carts[0], patience.Token));
    }

    private static async Task<int> CountAsync(Document cart, CancellationToken cancellationToken)
    {
        int count = 0;
        await foreach (DocumentNotice _ in cart.WatchAsync(null, cancellationToken))
        {
            count++;
        }

        return count;
    }

    private static async Task<Document[]> OpenAsync(Cluster cluster, CancellationToken cancellationToken) =>
        await Task.WhenAll(new uint[] { 1, 2, 3 }.Select(
            async n => await cluster.Engine(n).OpenDocumentAsync("carts", Carts, cancellationToken)));
}
