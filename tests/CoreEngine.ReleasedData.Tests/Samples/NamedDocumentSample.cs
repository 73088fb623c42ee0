using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>Named documents with texts, lists and trees, and the files of a client and of a standalone text.</summary>
internal sealed class NamedDocumentSample : ISample
{
    public Task OpenAsync(IReadOnlyList<Replica> replicas) => replicas[0].Engine.Documents.ListAsync().AsTask();

    public async Task WriteAsync(IReadOnlyList<Replica> replicas)
    {
        Replica replica = replicas[0];
        DocumentCatalog documents = replica.Engine.Documents;
        Document document = await documents.OpenAsync("notes/ada");
        await FillAsync(document);
        await FillAsync(await documents.OpenAsync("notes/deleted"));

        // The filler causes the documents' snapshot by policy. Everything after it is in the log tail.
        Expect(true, (await document.Control.SnapshotAsync()).IsTaken);
        await UntilAsync(async () =>
            (await document.Register("filler").SetAsync(new string('x', 4000))).Outcome == Outcome.Acknowledged
            && Directory.GetFiles(replica.PathOf("replica-1"), "snap-*").Length == 2);
        await FillAsync(await documents.OpenAsync("notes/zoë"));
        Expect(Outcome.Acknowledged, (await documents.DeleteAsync("notes/deleted")).Outcome);
        _ = await document.Text("body").CompactAsync();
        await TypeAsync(document, "after compaction ");

        // The client has one confirmed change and two pending ones, which it has also exported.
        var client = new LocalDocument(document.Name);
        Expect(true, client.Commit(new DocumentChange().Add(client.Set("tags"), "confirmed")).IsApplied);
        await ExchangeAsync(client, document);
        Expect(true, client.Commit(new DocumentChange().Add(client.Counter("views"), 100)).IsApplied);
        LocalTextEditor editor = client.Edit(client.Text("body"));
        editor.Text.Insert(0, "offline ");
        Expect(true, editor.Flush().IsApplied);
        await File.WriteAllBytesAsync(replica.PathOf("client.saved"), client.Save());
        await File.WriteAllBytesAsync(replica.PathOf("client.delta"), client.ExportPending());

        var text = new SharedText(1);
        text.Insert(0, "saved 🙂 text");
        text.Delete(0, 1);
        _ = text.TakeUpdate();
        await File.WriteAllBytesAsync(replica.PathOf("text.saved"), text.Save());
        text.Insert(0, "updated, s");
        await File.WriteAllBytesAsync(replica.PathOf("text.update"), text.TakeUpdate());
    }

    public async Task CheckAsync(IReadOnlyList<Replica> replicas, int restarts)
    {
        Replica replica = replicas[0];
        foreach (string name in await replica.Engine.Documents.ListAsync())
        {
            var copy = new LocalDocument(name);
            await ExchangeAsync(copy, await replica.Engine.Documents.OpenAsync(name));
            Print(name, copy);
        }

        Document document = await replica.Engine.Documents.OpenAsync("notes/ada");
        Console.WriteLine($"body at the replica: {(await document.Text("body").ReadAsync()).Value}");
        var client = LocalDocument.Load(await File.ReadAllBytesAsync(replica.PathOf("client.saved")));
        Print("client", client);
        byte[] delta = await File.ReadAllBytesAsync(replica.PathOf("client.delta"));
        DocumentReceipt imported = await document.ImportAsync(delta);
        Console.WriteLine($"delta: {imported.Outcome}, {imported.Result} new");
        await ExchangeAsync(client, document);
        Print("client after an exchange", client);
        await TypeAsync(document, $"{restarts} ");

        SharedText text = SharedText.Load(await File.ReadAllBytesAsync(replica.PathOf("text.saved")), 2);
        Console.WriteLine($"text: {text}");
        Console.WriteLine($"{text.Apply(await File.ReadAllBytesAsync(replica.PathOf("text.update")))}: {text}");
    }

    private static async Task FillAsync(Document document)
    {
        (DocumentList list, DocumentTree tree) = (document.List("steps"), document.Tree("outline"));
        (ItemId first, ItemId second, ItemId third) = (ItemId.New(), ItemId.New(), ItemId.New());
        var change = new DocumentChange().Add(document.Counter("views"), 3).Add(document.Set("tags"), document.Name);
        foreach ((ItemId item, string value) in new[] { (first, "first"), (second, "second"), (third, "third") })
        {
            change.Insert(list, item, ItemPosition.Last(), value).Insert(tree, item, ItemPosition.Last(), value);
        }

        Expect(Outcome.Acknowledged, (await document.CommitAsync(change)).Outcome);
        change.Clear().Move(list, third, ItemPosition.First()).Remove(list, second).Set(list, first, "edited")
            .Move(tree, third, ItemPosition.Last(first)).Remove(tree, second);
        Expect(Outcome.Acknowledged, (await document.CommitAsync(change)).Outcome);
        change.Clear().Add(document.Set("tags"), "ordered");
        Expect(Outcome.Committed, (await document.CommitInOrderAsync(change)).Outcome);
        await TypeAsync(document, "hello 🙂 wörld");
    }

    /// <summary>Inserts at the start, and leaves a tombstone.</summary>
    private static async Task TypeAsync(Document document, string text)
    {
        TextEditor editor = (await document.Text("body").OpenAsync()).Value!;
        editor.Text.Insert(0, $"typo{text}");
        Expect(Outcome.Acknowledged, (await editor.FlushAsync()).Outcome);
        editor.Text.Delete(0, 4);
        Expect(Outcome.Acknowledged, (await editor.FlushAsync()).Outcome);
    }

    private static async Task ExchangeAsync(LocalDocument client, Document document)
    {
        Expect(default, (await document.ImportAsync(client.ExportPending())).Refusal);
        Expect(default, client.Import((await document.ExportAsync(client.Version())).Value).Refusal);
    }

    private static void Print(string what, LocalDocument document)
    {
        DocumentView view = document.View;
        string Outline(ItemId parent) => string.Join(' ', document.View.Children(document.Tree("outline"), parent)
            .Select(node => $"{node.Text}({Outline(node.Id)})"));
        Console.WriteLine($"""
            {what}: {document.PendingChanges} pending, {view.Read(document.Counter("views"))} views
              tags: {string.Join(' ', view.Read(document.Set("tags")).Order(StringComparer.Ordinal))}
              steps: {string.Join(' ', view.Read(document.List("steps")).Select(static item => item.Text))}
              outline: {Outline(ItemId.Root)}
              body: {view.Read(document.Text("body"))}
            """);
    }
}
