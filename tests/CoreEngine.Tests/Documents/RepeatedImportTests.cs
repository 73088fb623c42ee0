// Goal: a client's change is not applied again after its acknowledgement. Method: a replica that returns with a
// backlog, in virtual time.
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.LocalDocumentTests;

namespace CoreEngine.Tests.Documents;

public sealed class RepeatedImportTests
{
    [SimulatedFact]
    public async Task An_import_that_is_repeated_at_a_lagging_replica_does_not_bring_a_removed_element_back()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, DocumentSteps.QuickClose);
        Document[] carts = await DocumentSteps.OpenAsync(cluster, 3, default);
        var client = new LocalDocument("carts");
        Commit(client, new DocumentChange().Add(client.Set("cart"), "tea"));
        await cluster.StopAsync(2);
        for (int i = 0; i < 40; i++)
        {
            _ = await carts[0].Register("backlog").SetAsync(new string('x', 100_000));
        }

        Assert.Equal(Outcome.Acknowledged, (await carts[0].ImportAsync(client.ExportPending())).Outcome);
        Assert.Equal(Outcome.Acknowledged, (await carts[0].Set("cart").RemoveAsync("tea")).Outcome);

        await cluster.StartAsync(2);
        Document lagging = await cluster.Engine(2).OpenDocumentAsync("carts", DocumentSteps.Carts);
        DocumentReceipt repeated = await lagging.ImportAsync(client.ExportPending());
        Assert.Empty((await lagging.Set("cart").ReadAsync(DocumentRead.Quorum(3))).Value!);
        Assert.Equal((Outcome.Acknowledged, 0), (repeated.Outcome, repeated.Result));
    }

    [SimulatedFact]
    public async Task A_cut_off_replica_does_not_wait_to_catch_up()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, DocumentSteps.QuickClose);
        Document cart = (await DocumentSteps.OpenAsync(cluster, 3, default))[0];
        await Task.WhenAll(cluster.StopAsync(2), cluster.StopAsync(3));
        var client = new LocalDocument("carts");
        Commit(client, new DocumentChange().Add(client.Set("cart"), "tea"));
        long started = Ambient.TickCount;
        Assert.Equal(Outcome.LocalOnly, (await cart.ImportAsync(client.ExportPending())).Outcome);
        Assert.InRange(Ambient.TickCount - started, 0, 2000);
    }
}
