// Goal: clients and tokens of a document notice a restore, a new format and a forced recovery, and nothing else makes
// them resynchronize. Method: engines in this process, on loopback and real disks.
using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.LocalDocumentTests;

namespace CoreEngine.Tests.Documents;

public sealed class DocumentHistoryTests
{
    private readonly LocalDocument _alice = new("notes");

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_client_keeps_its_edits_and_removes_nothing_of_others(bool isRestored)
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document notes = await OpenAsync(cluster);
        await OrderAsync(_alice, notes, "tea");
        byte[] backup = await BackUpAsync(cluster);
        await OrderAsync(_alice, notes, "milk");
        Commit(_alice, new DocumentChange().Remove(_alice.Set("cart"), "tea").Add(_alice.Counter("items"), 10));
        Commit(_alice, new DocumentChange().Remove(_alice.Set("cart"), "milk"));

        // The second time, the same backup gives yet another history.
        foreach (string item in (string[])["salt", "soap"])
        {
            notes = await ReplaceAsync(cluster, isRestored ? backup : null);
            await OrderAsync(new LocalDocument("notes"), notes, item);
            Assert.Equal(RefusalCode.AnotherHistory, (await notes.ImportAsync(_alice.ExportPending())).Refusal.Code);
            LocalResult result = await FetchAsync(_alice, notes);
            Assert.True(result.HistoryChanged);
            Assert.Equal(item == "soap" ? 0 : isRestored ? 1 : 2, result.AffectedChanges);
            Assert.Equal([item], _alice.View.Read(_alice.Set("cart")));
        }

        await SyncAsync(LocalDocument.Load(_alice.Save()), notes);
        await SyncAsync(_alice, notes);
        Assert.Equal(["soap"], (await notes.Set("cart").ReadAsync()).Value);
        Assert.Equal(isRestored ? 12 : 11, (await notes.Counter("items").ReadAsync()).Value);
    }

    [SimulatedFact]
    public async Task Additions_from_another_history_are_accepted_at_once_and_count_once()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document notes = await OpenAsync(cluster);
        byte[] backup = await BackUpAsync(cluster);
        await OrderAsync(_alice, notes, "milk");
        Commit(_alice, new DocumentChange().Add(_alice.Set("cart"), "rice").Add(_alice.Counter("items"), 10));
        notes = await ReplaceAsync(cluster, backup);
        Assert.Equal(1, (await notes.ImportAsync(_alice.ExportPending())).Result);
        Assert.True((await FetchAsync(_alice, notes)).HistoryChanged);
        Assert.Equal((0, 10), (_alice.PendingChanges, _alice.View.Read(_alice.Counter("items"))));
        Assert.Equal(["rice"], _alice.View.Read(_alice.Set("cart")));
    }

    [SimulatedFact]
    public async Task What_a_restore_has_lost_stays_in_the_saved_document_until_it_is_discarded()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document notes = await OpenAsync(cluster);
        await OrderAsync(_alice, notes, "tea");
        var idle = LocalDocument.Load(_alice.Save());
        byte[] backup = await BackUpAsync(cluster);
        await OrderAsync(_alice, notes, "milk");
        Commit(_alice, new DocumentChange().Add(_alice.Set("cart"), "rice"));
        notes = await ReplaceAsync(cluster, backup);
        Assert.True((await FetchAsync(idle, notes)).HistoryChanged);
        Assert.Empty(idle.ReplacedContents);

        Assert.True((await FetchAsync(_alice, notes)).HistoryChanged);
        var loaded = LocalDocument.Load(_alice.Save());
        Assert.Equal(["rice", "tea"], loaded.View.Read(loaded.Set("cart")));
        var before = LocalDocument.Load(Assert.Single(loaded.ReplacedContents).Span);
        Assert.Equal(["milk", "tea"], before.View.Read(before.Set("cart")));
        Assert.Empty(LocalDocument.Load(loaded.Export(default)).ReplacedContents);
        loaded.DiscardReplaced();
        Assert.Empty(LocalDocument.Load(loaded.Save()).ReplacedContents);
    }

    [SimulatedFact]
    public async Task An_outdated_replica_without_a_majority_does_not_take_a_client_back()
    {
        await using Cluster old = await Cluster.OpenAsync(2, DocumentSteps.QuickClose);
        Document outdated = (await Task.WhenAll(OpenAsync(old, 1), OpenAsync(old, 2)))[0];
        await old.StopAsync(2);
        await using Cluster current = await Cluster.OpenAsync(1);
        await OrderAsync(_alice, await OpenAsync(current), "tea");
        Assert.True((await outdated.ExportAsync(_alice.Version())).Refusal.IsTransient);
    }

    [SimulatedFact]
    public async Task An_open_editor_converges_and_delivers_what_followed_a_lost_edit()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document notes = await OpenAsync(cluster);
        LocalTextEditor editor = _alice.Edit(_alice.Text("body"));
        Type("one ");
        await SyncAsync(_alice, notes);
        byte[] backup = await BackUpAsync(cluster);
        Type("two ");
        TextCursor lost = editor.Text.CursorAt(6);
        Assert.Equal(default, (await notes.ImportAsync(_alice.ExportPending())).Refusal);
        Type("three ");
        _ = await FetchAsync(_alice, notes);
        editor.Text.Insert(editor.Text.Length, "four ");

        notes = await ReplaceAsync(cluster, backup);
        Assert.Equal(1, (await FetchAsync(_alice, notes)).AffectedChanges);
        Assert.Equal((1, 2), (_alice.PendingChanges, LocalDocument.Load(_alice.Save()).PendingChanges));
        Assert.NotEmpty(editor.Pull());
        Assert.Null(editor.Text.OffsetOf(lost));
        Type("five ");
        await SyncAsync(_alice, notes);
        _ = editor.Pull();
        string stored = (await notes.Text("body").ReadAsync()).Value!;
        Assert.Equal(stored, editor.Text.ToString());
        Assert.Equal(["five", "four", "one", "three"], stored.Trim().Split(' ').Order(StringComparer.Ordinal));

        void Type(string text)
        {
            editor.Text.Insert(editor.Text.Length, text);
            Assert.True(editor.Flush().IsApplied);
        }
    }

    [SimulatedFact]
    public async Task An_insertion_under_a_lost_node_goes_to_the_root()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document notes = await OpenAsync(cluster);
        byte[] backup = await BackUpAsync(cluster);
        var folder = new ItemId((await notes.Tree("files").InsertAsync(ItemPosition.Last(), "folder")).Result);
        _ = await FetchAsync(_alice, notes);
        var file = ItemId.New();
        Commit(_alice, new DocumentChange().Insert(_alice.Tree("files"), file, ItemPosition.Last(folder), "file"));
        notes = await ReplaceAsync(cluster, backup);
        Assert.Equal(1, (await FetchAsync(_alice, notes)).AffectedChanges);
        await SyncAsync(_alice, notes);
        Assert.Equal(file, Assert.Single((await notes.Tree("files").ChildrenAsync()).Value!).Id);
    }

    [SimulatedFact]
    public async Task A_token_of_an_earlier_history_is_refused_although_its_dots_exist_again()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document notes = await OpenAsync(cluster);
        byte[] backup = await BackUpAsync(cluster);
        DocumentToken written = (await OrderAsync(notes)).Token, read = (await notes.KeysAsync()).Token;
        Assert.True(DocumentToken.TryParse(written.ToString(), out DocumentToken parsed));
        Assert.Equal(written, parsed);
        Assert.True((await notes.KeysAsync(DocumentRead.AtLeast(parsed.Join(read)))).IsGranted);

        notes = await ReplaceAsync(cluster, backup);
        DocumentToken current = (await OrderAsync(notes)).Token;
        Assert.Equal(written.Dot, current.Dot);
        foreach (DocumentToken token in (DocumentToken[])[written, read, parsed, current.Join(read)])
        {
            var level = DocumentRead.AtLeast(token);
            Assert.Equal(RefusalCode.AnotherHistory, (await notes.Counter("n").ReadAsync(level)).Refusal.Code);
            Assert.Equal(RefusalCode.AnotherHistory, (await notes.WaitAsync(level)).Code);
        }

        Assert.Equal(1, (await notes.Counter("n").ReadAsync(DocumentRead.AtLeast(current))).Value);

        static ValueTask<DocumentReceipt> OrderAsync(Document notes) =>
            notes.CommitInOrderAsync(new DocumentChange().Add(notes.Counter("n"), 1));
    }

    [Fact]
    public void A_token_with_a_history_has_the_format_of_one_without()
    {
        var token = new DocumentToken(9, new Dot(2, 5)) { History = 1UL << 35 };
        var reader = new ByteReader(System.Buffers.Text.Base64Url.DecodeFromChars(token.ToString()));
        var vector = new VersionVector();
        Assert.True(reader.TryVarint(out _) && vector.TryRead(ref reader) && reader.IsAtEnd);
        Assert.Equal(5UL, vector[2]);
        Assert.Equal("CQECBQ", (token with { History = 0 }).ToString());
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_replica_that_starts_alone_knows_its_history_and_a_forced_recovery_changes_it()
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            3, static options => DocumentSteps.QuickClose(options) with { NamedDocuments = new() { Copies = 1 } });
        Document[] all = await Task.WhenAll(OpenAsync(cluster, 1), OpenAsync(cluster, 2), OpenAsync(cluster, 3));
        await OrderAsync(_alice, all[0], "tea");
        var token = DocumentRead.AtLeast((await all[0].KeysAsync()).Token);
        await Task.WhenAll(cluster.StopAsync(1), cluster.StopAsync(2), cluster.StopAsync(3));
        await cluster.StartAsync(1);
        Document notes = await OpenAsync(cluster);
        Assert.True((await notes.KeysAsync(token)).IsGranted);
        Commit(_alice, new DocumentChange().Add(_alice.Set("cart"), "milk"));
        await SyncAsync(_alice, notes);

        Commit(_alice, new DocumentChange().Remove(_alice.Set("cart"), "tea"));
        Assert.Equal(Outcome.Committed, (await notes.Control.ForceRecoverAsync(acceptDataLoss: true)).Outcome);
        LocalResult result = await FetchAsync(_alice, notes);
        Assert.Equal((true, 0), (result.HistoryChanged, result.AffectedChanges));
        await SyncAsync(_alice, notes);
        Assert.Equal(["milk"], (await notes.Set("cart").ReadAsync()).Value);
        Assert.Equal(RefusalCode.AnotherHistory, (await notes.KeysAsync(token)).Refusal.Code);
    }

    private static async Task<Document> OpenAsync(Cluster cluster, uint replica = 1) =>
        await cluster.Engine(replica).Documents.OpenAsync("notes");

    private static async Task<byte[]> BackUpAsync(Cluster cluster)
    {
        using var backup = new MemoryStream();
        _ = await cluster.LeaderAsync();
        _ = await cluster.Engine(1).BackupAsync(backup);
        return backup.ToArray();
    }

    /// <param name="backup">Null to format.</param>
    private static async Task<Document> ReplaceAsync(Cluster cluster, byte[]? backup)
    {
        await cluster.StopAsync(1);
        Directory.Delete(cluster.Directory(1), recursive: true);
        if (backup is null)
        {
            cluster.Format(1);
        }
        else
        {
            using var source = new MemoryStream(backup);
            _ = await Engine.RestoreAsync(source, cluster.OptionsOf(1));
        }

        await cluster.StartAsync(1);
        return await OpenAsync(cluster);
    }

    private static Task OrderAsync(LocalDocument client, Document replica, string item)
    {
        Commit(client, new DocumentChange().Add(client.Set("cart"), item).Add(client.Counter("items"), 1));
        return SyncAsync(client, replica);
    }

    private static async Task<LocalResult> FetchAsync(LocalDocument client, Document replica)
    {
        Reading<byte[]> reply = await replica.ExportAsync(client.Version());
        Assert.Equal(default, reply.Refusal);
        LocalResult result = client.Import(reply.Value);
        Assert.Equal(default, result.Refusal);
        return result;
    }

    private static async Task SyncAsync(LocalDocument client, Document replica)
    {
        Assert.Equal(default, (await replica.ImportAsync(client.ExportPending())).Refusal);
        Assert.False((await FetchAsync(client, replica)).HistoryChanged);
        Assert.Equal(0, client.PendingChanges);
    }
}
