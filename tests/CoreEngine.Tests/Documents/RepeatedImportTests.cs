// Goal: a client's change is not applied again after its acknowledgement. Method: a replica that returns with a
// backlog, in virtual time.
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DeltaExchangeTests;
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
    public async Task A_cut_off_replica_refuses_an_import_at_once_unless_one_copy_is_enough()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, DocumentSteps.QuickClose);
        Document cart = (await DocumentSteps.OpenAsync(cluster, 3, default))[0];
        await Task.WhenAll(cluster.StopAsync(2), cluster.StopAsync(3));
        var client = new LocalDocument("carts");
        Commit(client, new DocumentChange().Add(client.Set("cart"), "tea"));
        long started = Ambient.TickCount;
        DocumentReceipt receipt = await cart.ImportAsync(client.ExportPending());
        Assert.Equal((Outcome.Refused, RefusalCode.NoQuorum), (receipt.Outcome, receipt.Refusal.Code));
        Assert.InRange(Ambient.TickCount - started, 0, 2000);
        Assert.Empty((await cart.Set("cart").ReadAsync()).Value!);
        Assert.Equal(Outcome.Acknowledged, (await cart.ImportAsync(client.ExportPending(), copies: 1)).Outcome);
    }

    /// <summary>The second client retries before or after it has the first one's retry, from either source.</summary>
    [SimulatedTheory]
    [InlineData("")]
    [InlineData("client")]
    [InlineData("replica")]
    public async Task A_refused_change_that_two_clients_retry_is_applied_once(string informedBy)
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document cart = await cluster.Engine(1).Documents.OpenAsync("cart");
        var one = new LocalDocument("cart");
        Commit(one, new DocumentChange().Add(one.Counter("n"), 5));

        // The first retry is refused as well.
        for (int round = 0; round < 2; round++)
        {
            _ = (await cart.Counter("n").AddAsync(long.MaxValue)).EnsureSuccess();
            _ = await cart.ImportAsync(one.ExportPending());
            _ = (await cart.Counter("n").AddAsync(-long.MaxValue)).EnsureSuccess();
            Assert.Equal(1, one.Import((await cart.ExportAsync(one.Version())).Value).RefusedChanges);
            Assert.True(round > 0 || one.RetryRefused(0).IsApplied);
        }

        var other = LocalDocument.Load(one.Save());
        Commit(one, new DocumentChange().Add(one.Counter("n"), 100));
        Assert.True(one.RetryRefused(0).IsApplied);
        Assert.True(informedBy != "client" || other.Import(one.Export(other.Version())).IsApplied);
        await SyncAsync(one, cart);
        await (informedBy == "replica" ? SyncAsync(other, cart) : Task.CompletedTask);
        await Ambient.Delay(10);
        Assert.True(other.RetryRefused(0).IsApplied);
        await SyncAsync(other, cart);
        Assert.Equal(105, (await cart.Counter("n").ReadAsync()).Value);
        Assert.Equal((105, 0), (other.View.Read(other.Counter("n")), other.RefusedChanges.Count));
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_retry_is_applied_once_if_only_one_client_knows_nodes_under_it(bool authorIsFirst)
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document drive = await cluster.Engine(1).Documents.OpenAsync("drive");
        _ = (await drive.Counter("n").AddAsync(long.MaxValue)).EnsureSuccess();
        var author = new LocalDocument("drive");
        (DocumentTree tree, ItemId folder) = (author.Tree("files"), ItemId.New());
        Commit(author, new DocumentChange().Insert(tree, folder, ItemPosition.Last(), "f").Add(author.Counter("n"), 5));
        var other = LocalDocument.Load(author.Save());
        Commit(author, new DocumentChange().Insert(tree, ItemId.New(), ItemPosition.Last(folder), "child"));
        _ = await drive.ImportAsync(author.ExportPending());
        _ = (await drive.Counter("n").AddAsync(-long.MaxValue)).EnsureSuccess();

        LocalDocument[] clients = authorIsFirst ? [author, other] : [other, author];
        foreach (LocalDocument client in clients)
        {
            Assert.Equal(1, client.Import((await drive.ExportAsync(client.Version())).Value).RefusedChanges);
            Assert.True(client.RetryRefused(0).IsApplied);
        }

        await SyncAsync(clients[0], drive);
        await SyncAsync(clients[1], drive);
        await SyncAsync(author, drive);
        Assert.Equal(5, (await drive.Counter("n").ReadAsync()).Value);
        Assert.Equal("child", Assert.Single(author.View.Children(tree, folder)).Text);
    }
}
