using System;
using System.Collections.Generic;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Wire;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests.Documents;

/// <summary>Text through the public API, with engines in this process on loopback and real disks.</summary>
public sealed class DocumentTextTests : IDisposable
{
    private readonly CancellationTokenSource _timeout = CancelledAfter(3 * Cluster.Patience);

    private CancellationToken Token => _timeout.Token;

    public void Dispose() => _timeout.Dispose();

    [SimulatedFact]
    public async Task Editors_on_two_replicas_merge_watch_and_undo()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, options: QuickClose);
        Document[] documents = await OpenAsync(cluster, 2, Token);
        (TextEditor a, TextEditor b) = (await EditAsync(documents[0]), await EditAsync(documents[1]));
        await using IAsyncEnumerator<IReadOnlyList<TextPatch>> changes = b.WatchAsync(Token).GetAsyncEnumerator(Token);
        ValueTask<bool> changed = changes.MoveNextAsync();
        a.Text.Insert(0, "Hello 😀");
        Assert.True(a.HasUnflushedEdits);
        DocumentReceipt receipt = await a.FlushAsync(2, Token);
        Assert.Equal((Outcome.Acknowledged, 2, false), (receipt.Outcome, receipt.Copies, a.HasUnflushedEdits));
        Assert.True(await changed);
        Assert.Equal([new(0, 0, "Hello 😀")], changes.Current);

        var undo = new TextUndo(a.Text);
        a.Text.Replace(0, 5, "Bye");
        b.Text.Insert(8, "!");
        var written = DocumentRead.AtLeast((await b.FlushAsync(1, Token)).Token);
        Assert.Equal([new(6, 0, "!")], (await a.PullAsync(written, Token)).Value!);
        Assert.Equal("Bye 😀!", await ReadAsync(documents[1], await a.FlushAsync(1, Token)));
        Assert.True(undo.Undo());
        Assert.Equal("Hello 😀!", await ReadAsync(documents[1], await a.FlushAsync(1, Token)));
        Assert.Throws<InvalidOperationException>(a.Text.TakeUpdate);
        Assert.Equal(["Text"], (await documents[0].Map("pages").KindsAsync("note", default, Token)).Value!);

        _ = await documents[0].Map("pages").RemoveAsync("note", 1, Token);
        Assert.Equal([new(0, 9, "")], (await a.PullAsync(default, Token)).Value!);
    }

    [SimulatedFact]
    public async Task A_read_merges_only_new_edits_until_a_snapshot_or_removal_arrives()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document document = (await OpenAsync(cluster, 1, Token))[0];
        byte[] path = NoteOf(document).Handle.Path;
        await AppendAsync(document, "one");
        DecodedText first = await ReadAndHoldAsync("one");

        await AppendAsync(document, " two");
        DecodedText second = await ReadAndHoldAsync("one two");
        Assert.Equal("one two", first.Text.ToString());

        await CompactAsync(document);
        DecodedText third = await ReadAndHoldAsync("one two");
        Assert.NotSame(second.Text, third.Text);

        _ = await document.Map("pages").RemoveAsync("note", 1, Token);
        await AppendAsync(document, "new");
        _ = await ReadAndHoldAsync("new");
        Assert.Equal("one two", third.Text.ToString());

        // A collection may come between a read and the test's reference to its text.
        async Task<DecodedText> ReadAndHoldAsync(string expected)
        {
            DecodedText? held = null;
            for (int attempt = 0; attempt < 10 && held is null; attempt++)
            {
                Assert.Equal(expected, (await NoteOf(document).ReadAsync(default, Token)).Value);
                held = document.RecentTexts.Take(path);
            }

            Assert.Null(document.RecentTexts.Take(path));
            document.RecentTexts.Put(held!);
            return held!;
        }
    }

    [SimulatedFact]
    public async Task Flushes_compact_by_themselves_and_survive_a_restart()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document document = (await OpenAsync(cluster, 1, Token))[0];
        TextEditor editor = await EditAsync(document);
        editor.Text.Insert(0, new string('x', 600_000));
        Assert.Equal(Outcome.Acknowledged, (await editor.FlushAsync(1, Token)).Outcome);
        await UntilAsync(async () =>
        {
            // Overlapping flushes, one of them cancelled.
            editor.Text.Replace(0, 4000, new string('y', 4000));
            Task cancelled = editor.FlushAsync(1, new CancellationToken(canceled: true)).AsTask();
            Task<DocumentReceipt> first = editor.FlushAsync(1, Token).AsTask();
            editor.Text.Insert(editor.Text.Length, "z");
            Assert.All(
                await Task.WhenAll(first, editor.FlushAsync(1, Token).AsTask()),
                static receipt => Assert.Equal(Outcome.Acknowledged, receipt.Outcome));
            Assert.True(cancelled.IsCanceled);
            return (await document.StatusAsync(Token)).Bytes < 500_000;
        });
        Assert.Empty((await editor.PullAsync(default, Token)).Value!);
        string expected = editor.Text.ToString();
        await cluster.StopAsync(1);
        editor.Text.Insert(0, "late");
        Assert.NotEqual(Outcome.Acknowledged, (await editor.FlushAsync(1, Token)).Outcome);
        Assert.True(editor.HasUnflushedEdits);

        await cluster.StartAsync(1);
        Assert.Equal(expected, (await EditAsync((await OpenAsync(cluster, 1, Token))[0])).Text.ToString());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Edits_of_a_removed_replica_return_into_a_compacted_text()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, options: QuickClose);
        Document[] documents = await OpenAsync(cluster, 3, Token);
        TextEditor away = await EditAsync(documents[2]);
        away.Text.Insert(0, "one two three");
        Assert.Equal(3, (await away.FlushAsync(3, Token)).Copies);
        await cluster.StopAsync(1);
        await cluster.StopAsync(2);
        away.Text.Insert(3, " and a half");
        Assert.Equal(Outcome.Acknowledged, (await away.FlushAsync(1, Token)).Outcome);
        await cluster.StopAsync(3);

        await cluster.StartAsync(1);
        await cluster.StartAsync(2);
        documents = await OpenAsync(cluster, 2, Token);
        await ChangeAsync(stop => documents[0].Control.RemoveAsync(3, stop), Token);
        TextEditor staying = await EditAsync(documents[0]);
        staying.Text.Delete(3, 4);
        _ = await staying.FlushAsync(2, Token);
        await CompactAsync(documents[0]);

        // It gets the snapshot by state transfer, and replays its batch under a new actor.
        await cluster.StartAsync(3);
        Task<Document> returning = cluster.Engine(3).OpenDocumentAsync("carts", Carts, Token).AsTask();
        await AddAsync(documents[0].Control, cluster, 3, Token);
        Document returned = await returning;
        await UntilAsync(async () => (await returned.StatusAsync(Token)).ChangesReturned == 1);
        DocumentReceipt last = await returned.Counter("done").AddAsync(1, 3, Token);
        _ = await staying.PullAsync(DocumentRead.AtLeast(last.Token), Token);
        Assert.Equal("one and a half three", staying.Text.ToString());
        Assert.Equal("one and a half three", await ReadAsync(returned, last));
    }

    [SimulatedFact]
    public async Task A_restored_backup_can_be_edited_and_compacted()
    {
        using var backup = new MemoryStream();
        await using (Cluster cluster = await Cluster.OpenAsync(1))
        {
            Document document = (await OpenAsync(cluster, 1, Token))[0];
            await AppendAsync(document, "in the snapshot");
            await CompactAsync(document);
            await AppendAsync(document, ", in a batch");
            _ = await cluster.Engine(1).BackupAsync(backup, ["carts"], cancellationToken: Token);
        }

        backup.Position = 0;
        await using var restored = Cluster.Unformatted(1, QuickClose);
        _ = await Engine.RestoreAsync(backup, restored.OptionsOf(1), cancellationToken: Token);
        await restored.StartAsync(1);
        Document copy = (await OpenAsync(restored, 1, Token))[0];
        await AppendAsync(copy, ", restored");
        await CompactAsync(copy);
        Assert.Equal("in the snapshot, in a batch, restored", (await EditAsync(copy)).Text.ToString());
    }

    [SimulatedFact]
    public async Task A_client_removes_only_what_it_saw_of_a_compacted_text()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document document = (await OpenAsync(cluster, 1, Token))[0];
        var local = new LocalDocument(document.Name);
        LocalTextEditor editor = local.Edit(local.Map("pages").Text("note"));
        await AppendAsync(document, "TODO");
        Assert.Equal("TODO", await ExchangeAsync());
        await AppendAsync(document, "unseen");
        await CompactAsync(document);
        Assert.True(local.Commit(new DocumentChange().Remove(local.Map("pages"), "note")).IsApplied);
        Assert.Equal("unseen", await ExchangeAsync());

        Assert.True(local.Commit(new DocumentChange().Remove(local.Map("pages"), "note")).IsApplied);
        Assert.Equal("", await ExchangeAsync());
        Assert.Empty(local.Keys());

        async Task<string> ExchangeAsync()
        {
            DocumentReceipt receipt = await document.ImportAsync(local.ExportPending(), cancellationToken: Token);
            Assert.Equal(Outcome.Acknowledged, receipt.Outcome);
            Assert.True(local.Import((await document.ExportAsync(local.Version(), default, Token)).Value).IsApplied);
            _ = editor.Pull();
            return editor.Text.ToString();
        }
    }

    [SimulatedFact]
    public async Task An_old_clients_removal_that_would_delete_unseen_text_is_reported()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document document = (await OpenAsync(cluster, 1, Token))[0];
        await AppendAsync(document, "seen");
        ClientState client = LocalDocument.Load((await document.ExportAsync(default, default, Token)).Value).Client;
        await AppendAsync(document, " unseen");
        await CompactAsync(document);

        // 0.2.0 names the entries by their dots.
        (var gaps, var steps, ulong last) = (new ByteBuffer(), new ByteBuffer(), 0UL);
        foreach (int slot in StateDelta.SlotsByDot(client.State.Store, 0))
        {
            gaps.Varint(client.State.Store[slot].Dot - last);
            last = client.State.Store[slot].Dot;
        }

        Operation.Write(steps, (OperationCode)ClientStep.Drop, [1, (byte)ObjectKind.Map, 1, 97], [], gaps.Written);
        var change = ClientChange.Parse(ClientChange.Encode(new(1, 1), [], client.State.Vector, steps.Written));
        byte[] delta = DeltaEnvelope.End(ClientDelta.Begin(client.Subject, [change!]));
        DocumentReceipt receipt = await document.ImportAsync(delta, cancellationToken: Token);
        Assert.Equal(
            (Outcome.Acknowledged, 1, RefusalCode.RefusedByType),
            (receipt.Outcome, receipt.Result, receipt.Refusal.Code));
        Assert.Equal("seen unseen", await ReadAsync(document, receipt));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_client_with_too_much_pending_keeps_its_edits_until_it_reaches_a_replica()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document document = (await OpenAsync(cluster, 1, Token))[0];
        var local = new LocalDocument(document.Name);
        LocalTextEditor editor = local.Edit(local.Map("pages").Text("note"));
        editor.Text.Insert(0, new string('x', 25 * 1024 * 1024));
        Assert.Equal(RefusalCode.TooManyPendingChanges, editor.Flush().Refusal.Code);
        editor.Text.Insert(0, "more");
        Assert.Equal(RefusalCode.TooManyPendingChanges, editor.Flush().Refusal.Code);

        _ = await document.ImportAsync(local.ExportPending(), cancellationToken: Token);
        Assert.True(local.Import((await document.ExportAsync(local.Version(), default, Token)).Value).IsApplied);
        Assert.True(editor.Flush().IsApplied);
        DocumentReceipt receipt = await document.ImportAsync(local.ExportPending(), cancellationToken: Token);
        Assert.True(editor.Text.ToString() == await ReadAsync(document, receipt));
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData("flush")]
    [InlineData("import")]
    [InlineData("removal")]
    public async Task The_last_deletion_frees_its_space_without_further_edits(string how)
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, options: QuickClose);
        Document[] documents = await OpenAsync(cluster, 2, Token);
        var local = new LocalDocument(documents[0].Name);
        await AppendAsync(documents[0], new Random(1).GetString("abcdefghijklmnopqrstuvwxyz", 200_000));
        Assert.True(local.Import((await documents[0].ExportAsync(local.Version(), default, Token)).Value).IsApplied);
        await AppendAsync(documents[0], "left");
        TextEditor atReplica = await EditAsync(documents[0]);
        LocalTextEditor atClient = local.Edit(local.Map("pages").Text("note"));
        (how == "flush" ? atReplica.Text : atClient.Text).Delete(0, 200_000);
        LocalResult result = how == "removal"
            ? local.Commit(new DocumentChange().Remove(local.Map("pages"), "note"))
            : atClient.Flush();
        Assert.Equal(default, result.Refusal);
        _ = await atReplica.FlushAsync(1, Token);
        DocumentReceipt last = await documents[0].ImportAsync(local.ExportPending(), 2, cancellationToken: Token);

        await UntilAsync(async () => (await documents[1].ExportAsync([], default, Token)).Value!.Length < 10_000);
        Assert.Equal("left", await ReadAsync(documents[1], last));
    }

    [SimulatedFact]
    public async Task Unflushed_insertions_keep_their_order_when_the_text_is_removed()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document document = (await OpenAsync(cluster, 1, Token))[0];
        for (int seed = 0; seed < 30; seed++)
        {
            var random = new Random(seed);
            TextEditor editor = await EditAsync(document);
            editor.Text.Replace(0, editor.Text.Length, "......");
            _ = await editor.FlushAsync(1, Token);
            for (char letter = 'a'; letter < 'a' + 2 + (seed % 12); letter++)
            {
                editor.Text.Insert(random.Next(editor.Text.Length + 1), $"{letter}{char.ToUpperInvariant(letter)}");
                editor.Text.Delete(random.Next(editor.Text.Length), random.Next(4) / 3);
            }

            string expected = editor.Text.ToString().Replace(".", "", StringComparison.Ordinal);
            _ = await document.Map("pages").RemoveAsync("note", 1, Token);
            _ = await editor.PullAsync(default, Token);
            Assert.Equal(expected, editor.Text.ToString());
            Assert.Equal(expected, await ReadAsync(document, await editor.FlushAsync(1, Token)));
        }
    }

    [SimulatedFact]
    public async Task A_deletion_is_freed_after_its_handle_closes_except_in_a_map_that_keeps_keys()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(replicas: 1);
        string content = new Random(1).GetString("abcdefghijklmnopqrstuvwxyz", 100_000);
        foreach (DocumentMapKind kind in new[] { DocumentMapKind.KeepsKey, DocumentMapKind.KeepsChange })
        {
            Document document = await cluster[1].Documents.OpenAsync($"{kind}", cancellationToken: Token);
            TextEditor editor = (await document.Map("pages", kind).Text("note").OpenAsync(default, Token)).Value!;
            editor.Text.Insert(0, content);
            _ = await editor.FlushAsync(1, Token);
            editor.Text.Delete(0, content.Length);
            _ = await editor.FlushAsync(1, Token);
            await document.CloseAsync(Token);
        }

        await UntilAsync(async () => await SizeAsync(DocumentMapKind.KeepsChange) < 10_000);
        Assert.True(await SizeAsync(DocumentMapKind.KeepsKey) > 50_000);

        async Task<int> SizeAsync(DocumentMapKind kind)
        {
            Document document = await cluster[1].Documents.OpenAsync($"{kind}", cancellationToken: Token);
            return (await document.ExportAsync([], default, Token)).Value!.Length;
        }
    }

    private static DocumentText NoteOf(Document document) => document.Map("pages").Text("note");

    private async Task<TextEditor> EditAsync(Document document) =>
        (await NoteOf(document).OpenAsync(default, Token)).Value!;

    private async Task AppendAsync(Document document, string text)
    {
        TextEditor editor = await EditAsync(document);
        editor.Text.Insert(editor.Text.Length, text);
        Assert.Equal(Outcome.Acknowledged, (await editor.FlushAsync(1, Token)).Outcome);
    }

    /// <summary>Until only the anchor and the snapshot are left.</summary>
    private Task CompactAsync(Document document) => UntilAsync(async () =>
        (await NoteOf(document).CompactAsync(Token)).Result == 1 && (await document.StatusAsync(Token)).Entries == 2);

    private async Task<string?> ReadAsync(Document document, DocumentReceipt after) =>
        (await NoteOf(document).ReadAsync(DocumentRead.AtLeast(after.Token), Token)).Value;
}
