using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests.Documents;

/// <summary>Documents that are identified by name: creation without a network, listing, closing and deletion.</summary>
public sealed class NamedDocumentTests
{
    private static readonly string[] Names = ["ann", "bob", "cy", "di", "ed", "flo"];

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Replicas_that_create_the_same_names_apart_converge_in_every_shard()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, TwoShards);
        _ = await OpenAsync(cluster, 2, default);
        await Task.WhenAll(cluster.StopAsync(1), cluster.StopAsync(2));
        foreach (uint replica in new uint[] { 1, 2 })
        {
            await cluster.StartAsync(replica);
            await WriteAllAsync(cluster, replica, $"from {replica}");
            await cluster.StopAsync(replica);
        }

        await Task.WhenAll(cluster.StartAsync(1), cluster.StartAsync(2));
        Document[] all = await Task.WhenAll(Names.Select(name => Open(cluster, 1, name)));
        foreach (Document document in all)
        {
            await UntilAsync(async () => await ItemsOf(document) is ["from 1", "from 2"]);
        }

        Assert.Equal(2, all.Select(static document => document.Replication.Loop).Distinct().Count());
        Assert.Equal(Names, await cluster.Engine(2).Documents.ListAsync());
        Assert.Equal(["test"], (await cluster.Engine(2).ListGroupsAsync()).Select(static group => group.Name));
        foreach (Document document in all)
        {
            DocumentChange claim = new DocumentChange().Add(document.Set("owner"), "me");
            DocumentSet owner = document.Set("owner");
            DocumentReceipt receipt = await document.CommitInOrderAsync(claim, view => !view.Contains(owner, "me"));
            Assert.Equal(Outcome.Committed, receipt.Outcome);
        }
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_stale_replica_does_not_bring_a_deleted_document_back()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, Quick);
        Document[] carts = await Task.WhenAll(Open(cluster, 1, "cart"), Open(cluster, 2, "cart"));
        Assert.Equal(2, (await carts[0].Set("items").AddAsync("old", 2)).Copies);
        _ = await carts[0].BoundedCounter("stock").AddAsync(5);
        await cluster.StopAsync(2);
        Assert.Equal(1, (await cluster.Engine(1).Documents.DeleteAsync("cart")).Result);
        _ = await (await Open(cluster, 1, "again")).Set("items").AddAsync("old");
        _ = await cluster.Engine(1).Documents.DeleteAsync("again");
        _ = await (await Open(cluster, 1, "again")).Set("items").AddAsync("new");
        await cluster.StopAsync(1);

        await cluster.StartAsync(2);
        Document stale = await Open(cluster, 2, "cart");
        Assert.Equal(Outcome.LocalOnly, (await stale.Set("items").AddAsync("late")).Outcome);
        _ = await (await Open(cluster, 2, "again")).Set("items").AddAsync("late");
        Task<List<DocumentNotice>> watch = stale.WatchAsync().ToListAsync().AsTask();
        await cluster.StartAsync(1);
        _ = await watch.Within(Cluster.Patience);
        Assert.Equal(RefusalCode.DocumentDeleted, (await stale.Set("items").AddAsync("later")).Refusal.Code);
        Assert.Equal(RefusalCode.DocumentDeleted, (await stale.Set("items").ReadAsync()).Refusal.Code);
        foreach (uint replica in new uint[] { 1, 2 })
        {
            Document again = await Open(cluster, 1, "again");
            DocumentToken all = (await again.KeysAsync(DocumentRead.Quorum(2))).Token;
            Assert.Equal(default, await stale.Replication.ReachAsync(DocumentRead.AtLeast(all), default));
            again = await Open(cluster, replica, "again");
            Assert.Equal(["new"], await ItemsOf(again));
            Assert.Equal(["again"], await cluster.Engine(replica).Documents.ListAsync());

            // Two names, one map and its set: nothing is left of the deleted contents.
            Assert.Equal(4, (await again.StatusAsync()).Objects);
        }
    }

    [SimulatedFact]
    public async Task Handles_see_only_their_own_document_and_close_separately()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        DocumentCatalog catalog = cluster.Engine(1).Documents;
        (Document a, Document same, Document b) =
            (await catalog.OpenAsync("a"), await catalog.OpenAsync("a"), await catalog.OpenAsync("ab"));
        Task<List<DocumentNotice>> notices = a.WatchAsync().ToListAsync().AsTask();
        _ = await b.Counter("other").AddAsync(1);
        _ = await same.CommitAsync(new DocumentChange().Add(a.Map("m").Set("s"), "x").Add(a.Counter("gone"), 1));
        _ = await a.CommitAsync(new DocumentChange().Remove(a, "gone").Remove(a, "other"));
        Assert.Contains("m", (await a.KeysAsync()).Value!);
        Assert.Equal(0, (await a.Counter("gone").ReadAsync()).Value);
        Assert.Equal(["other"], (await b.KeysAsync()).Value!);

        var forged = new PathOnly(((IDocumentObject)b.Counter("other")).Path);
        _ = Assert.Throws<ArgumentException>(() => a.WatchAsync(forged));
        _ = await Assert.ThrowsAsync<ArgumentException>(
            async () => await a.CommitAsync(new DocumentChange().Reset(forged)));
        _ = await Assert.ThrowsAsync<ArgumentException>(
            async () => await a.CommitAsync(new DocumentChange().Add(b.Counter("other"), 1)));

        await a.CloseAsync();
        Assert.Equal(["m/s", "gone"], (await notices).Select(static notice => notice.Key).Distinct());
        Assert.Equal(RefusalCode.Closing, (await a.Counter("n").AddAsync(1)).Refusal.Code);
        Assert.Equal(Outcome.Acknowledged, (await same.Counter("n").AddAsync(1)).Outcome);
        Assert.Equal(["ab"], await catalog.ListAsync("ab"));
        DocumentReceipt nothing = await catalog.DeleteAsync("c");
        Assert.Equal((Outcome.Acknowledged, 0), (nothing.Outcome, nothing.Result));
        Assert.Equal((true, false), (await catalog.ExistsAsync("a"), await catalog.ExistsAsync("c")));

        _ = await cluster.Engine(1).OpenDocumentAsync("carts", Carts);
        var error = await Assert.ThrowsAsync<EngineOpenException>(() => Open(cluster, 1, "carts"));
        Assert.Contains("numbered document 9 has this name", error.Message, StringComparison.Ordinal);
        foreach (string name in new[] { "", new('x', 129), "\uD83D" })
        {
            _ = await Assert.ThrowsAsync<ArgumentException>(() => Open(cluster, 1, name));
        }
    }

    [SimulatedFact]
    public async Task Documents_and_deletions_survive_snapshots_and_backups()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1, TwoShards);
        await WriteAllAsync(cluster, 1, "kept");
        _ = await cluster.Engine(1).Documents.DeleteAsync("flo");
        using var backup = new MemoryStream();
        _ = await cluster.Engine(1).BackupAsync(backup);
        await cluster.StopAsync(1);
        Directory.Delete(cluster.Directory(1), recursive: true);
        backup.Position = 0;
        _ = await Engine.RestoreAsync(backup, cluster.OptionsOf(1));

        await cluster.StartAsync(1);
        Assert.Equal(Names[..^1], await cluster.Engine(1).Documents.ListAsync());
        await WriteAllAsync(cluster, 1, "new");
        Assert.Equal(["new"], await ItemsOf(await Open(cluster, 1, "flo")));
        foreach (string name in Names[..^1])
        {
            Assert.Equal(["kept", "new"], await ItemsOf(await Open(cluster, 1, name)));
        }
    }

    [SimulatedFact]
    public async Task Restores_into_more_shards_keep_old_names_for_a_joiner_too_and_spread_new_ones()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1, Quick);
        await WriteAllAsync(cluster, 1, "1");
        List<string> names = [.. Names];
        foreach (int shards in new[] { 2, 3 })
        {
            using var backup = new MemoryStream();
            _ = await cluster.Engine(1).BackupAsync(backup);
            await cluster.StopAsync(1);
            Directory.Delete(cluster.Directory(1), recursive: true);
            cluster.Options = options => Quick(options) with { Shards = shards };
            _ = await cluster.RestoreAsync(backup.ToArray());
            await cluster.StartAsync(1);
            await WriteAllAsync(cluster, 1, $"{shards}");
            names.AddRange(Enumerable.Range(0, 12).Select(i => $"{shards}/{i}"));
            Document[] all = await Task.WhenAll(names.Select(name => Open(cluster, 1, name)));
            Assert.Equal(shards, all.DistinctBy(static document => document.Replication.Loop).Count());
            Assert.Equal(names.Order(StringComparer.Ordinal), await cluster.Engine(1).Documents.ListAsync());
        }

        cluster.Format(2);
        await cluster.StartAsync(2);
        Task writing = WriteAllAsync(cluster, 2, "joiner");
        await AddAsync((await Open(cluster, 1, "ann")).Control, cluster, 2, default);
        await writing;
        foreach (string name in Names)
        {
            Document document = await Open(cluster, 1, name);
            await UntilAsync(async () => await ItemsOf(document) is ["1", "2", "3", "joiner"]);
            Assert.Equal(1, (await cluster.Engine(2).Documents.DeleteAsync(name)).Result);
            Assert.True(await cluster.Engine(2).Documents.IsDeletedAsync(name));
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_joiner_and_its_reformatted_successor_receive_every_shard()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, TwoShards);
        await Task.WhenAll(WriteAllAsync(cluster, 1, "first"), cluster.Engine(2).Documents.ListAsync().AsTask());
        Document first = await Open(cluster, 1, "ann");
        for (int round = 1; round <= 2; round++)
        {
            cluster.Format(3);
            await cluster.StartAsync(3);
            Task writing = WriteAllAsync(cluster, 3, $"round {round}", copies: 3);
            await AddAsync(first.Control, cluster, 3, default);
            await writing;
            foreach (string name in Names)
            {
                Document joined = await Open(cluster, 3, name);
                await UntilAsync(async () => (await ItemsOf(joined)).Count == round + 1);
            }

            await ChangeAsync(stop => first.Control.RemoveAsync(3, stop), default);
            await cluster.StopAsync(3);
            Directory.Delete(cluster.Directory(3), recursive: true);
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_copy_from_before_the_first_named_document_writes_alone_and_nothing_is_lost_or_doubled()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, Quick);
        _ = await OpenAsync(cluster, 2, default);
        await cluster.StopAsync(2);
        string copy = Directory.CreateDirectory(cluster.Directory(2) + ".copy").FullName;
        Array.ForEach(
            Directory.GetFiles(cluster.Directory(2)),
            file => File.Copy(file, Path.Combine(copy, Path.GetFileName(file))));
        await cluster.StartAsync(2);
        Assert.Equal(2, (await (await Open(cluster, 2, "cart")).Counter("n").AddAsync(1, 2)).Copies);
        await Task.WhenAll(cluster.StopAsync(1), cluster.StopAsync(2));
        Directory.Delete(cluster.Directory(2), recursive: true);
        Directory.Move(copy, cluster.Directory(2));

        await cluster.StartAsync(2);
        Document old = await Open(cluster, 2, "cart");
        int actor = (await old.StatusAsync()).Actor;
        Assert.Equal(Outcome.LocalOnly, (await old.Counter("n").AddAsync(10)).Outcome);
        await cluster.StartAsync(1);
        foreach (Document cart in new[] { await Open(cluster, 1, "cart"), old })
        {
            await UntilAsync(async () => (await cart.Counter("n").ReadAsync()).Value == 11);
        }

        Assert.NotEqual(actor, (await old.StatusAsync()).Actor);
    }

    private static EngineOptions Quick(EngineOptions options) => QuickClose(options) with
    {
        NamedDocuments = new() { ReportEvery = Carts.ReportEvery, OpenTimeout = Cluster.Patience },
    };

    private static EngineOptions TwoShards(EngineOptions options) => Quick(options) with { Shards = 2 };

    private static Task<Document> Open(Cluster cluster, uint replica, string name) =>
        cluster.Engine(replica).Documents.OpenAsync(name).AsTask();

    private static async Task<IReadOnlyList<string>> ItemsOf(Document document) =>
        (await document.Set("items").ReadAsync()).Value!;

    private static Task WriteAllAsync(Cluster cluster, uint replica, string item, int copies = 1) =>
        Task.WhenAll(Names.Select(async name =>
        {
            Document document = await Open(cluster, replica, name);
            Assert.Equal(Outcome.Acknowledged, (await document.Set("items").AddAsync(item, copies)).Outcome);
        }));

    private sealed record PathOnly(ReadOnlyMemory<byte> Path) : IDocumentObject;
}
