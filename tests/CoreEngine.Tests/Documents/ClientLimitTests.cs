// Goal: what a client's Commit accepted is applied or stays with the client, at any size of a removal, and named
// documents do not affect each other's clients. Method: the public API, with engines in this process.
using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DeltaExchangeTests;
using static CoreEngine.Tests.Documents.LocalDocumentTests;

namespace CoreEngine.Tests.Documents;

public sealed class ClientLimitTests
{
    [SimulatedFact]
    public async Task A_change_too_large_to_order_is_applied_or_stays_pending()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        var client = new LocalDocument(new string('n', 128));
        Document sheet = await cluster.Engine(1).Documents.OpenAsync(client.Name);
        var rows = new DocumentChange();
        Enumerable.Range(0, 1900).ToList().ForEach(i => rows.Add(client.Set("rows"), $"{i}"));
        Commit(client, rows);
        Commit(client, new DocumentChange().Add(client.Counter("imports"), 1));

        DocumentReceipt receipt = await sheet.ImportAsync(client.ExportPending(), 1, DeltaOptions.InOrder);
        Assert.Equal((Outcome.Refused, RefusalCode.ChangeTooLarge), (receipt.Outcome, receipt.Refusal.Code));
        Assert.True(client.Import((await sheet.ExportAsync(client.Version())).Value).IsApplied);
        Assert.Equal(2, client.PendingChanges);

        await SyncAsync(client, sheet);
        Assert.Equal(1900, (await sheet.Set("rows").CountAsync()).Value);
        Assert.Equal(1, (await sheet.Counter("imports").ReadAsync()).Value);
        Assert.Empty(client.RefusedChanges);
    }

    [SimulatedFact]
    public async Task Refused_changes_are_kept_through_saving_until_retried_or_discarded()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document cart = (await DocumentSteps.OpenAsync(cluster, 1, default, Options))[0];
        var client = new LocalDocument("carts", [Seats]);
        (DocumentSet notes, DocumentObject seats) = (client.Set("notes"), client.Object(Seats, "s"));
        Commit(client, new DocumentChange().Do(seats, 0, "1A"u8).Add(notes, "seat"));
        Commit(client, new DocumentChange().Add(client.Counter("n"), 5).Add(notes, "count"));
        Commit(client, new DocumentChange().Do(seats, 0, "1B"u8).Add(notes, "unwanted"));
        Commit(client, new DocumentChange().Add(notes, "later"));
        _ = await cart.CommitAsync(new DocumentChange().Add(cart.Counter("n"), long.MaxValue)
            .Do(cart.Object(Seats, "s"), 0, "1A"u8).Do(cart.Object(Seats, "s"), 0, "1B"u8));
        Assert.Equal(Outcome.Committed, (await cart.ImportAsync(client.ExportPending())).Outcome);
        byte[] reply = (await cart.ExportAsync(client.Version())).Value!;
        Assert.Equal((3, 0), (client.Import(reply).RefusedChanges, client.Import(reply).RefusedChanges));

        client = LocalDocument.Load(client.Save(), [Seats]);
        Assert.Equal(["later"], client.View.Read(notes));
        Assert.Equal(RefusalCode.RefusedByType, client.RetryRefused(0).Refusal.Code);
        Assert.Equal(
            [RefusalCode.RefusedByType, RefusalCode.CounterOutOfRange, RefusalCode.RefusedByType],
            client.RefusedChanges.Select(refusal => refusal.Code));
        client.DiscardRefused(2);
        Assert.True(client.RetryRefused(0, skipOrdered: true).IsApplied);
        _ = await cart.Counter("n").AddAsync(-10);
        await SyncAsync(client, cart);
        Assert.True(client.RetryRefused(0).IsApplied);
        await SyncAsync(client, cart);
        Assert.Equal(["count", "later", "seat"], (await cart.Set("notes").ReadAsync()).Value);
        Assert.Equal(long.MaxValue - 5, (await cart.Counter("n").ReadAsync()).Value);
        Assert.Empty(client.RefusedChanges);
        _ = Assert.Throws<ArgumentOutOfRangeException>(() => client.RetryRefused(0));
    }

    [SimulatedFact]
    public async Task A_retry_brings_back_the_nodes_that_only_the_refusal_put_in_the_trash()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document drive = await cluster.Engine(1).Documents.OpenAsync("drive");
        _ = await drive.Counter("n").AddAsync(long.MaxValue);
        var client = new LocalDocument("drive");
        DocumentTree tree = client.Tree("files");
        (ItemId folder, ItemId removed, ItemId moved) = (ItemId.New(), ItemId.New(), ItemId.New());
        Commit(client, new DocumentChange().Insert(tree, folder, ItemPosition.Last(), "f").Add(client.Counter("n"), 1));
        Commit(client, new DocumentChange().Insert(tree, ItemId.New(), ItemPosition.Last(folder), "second"));
        Commit(client, new DocumentChange().Insert(tree, ItemId.New(), ItemPosition.First(folder), "first"));
        Commit(client, new DocumentChange().Insert(tree, moved, ItemPosition.Last(folder), "moved"));
        Commit(client, new DocumentChange().Insert(tree, removed, ItemPosition.Last(folder), "removed"));
        Commit(client, new DocumentChange().Remove(tree, removed));
        _ = await drive.ImportAsync(client.ExportPending());
        _ = await drive.CommitAsync(new DocumentChange().Move(drive.Tree("files"), moved, ItemPosition.Last()));
        Assert.Equal(1, client.Import((await drive.ExportAsync(client.Version())).Value).RefusedChanges);

        client = LocalDocument.Load(client.Save());
        Assert.True(client.RetryRefused(0, skipOrdered: true).IsApplied);
        await SyncAsync(client, drive);
        Assert.Equal(["first", "second"], client.View.Children(tree, folder).Select(static node => node.Text));
        Assert.Equal(removed, Assert.Single(client.View.Children(tree, ItemId.Trash)).Id);
    }

    [SimulatedFact]
    public async Task A_large_removal_takes_what_its_author_saw_and_nothing_else()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document book = await cluster.Engine(1).Documents.OpenAsync("book");
        DocumentSet stored = book.Map("pages").Set("draft");
        foreach (int[] chunk in Enumerable.Range(0, 40_000).Chunk(5000))
        {
            var fill = new DocumentChange();
            Array.ForEach(chunk, i => fill.Add(stored, $"{i}"));
            Assert.Equal(Outcome.Acknowledged, (await book.CommitAsync(fill)).Outcome);
        }

        var client = LocalDocument.Load((await book.ExportAsync(default)).Value);
        LocalTextEditor editor = client.Edit(client.Map("pages").Text("draft"));
        for (int i = 0; i < 500; i++)
        {
            editor.Text.Insert(i, "x");
            Assert.True(editor.Flush().IsApplied);
        }

        for (int i = 0; i < 5000; i++)
        {
            Commit(client, new DocumentChange().Add(client.Map("pages").Set("draft"), $"offline {i}"));
        }

        _ = await stored.AddAsync("unseen");
        DocumentChange counted = new DocumentChange().Remove(client.Map("pages"), "draft").Add(client.Counter("n"), 1);
        Assert.Equal(RefusalCode.ChangeTooLarge, client.Commit(counted).Refusal.Code);
        Assert.Equal(5500, client.PendingChanges);
        Assert.Equal(["pages"], client.Keys());

        Commit(client, new DocumentChange().Remove(client.Map("pages"), "draft").Add(client.Set("log"), "removed"));
        client = LocalDocument.Load(client.Save());
        Assert.Equal(["log"], client.Keys());
        await SyncAsync(client, book);
        Assert.Equal(["unseen"], (await stored.ReadAsync()).Value);
        Assert.Equal("", (await book.Map("pages").Text("draft").ReadAsync()).Value);
    }

    [Fact]
    public void A_key_with_thousands_of_texts_is_removed()
    {
        var client = new LocalDocument("book");
        for (int i = 0; i < 3000; i++)
        {
            LocalTextEditor editor = client.Edit(client.Map("book").Map("pages").Text($"page {i}"));
            editor.Text.Insert(0, "words");
            Assert.True(editor.Flush().IsApplied);
        }

        Commit(client, new DocumentChange().Remove(client.Map("book"), "pages"));
        Assert.Empty(LocalDocument.Load(client.Save()).Keys());
    }

    [Fact]
    public void A_small_removal_does_not_divide_a_change_that_is_too_large()
    {
        var client = new LocalDocument("book");
        Commit(client, new DocumentChange().Add(client.Set("old"), "x"));
        DocumentChange change = new DocumentChange().Set(client.Register("a"), new byte[100_000])
            .Reset(client.Set("old")).Set(client.Register("b"), new byte[100_000]);
        Assert.Equal(RefusalCode.ChangeTooLarge, client.Commit(change).Refusal.Code);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Another_documents_lost_write_neither_blocks_a_client_nor_is_news()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, DocumentSteps.QuickClose);
        Document notes = (await OpenAsync(1, 2, 3))[0];
        Assert.Equal(3, (await notes.Set("s").AddAsync("everywhere", copies: 3)).Copies);
        var early = LocalDocument.Load((await notes.ExportAsync(default)).Value);
        await Task.WhenAll(cluster.StopAsync(2), cluster.StopAsync(3));
        Document other = await cluster.Engine(1).Documents.OpenAsync("other");
        Assert.Equal(Outcome.LocalOnly, (await other.Set("s").AddAsync("only here")).Outcome);
        byte[] version = early.Version();
        Assert.Equal(LocalResult.Applied, early.Import((await notes.ExportAsync(version)).Value));
        Assert.Equal(version, early.Version());
        var late = LocalDocument.Load((await notes.ExportAsync(default)).Value);

        await cluster.StopAsync(1);
        await Task.WhenAll(cluster.StartAsync(2), cluster.StartAsync(3));
        notes = (await OpenAsync(2, 3))[0];
        Commit(early, new DocumentChange().Add(early.Set("s"), "early"));
        Commit(late, new DocumentChange().Add(late.Set("s"), "late").Remove(late.Set("s"), "everywhere"));
        await SyncAsync(early, notes);
        await SyncAsync(late, notes);
        Assert.Equal(["early", "late"], late.View.Read(late.Set("s")));

        Task<Document[]> OpenAsync(params uint[] replicas) =>
            Task.WhenAll(replicas.Select(async id => await cluster.Engine(id).Documents.OpenAsync("notes")));
    }
}
