// Goal: changes that need one order have it: of replicas that want the same at once one gets it, all see the same, and
// without a majority nothing is done. Method: three engines in this process, on loopback and real disks.
using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Documents;

public sealed class DocumentOrderTests
{
    private static readonly DocumentOptions Names = new() { Number = 8, ReportEvery = TimeSpan.FromMilliseconds(50) };

    [SimulatedFact]
    public async Task A_name_that_all_want_at_once_is_given_once()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] names = await OpenAsync(cluster, patience.Token);
        for (int round = 0; round < 5; round++)
        {
            string name = $"name {round}";
            DocumentReceipt[] receipts = await Task.WhenAll(names.Select((document, i) => document.CommitInOrderAsync(
                new DocumentChange().Add(document.Set("names"), name).Add(document.Set($"of {i}"), name)
                    .Add(document.Counter("given"), 1),
                view => !view.Contains(document.Set("names"), name),
                patience.Token).AsTask()));
            DocumentReceipt given = Assert.Single(receipts, static one => one.Outcome == Outcome.Committed);
            Assert.True(given.Certificate.IsValid);
            Assert.Equal(Guarantee.DocumentOrdered, given.Guarantee);
            Assert.Equal(2, receipts.Count(static one => one.Refusal.Code == RefusalCode.ConditionFailed));
            foreach (Document document in names)
            {
                var all = DocumentRead.AtLeast(given.Token);
                Assert.Equal(round + 1, (await document.Counter("given").ReadAsync(all, patience.Token)).Value);
            }
        }
    }

    [SimulatedFact]
    public async Task Rights_of_a_bounded_counter_are_refilled_from_the_reserve()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] names = await OpenAsync(cluster, patience.Token);
        DocumentBoundedCounter seats = names[1].BoundedCounter("seats");
        DocumentReceipt added = await names[0].CommitInOrderAsync(
            new DocumentChange().Add(seats, 10), null, patience.Token);
        Assert.True(added.Outcome == Outcome.Committed, added.ToString());
        Assert.Equal(RefusalCode.TooFewRights, (await seats.AddAsync(-1, 1, patience.Token)).Refusal.Code);
        int actor = (await names[1].StatusAsync(patience.Token)).Actor;
        DocumentChange refill = new DocumentChange().Grant(seats, actor, 4);
        DocumentReceipt granted = await names[1].CommitInOrderAsync(refill, null, patience.Token);
        Assert.Equal((Outcome.Committed, 6L), (granted.Outcome, granted.Result));
        Assert.Equal(Outcome.Acknowledged, (await seats.AddAsync(-4, 1, patience.Token)).Outcome);
        Assert.Equal(RefusalCode.TooFewRights, (await seats.AddAsync(-1, 1, patience.Token)).Refusal.Code);
        DocumentReceipt beyond = await names[2].CommitInOrderAsync(
            new DocumentChange().Grant(seats, actor, 7), null, patience.Token);
        Assert.Equal(RefusalCode.TooFewRights, beyond.Refusal.Code);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Without_a_majority_it_is_refused_and_not_done()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] names = await OpenAsync(cluster, patience.Token);
        DocumentRegister owner = names[0].Register("owner");
        DocumentReceipt first = await names[0].CommitInOrderAsync(
            new DocumentChange().Set(owner, "Ada"), null, patience.Token);
        Assert.True(first.Outcome == Outcome.Committed, first.ToString());
        await Task.WhenAll(cluster.StopAsync(2), cluster.StopAsync(3));
        DocumentReceipt second = await names[0].CommitInOrderAsync(
            new DocumentChange().Set(owner, "Grace"), null, patience.Token);
        Assert.Equal(Outcome.Refused, second.Outcome);
        Assert.NotEqual(RefusalCode.None, second.Refusal.Code);
        Assert.Equal("Ada", (await owner.ReadAsync(default, patience.Token)).Value);

        // What needs no order goes on.
        Assert.Equal(Outcome.Acknowledged, (await owner.SetAsync("Alan", 1, patience.Token)).Outcome);
    }

    private static async Task<Document[]> OpenAsync(Cluster cluster, CancellationToken cancellationToken) =>
        await Task.WhenAll(new uint[] { 1, 2, 3 }.Select(
            async n => await cluster.Engine(n).OpenDocumentAsync("names", Names, cancellationToken)));
}
