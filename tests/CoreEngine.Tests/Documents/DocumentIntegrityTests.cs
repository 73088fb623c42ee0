using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests.Documents;

/// <summary>
/// Goal: what must never be broken is not, whoever is away: no more is spent than there is, and no order stands without
/// its customer. Method: three engines in this process, on loopback and real disks, which work alone for a while.
/// </summary>
public sealed class DocumentIntegrityTests
{
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Crdt_S53_RightsOfARemovedMember_AreGivenAwayOnce_AndWhatItSpentAloneIsRefused()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, 3, patience.Token);
        int actor = (await carts[2].StatusAsync(patience.Token)).Actor;
        DocumentBoundedCounter seats = carts[2].BoundedCounter("seats");
        DocumentReceipt filled = await carts[0].CommitInOrderAsync(
            new DocumentChange().Add(seats, 10).Grant(seats, actor, 5), null, patience.Token);
        Assert.True(filled.Outcome == Outcome.Committed, filled.ToString());
        _ = await seats.ReadAsync(DocumentRead.AtLeast(filled.Token), patience.Token);
        Assert.Equal(3, (await seats.AddAsync(-2, 3, patience.Token)).Copies);

        // Alone it spends on; those who remove it know nothing of that.
        await cluster.StopAsync(1);
        await cluster.StopAsync(2);
        Assert.Equal(Outcome.Acknowledged, (await seats.AddAsync(-1, 1, patience.Token)).Outcome);
        await cluster.StopAsync(3);
        await cluster.StartAsync(1);
        await cluster.StartAsync(2);

        // The third one is stopped, so the others may agree on a short lease.
        DocumentOptions brief = Carts with { RightsLease = TimeSpan.FromSeconds(1) };
        carts = await OpenAsync(cluster, 2, patience.Token, brief);
        await ChangeAsync(stop => carts[0].Control.RemoveAsync(3, stop), patience.Token);

        // Five in the reserve and the three that it had left: all of them, and not one more.
        int heir = (await carts[0].StatusAsync(patience.Token)).Actor;
        DocumentReceipt given = await GrantAsync(carts[1], heir, 8, patience.Token);
        while (given.Refusal.Code is RefusalCode.TooFewRights)
        {
            given = await GrantAsync(carts[1], heir, 8, patience.Token);
        }

        Assert.True(given.Outcome == Outcome.Committed, given.ToString());
        Assert.Equal(RefusalCode.NoSuchActor, (await GrantAsync(carts[0], 99, 1, patience.Token)).Refusal.Code);
        Assert.Equal(RefusalCode.TooFewRights, (await GrantAsync(carts[0], heir, 1, patience.Token)).Refusal.Code);

        await cluster.StartAsync(3);
        Task<Document> returning = cluster.Engine(3).OpenDocumentAsync("carts", Carts, patience.Token).AsTask();
        await AddAsync(carts[0].Control, cluster, 3, patience.Token);
        Document returned = await returning;
        await UntilAsync(async () => (await returned.StatusAsync(patience.Token)).ChangesLost == 1);
        _ = await carts[0].BoundedCounter("seats").ReadAsync(DocumentRead.AtLeast(given.Token), patience.Token);
        DocumentReceipt last = await carts[0].BoundedCounter("seats").AddAsync(-8, 3, patience.Token);
        Assert.Equal((Outcome.Acknowledged, 3), (last.Outcome, last.Copies));
        foreach (Document cart in new[] { carts[0], carts[1], returned })
        {
            Assert.Equal(
                new BoundedValue(0, 0),
                (await cart.BoundedCounter("seats").ReadAsync(DocumentRead.AtLeast(last.Token), patience.Token)).Value);
        }
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Crdt_S60_AnOrderAddedWithItsCustomer_RevivesWhoWasRemovedElsewhere()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, 3, patience.Token);
        Assert.Equal(3, (await carts[0].Set("customers").AddAsync("Ada", 3, patience.Token)).Copies);
        await cluster.StopAsync(2);
        await cluster.StopAsync(3);
        DocumentReceipt ordered = await carts[0].CommitAsync(
            new DocumentChange().Add(carts[0].Set("customers"), "Ada").Add(carts[0].Set("orders"), "Ada's"),
            cancellationToken: patience.Token);
        Assert.Equal(Outcome.LocalOnly, ordered.Outcome);
        await cluster.StopAsync(1);
        await cluster.StartAsync(2);
        Document second = await cluster.Engine(2).OpenDocumentAsync("carts", Carts, patience.Token);
        DocumentReceipt removed = await second.Set("customers").RemoveAsync("Ada", cancellationToken: patience.Token);
        Assert.Equal(Outcome.LocalOnly, removed.Outcome);
        Assert.Empty((await second.Set("customers").ReadAsync(default, patience.Token)).Value!);

        await cluster.StartAsync(1);
        await cluster.StartAsync(3);
        Document first = await cluster.Engine(1).OpenDocumentAsync("carts", Carts, patience.Token);
        Document third = await cluster.Engine(3).OpenDocumentAsync("carts", Carts, patience.Token);
        var both = DocumentRead.AtLeast(ordered.Token.Join(removed.Token));
        foreach (Document cart in new[] { first, second, third })
        {
            Assert.Equal(["Ada"], (await cart.Set("customers").ReadAsync(both, patience.Token)).Value!);
            Assert.Equal(["Ada's"], (await cart.Set("orders").ReadAsync(both, patience.Token)).Value!);
        }
    }

    [SimulatedFact]
    public async Task Crdt_S60_Strictly_EitherTheCustomerGoes_OrTheOrderComes()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, 3, patience.Token);
        DocumentSet customers = carts[0].Set("customers");
        DocumentSet orders = carts[0].Set("orders");
        for (int round = 0; round < 5; round++)
        {
            string customer = $"customer {round}";
            DocumentReceipt added = await customers.AddAsync(customer, 3, patience.Token);
            Assert.Equal(3, added.Copies);
            DocumentReceipt[] receipts = await Task.WhenAll(
                carts[0].CommitInOrderAsync(
                    new DocumentChange().Remove(customers, customer),
                    view => !view.Contains(orders, customer),
                    patience.Token).AsTask(),
                carts[1].CommitInOrderAsync(
                    new DocumentChange().Add(orders, customer),
                    view => view.Contains(customers, customer),
                    patience.Token).AsTask());
            DocumentReceipt first = Assert.Single(receipts, static one => one.Outcome == Outcome.Committed);
            Assert.Single(receipts, static one => one.Refusal.Code == RefusalCode.ConditionFailed);
            bool stays = first == receipts[1];
            foreach (Document cart in carts)
            {
                var seen = DocumentRead.AtLeast(first.Token);
                IReadOnlyList<string> kept = (await cart.Set("customers").ReadAsync(seen, patience.Token)).Value!;
                Assert.Equal(stays, kept.Contains(customer));
                IReadOnlyList<string> taken = (await cart.Set("orders").ReadAsync(seen, patience.Token)).Value!;
                Assert.Equal(stays, taken.Contains(customer));
            }
        }
    }

    private static async Task<DocumentReceipt> GrantAsync(
        Document document, int actor, long amount, CancellationToken cancellationToken) =>
        await document.CommitInOrderAsync(
            new DocumentChange().Grant(document.BoundedCounter("seats"), actor, amount), null, cancellationToken);

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Crdt_S49_EventsThatNobodyKeptForAReplica_ComeToItAsAState_Once()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        DocumentOptions frugal = Carts with { EventBytes = 64 * 1024 };
        Document[] carts = await OpenAsync(cluster, 3, patience.Token, frugal);
        DocumentSet items = carts[0].Set("items");
        Assert.Equal(3, (await items.AddAsync("seen by all", 3, patience.Token)).Copies);
        await cluster.StopAsync(3);

        // Four times what is kept.
        DocumentReceipt last = default;
        for (int round = 0; round < 40; round++)
        {
            var change = new DocumentChange();
            for (int i = 0; i < 64; i++)
            {
                _ = change.Add(items, $"{round} {i} {new string('x', 90)}");
            }

            last = await carts[0].CommitAsync(change, cancellationToken: patience.Token);
            Assert.Equal(Outcome.Acknowledged, last.Outcome);
        }

        Assert.InRange((await carts[0].StatusAsync(patience.Token)).EventBytes, 1, 2 * frugal.EventBytes);
        await cluster.StartAsync(3);
        Document late = await cluster.Engine(3).OpenDocumentAsync("carts", frugal, patience.Token);
        IReadOnlyCollection<string> shown =
            (await late.Set("items").ReadAsync(DocumentRead.AtLeast(last.Token), patience.Token)).Value!;
        Assert.Equal(1 + (40 * 64), shown.Count);
        Assert.Equal(1, (await late.StatusAsync(patience.Token)).StatesFetched);

        // From there on it is told event by event.
        last = await items.AddAsync("the next one", 3, patience.Token);
        Assert.Equal(3, last.Copies);
        Assert.Equal(1, (await late.StatusAsync(patience.Token)).StatesFetched);
    }
}
