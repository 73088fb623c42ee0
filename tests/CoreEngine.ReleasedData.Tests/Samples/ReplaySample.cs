using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Model;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>Random work of a replica and its clients, without a snapshot, so that recovery executes all of it again.
/// Equal digests show that the replay produced the release's entries.</summary>
internal sealed class ReplaySample(int seed, int steps) : ISample
{
    private const int Clients = 3;

    private static readonly SnapshotOptions Never = new() { LogBytes = 1 << 30 };

    private readonly Random _random = new(seed);
    private readonly List<ItemId> _items = [];

    public SnapshotOptions Snapshots => Never;

    public Task OpenAsync(IReadOnlyList<Replica> replicas) => DocumentsAsync(replicas[0]);

    public async Task WriteAsync(IReadOnlyList<Replica> replicas)
    {
        Document[] documents = await DocumentsAsync(replicas[0]);
        foreach (Document document in documents)
        {
            _items.Clear();
            LocalDocument[] clients = [.. Enumerable.Range(0, Clients).Select(_ => new LocalDocument(document.Name))];
            for (int step = 0; step < steps; step++)
            {
                await StepAsync(document, clients, step);
            }

            for (int i = 0; i < Clients; i++)
            {
                Edit(clients[i]);
                await File.WriteAllBytesAsync(replicas[0].PathOf($"{document.Name}-{i}.saved"), clients[i].Save());
            }
        }

        // Only the control group, number 0, has a snapshot.
        Expect(true, Directory.GetFiles(replicas[0].PathOf("replica-1"), "snap-*")
            .All(static file => Path.GetFileName(file).StartsWith("snap-00000000-", StringComparison.Ordinal)));
    }

    public async Task CheckAsync(IReadOnlyList<Replica> replicas, int restarts)
    {
        Document[] documents = await DocumentsAsync(replicas[0]);
        foreach (Document document in restarts == 0 ? documents : [])
        {
            // Ordered changes that only the control log holds are applied after opening. This waits for them.
            Expect(Outcome.Committed, (await document.CommitInOrderAsync(new DocumentChange())).Outcome);
            DocumentStatus status = await document.StatusAsync();
            var copy = new LocalDocument(document.Name);
            await PullAsync(copy, document);
            Console.WriteLine($"{document.Name}: {status.Entries} entries, digest {status.Digest}, {Describe(copy)}");
        }

        foreach (Document document in documents)
        {
            for (int i = 0; i < Clients; i++)
            {
                string path = replicas[0].PathOf($"{document.Name}-{i}.saved");
                var client = LocalDocument.Load(await File.ReadAllBytesAsync(path));
                Console.WriteLine($"client {i}: {client.PendingChanges} pending, {Describe(client)}");
                DocumentReceipt receipt = await document.ImportAsync(client.ExportPending());
                await PullAsync(client, document);
                Console.WriteLine($"  {receipt.Outcome}, {receipt.Result} new, {client.PendingChanges} pending, "
                    + $"{client.View.Read(client.Counter("views"))} views");
            }
        }
    }

    private static async Task<Document[]> DocumentsAsync(Replica replica) =>
    [
        await replica.Engine.Documents.OpenAsync("named"),
        await replica.Engine.OpenDocumentAsync("numbered", new() { Number = 9, Snapshots = Never }),
    ];

    private static async Task PullAsync(LocalDocument client, Document document) =>
        Expect(default, client.Import((await document.ExportAsync(client.Version())).Value).Refusal);

    private static string Describe(LocalDocument document)
    {
        static string Hash(string text) =>
            $"{text.Length}/{Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 4)}";
        string Outline(ItemId parent) => string.Join(' ', document.View.Children(document.Tree("tree"), parent)
            .Select(node => $"{node.Text}({Outline(node.Id)})"));
        DocumentView view = document.View;
        DocumentMap map = document.Map("map", DocumentMapKind.KeepsKey);
        IEnumerable<string> keys = view.Keys(map).Order(StringComparer.Ordinal)
            .Select(key => $"{key}={document.View.Read(map.Counter(key))}{document.View.Read(map.Text(key))}");
        return $"tree {Hash(Outline(ItemId.Root))}, map {Hash(string.Join(' ', keys))}, "
            + $"list {Hash(string.Join(' ', view.Read(document.List("list")).Select(static item => item.Text)))}, "
            + $"text {Hash(view.Read(document.Map("texts").Text("body")))}, "
            + $"views {view.Read(document.Counter("views"))}, huge {view.Read(document.Counter("huge"))}";
    }

    /// <summary>Refusals are part of the work, because a replay must repeat them.</summary>
    private async Task StepAsync(Document document, LocalDocument[] clients, int step)
    {
        LocalDocument client = clients[_random.Next(Clients)];
        Edit(client);
        _ = await document.CommitAsync(Change(document.Tree("tree"), document.List("list")));
        switch (_random.Next(12))
        {
            case < 5:
                DeltaOptions options = _random.Next(3) == 0 ? DeltaOptions.InOrder : DeltaOptions.None;
                _ = await document.ImportAsync(client.ExportPending(), options: options);
                await PullAsync(client, document);
                break;
            case 5:
                LocalDocument other = clients[_random.Next(Clients)];
                _ = other.Import(client.Export(other.Version()));
                break;
            case 6:
                _ = await document.Map("texts").Text("body").CompactAsync();
                break;
            case 7:
                _ = await document.Counter("huge").AddAsync(long.MaxValue / 3);
                break;
            case 8 when step < steps / 2:
                _ = client.Commit(new DocumentChange().Add(client.Counter("huge"), long.MaxValue / 3));
                break;
        }

        if (step == steps / 3)
        {
            await OverflowTrashAsync(document);

            // Together, these are too large for one ordered change.
            for (int i = 0; i < 2; i++)
            {
                DocumentChange large = new DocumentChange().Add(client.Counter("views"), 1000)
                    .Set(client.Register($"large{i}"), new string('x', 150_000));
                Expect(default, client.Commit(large).Refusal);
            }
        }
    }

    /// <summary>Removes known folders and then more nodes than the trash keeps, so that the folders are purged.
    /// </summary>
    private async Task OverflowTrashAsync(Document document)
    {
        DocumentTree tree = document.Tree("tree");
        foreach (ItemId item in _items.Where(static (_, i) => i % 2 == 0))
        {
            _ = await tree.RemoveAsync(item);
        }

        for (int batch = 0; batch < 11; batch++)
        {
            var change = new DocumentChange();
            for (int i = 0; i < 100; i++)
            {
                var node = new ItemId(1_000_000 + (batch * 100) + i);
                change.Insert(tree, node, ItemPosition.Last(), "").Remove(tree, node);
            }

            Expect(Outcome.Acknowledged, (await document.CommitAsync(change)).Outcome);
        }

        await UntilAsync(async () => (await tree.InsertAsync(ItemPosition.Last(), "")).Result is not 0 and long id
            && (await tree.RemoveAsync(new(id))).Result == 1 && (await tree.FindAsync(new(1_000_000))).Value is null);
    }

    private void Edit(LocalDocument client)
    {
        for (int i = 0; i < 4; i++)
        {
            _ = client.Commit(Change(client.Tree("tree"), client.List("list")));
        }

        (DocumentMap map, string key) = (client.Map("map", DocumentMapKind.KeepsKey), $"k{_random.Next(3)}");
        _ = client.Commit(_random.Next(16) switch
        {
            0 => new DocumentChange().Remove(client.Map("texts"), "body"),
            < 4 => new DocumentChange().Remove(map, key),
            _ => new DocumentChange().Add(map.Counter(key), 1).Add(client.Counter("views"), 1),
        });
        LocalTextEditor editor = client.Edit(_random.Next(4) == 0 ? map.Text(key) : client.Map("texts").Text("body"));
        editor.Text.Insert(_random.Next(editor.Text.Length + 1), $"word{_random.Next(100)} ");
        editor.Text.Delete(_random.Next(editor.Text.Length - 2), 2);
        _ = editor.Flush();
    }

    private DocumentChange Change(DocumentTree tree, DocumentList list)
    {
        (var change, int choice) = (new DocumentChange(), _items.Count < 4 ? 0 : _random.Next(16));
        if (choice < 2)
        {
            _items.Add(new ItemId(100 + _items.Count));
            return change.Insert(tree, _items[^1], ItemPosition.Last(), $"{_items.Count}")
                .Insert(list, _items[^1], ItemPosition.First(), $"{_items.Count}");
        }

        // Recent items, so that concurrent changes conflict.
        ItemId Pick() => _items[^_random.Next(1, int.Min(_items.Count, 16))];
        return choice switch
        {
            < 9 => change.Move(tree, Pick(), ItemPosition.Last(Pick())),
            9 => change.Move(tree, Pick(), ItemPosition.First()),
            10 => change.Remove(tree, Pick()),
            11 => change.Set(tree, Pick(), $"set{_random.Next(100)}"),
            12 => change.Remove(list, Pick()),
            13 => change.Set(list, Pick(), $"set{_random.Next(100)}"),
            _ => change.Move(list, Pick(), ItemPosition.After(Pick())),
        };
    }
}
