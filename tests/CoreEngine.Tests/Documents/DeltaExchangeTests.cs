// Goal: clients without an engine exchange deltas with any replica, each change counts once, and bad deltas change
// nothing. Lists and trees work through the public API. Method: engines in this process, on loopback and real disks.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.LocalDocumentTests;

namespace CoreEngine.Tests.Documents;

public sealed class DeltaExchangeTests
{
    internal static readonly DocumentOptions Options = DocumentSteps.Carts with { Types = [Seats] };

    [SimulatedFact]
    public async Task A_delta_sent_to_every_replica_counts_once()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await DocumentSteps.OpenAsync(cluster, 3, default, Options);
        var client = new LocalDocument("carts");
        Commit(client, new DocumentChange().Add(client.Set("cart"), "tea"));
        DocumentReceipt plain = await carts[0].ImportAsync(client.ExportPending(), copies: 3);
        Assert.Equal(
            (Outcome.Acknowledged, Guarantee.DocumentWrite, 3, 1L),
            (plain.Outcome, plain.Guarantee, plain.Copies, plain.Result));

        Commit(client, new DocumentChange().Add(client.Counter("visits"), 5).Remove(client.Set("cart"), "tea"));
        byte[] delta = client.ExportPending();
        DocumentReceipt[] receipts = await Task.WhenAll(carts.Select(cart => cart.ImportAsync(delta).AsTask()));
        Assert.All(receipts, receipt => Assert.Equal(default, receipt.Refusal));
        Assert.Equal(Guarantee.DocumentOrdered, Assert.Single(receipts, receipt => receipt.Result == 1).Guarantee);
        for (int i = 0; i < 3; i++)
        {
            var read = DocumentRead.AtLeast(receipts[i].Token);
            Assert.True(client.Import((await carts[2 - i].ExportAsync(client.Version(), read)).Value).IsApplied);
            Assert.Equal((0, 5), (client.PendingChanges, client.View.Read(client.Counter("visits"))));
            Assert.Equal(["visits"], (await carts[2 - i].KeysAsync()).Value);
        }
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Without_a_majority_counting_must_be_asked_for()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, DocumentSteps.QuickClose);
        Document cart = (await DocumentSteps.OpenAsync(cluster, 3, default, DocumentSteps.Offline))[0];
        await Task.WhenAll(cluster.StopAsync(2), cluster.StopAsync(3));
        var client = new LocalDocument("carts");
        Commit(client, new DocumentChange().Add(client.Set("cart"), "tea"));
        await SyncAsync(client, cart);
        Commit(client, new DocumentChange().Add(client.Counter("visits"), 5));
        DocumentReceipt refused = await cart.ImportAsync(client.ExportPending());
        Assert.True(refused is { Outcome: Outcome.Refused, Refusal.IsTransient: true }, refused.ToString());
        for (int expected = 1; expected >= 0; expected--)
        {
            DocumentReceipt receipt = await cart.ImportAsync(client.ExportPending(), 1, DeltaOptions.CountLocally);
            Assert.Equal((Outcome.Acknowledged, expected), (receipt.Outcome, receipt.Result));
        }

        Assert.Equal(5, (await cart.Counter("visits").ReadAsync()).Value);
    }

    [SimulatedFact]
    public async Task Bad_deltas_are_refused_and_the_replica_carries_on()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document cart = (await DocumentSteps.OpenAsync(cluster, 1, default))[0];
        var (client, other) = (new LocalDocument("carts", [Seats]), new LocalDocument("other"));
        Commit(client, new DocumentChange().Add(client.Set("cart"), "tea"));
        (byte[] first, byte[] version) = (client.ExportPending(), client.Version());
        Commit(client, new DocumentChange().Do(client.Object(Seats, "seats"), 0, "1A"u8));
        (RefusalCode Code, byte[] Delta)[] cases =
        [
            (RefusalCode.DeltaInvalid, []), (RefusalCode.DeltaInvalid, first[..^1]),
            (RefusalCode.DeltaInvalid, [.. first[..30], (byte)(first[30] ^ 1), .. first[31..]]),
            (RefusalCode.DeltaTooLarge, new byte[33 * 1024 * 1024]), (RefusalCode.DeltaForeign, other.Save()),
            (RefusalCode.DeltaOutOfOrder, client.Export(version)),
            (RefusalCode.OperationUnknown, client.ExportPending()),
        ];
        foreach ((RefusalCode code, byte[] delta) in cases)
        {
            DocumentReceipt receipt = await cart.ImportAsync(delta);
            Assert.Equal((Outcome.Refused, code), (receipt.Outcome, receipt.Refusal.Code));
        }

        Assert.Equal(RefusalCode.DeltaInvalid, (await cart.ExportAsync(first)).Refusal.Code);
        Assert.Equal(RefusalCode.DeltaForeign, (await cart.ExportAsync(other.Version())).Refusal.Code);
        Assert.Empty((await cart.KeysAsync()).Value!);
        Assert.Equal(1, (await cart.ImportAsync(first)).Result);

        // The record of what was imported survives a restart.
        _ = await cart.Set("cart").RemoveAsync("tea");
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        cart = (await DocumentSteps.OpenAsync(cluster, 1, default))[0];
        DocumentReceipt repeated = await cart.ImportAsync(first);
        Assert.Equal((Outcome.Acknowledged, 0L), (repeated.Outcome, repeated.Result));
        Assert.Empty((await cart.KeysAsync()).Value!);
    }

    [SimulatedFact]
    public async Task A_watcher_hears_of_imported_changes_only()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document cart = (await DocumentSteps.OpenAsync(cluster, 1, default))[0];
        await using IAsyncEnumerator<DocumentNotice> notices = cart.WatchAsync().GetAsyncEnumerator();
        (LocalDocument client, ItemId item) = (new("carts"), ItemId.New());
        Commit(client, new DocumentChange().Insert(client.List("list"), item, ItemPosition.Last(), "a"));
        Commit(client, new DocumentChange().Add(client.Set("cart"), "tea"));
        await SyncAsync(client, cart);
        DocumentNotice[] changes = [new("list", $"{item}", false), new("cart", "tea", false)];
        foreach (DocumentNotice expected in changes)
        {
            Assert.True(await notices.MoveNextAsync());
            Assert.Equal(expected, notices.Current);
        }
    }

    [SimulatedFact]
    public async Task A_change_that_its_type_refuses_is_reported_and_blocks_nothing()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document cart = (await DocumentSteps.OpenAsync(cluster, 1, default, Options))[0];
        var client = new LocalDocument("carts", [Seats]);
        Commit(client, new DocumentChange().Do(client.Object(Seats, "s"), 0, "1A"u8).Add(client.Set("paid"), "1A"));
        for (int i = 0; i < 40; i++)
        {
            Commit(client, new DocumentChange().Add(client.Counter("n"), 1).Set(client.Register("r"), new byte[4096]));
        }

        _ = await cart.Object(Seats, "s").DoAsync(0, "1A"u8.ToArray());
        DocumentReceipt receipt = await cart.ImportAsync(client.ExportPending());
        Assert.Equal((Outcome.Committed, RefusalCode.RefusedByType), (receipt.Outcome, receipt.Refusal.Code));
        await SyncAsync(client, cart);
        Assert.Equal(["n", "r", "s"], client.Keys());
        Assert.Equal(40, client.View.Read(client.Counter("n")));
    }

    [SimulatedFact]
    public async Task A_client_of_a_named_document_sees_only_that_document()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document ada = await cluster.Engine(1).Documents.OpenAsync("ada");
        Document bob = await cluster.Engine(1).Documents.OpenAsync("bob");
        _ = await ada.Set("notes").AddAsync("old");
        _ = await bob.Set("notes").AddAsync("secret");
        byte[] whole = (await ada.ExportAsync(default)).Value!;
        Assert.Equal(-1, whole.AsSpan().IndexOf("secret"u8));
        var client = LocalDocument.Load(whole);
        DocumentSet notes = client.Set("notes");
        Commit(client, new DocumentChange().Remove(notes, "old").Add(notes, "new").Add(client.Counter("n"), 2));
        Assert.Equal(RefusalCode.DeltaForeign, (await bob.ImportAsync(client.ExportPending())).Refusal.Code);
        await SyncAsync(client, ada);
        Assert.Equal(["new"], (await ada.Set("notes").ReadAsync()).Value);
        Assert.Equal(["secret"], (await bob.Set("notes").ReadAsync()).Value);
        Assert.Equal(["n", "notes"], client.Keys());

        _ = await cluster.Engine(1).Documents.DeleteAsync("ada");
        Assert.Equal(RefusalCode.DocumentDeleted, (await ada.ImportAsync(client.ExportPending())).Refusal.Code);
        ada = await cluster.Engine(1).Documents.OpenAsync("ada");
        Assert.Equal(RefusalCode.DeltaForeign, (await ada.ImportAsync(client.ExportPending())).Refusal.Code);
    }

    [SimulatedFact]
    public async Task A_text_that_only_clients_edit_is_compacted()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document cart = (await DocumentSteps.OpenAsync(cluster, 1, default))[0];
        var (client, away) = (new LocalDocument("carts"), new LocalDocument("carts"));
        LocalTextEditor editor = client.Edit(client.Text("t"));
        editor.Text.Insert(0, "<>");
        _ = editor.Flush();
        _ = away.Import(client.Save());
        LocalTextEditor late = away.Edit(away.Text("t"));
        late.Text.Insert(2, "!");
        _ = late.Flush();
        int typed = 0;
        await UntilAsync(async () =>
        {
            for (int i = 0; i < 20; i++, typed++)
            {
                editor.Text.Insert(1, "x");
                _ = editor.Flush();
            }

            await SyncAsync(client, cart);
            return (await cart.StatusAsync()).Entries < typed / 2;
        });
        await SyncAsync(away, cart);
        await SyncAsync(client, cart);
        _ = editor.Pull();
        Assert.Equal($"<{new string('x', typed)}>!", editor.Text.ToString());
        Assert.Equal(editor.Text.ToString(), (await cart.Text("t").ReadAsync()).Value);
    }

    [SimulatedFact]
    public async Task Lists_and_trees_nest_in_maps_and_replicate()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await DocumentSteps.OpenAsync(cluster, 3, default);
        (DocumentList list, DocumentTree tree) = (carts[0].Map("m").List("k"), carts[0].Map("m").Tree("k"));
        var a = new ItemId((await list.InsertAsync(ItemPosition.Last(), "a")).Result);
        var b = new ItemId((await list.InsertAsync(ItemPosition.After(a), "b")).Result);
        _ = await list.MoveAsync(b, ItemPosition.Before(a));
        _ = await list.SetAsync(a, "A");
        Assert.Equal(RefusalCode.ItemNotFound, (await list.InsertAsync(ItemPosition.At(3), "c")).Refusal.Code);
        var top = new ItemId((await tree.InsertAsync(ItemPosition.Last(), "top")).Result);
        var leaf = new ItemId((await tree.InsertAsync(ItemPosition.Last(top), "leaf")).Result);
        Assert.Equal(RefusalCode.MoveIntoItself, (await tree.MoveAsync(top, ItemPosition.Last(leaf))).Refusal.Code);
        var read = DocumentRead.AtLeast((await tree.RemoveAsync(top)).Token);

        DocumentMap there = carts[1].Map("m");
        Assert.Equal(["b", "A"], (await there.List("k").ReadAsync(read: read)).Value!.Select(item => item.Text));
        Assert.Equal(a, Assert.Single((await there.List("k").ReadAsync(1, 5)).Value!).Id);
        Assert.Equal(["List", "Tree"], (await there.KindsAsync("k")).Value);
        Assert.Empty((await there.Tree("k").ChildrenAsync()).Value!);
        Assert.Equal(top, (await there.Tree("k").FindAsync(leaf)).Value!.Value.Parent);
        Assert.Equal(1, Assert.Single((await there.Tree("k").ChildrenAsync(ItemId.Trash)).Value!).ChildCount);
        read = DocumentRead.AtLeast((await there.RemoveAsync("k")).Token);
        Assert.Equal(0, (await list.CountAsync(read)).Value);
        Assert.Null((await tree.FindAsync(leaf)).Value);
    }

    internal static async Task SyncAsync(LocalDocument client, Document replica)
    {
        Assert.Equal(default, (await replica.ImportAsync(client.ExportPending())).Refusal);
        Assert.Equal(default, client.Import((await replica.ExportAsync(client.Version())).Value).Refusal);
        Assert.Equal(0, client.PendingChanges);
    }
}
