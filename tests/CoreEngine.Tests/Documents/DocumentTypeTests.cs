// Goal: every type of object can be had by a host, its own ones too, and they are the same on every replica and after a
// restart. Method: three engines in this process, on loopback and real disks.
using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Documents;

public sealed class DocumentTypeTests
{
    private static readonly HighScores Scores = new();

    private static readonly DocumentOptions Shop = new()
    {
        Number = 7,
        ReportEvery = TimeSpan.FromMilliseconds(50),
        Types = [Scores],
    };

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_hosts_own_type_works_at_every_replica_and_after_a_restart()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] shops = await OpenAsync(cluster, Shop, patience.Token);
        Assert.Equal(1, (await Score(shops[0], "ada", 7, patience.Token)).Result);
        _ = await Score(shops[0], "ada", 3, patience.Token);
        _ = await Score(shops[1], "grace", 9, patience.Token);
        DocumentReceipt last = await shops[2].Map("games").Object(Scores, "chess").DoAsync(
            HighScores.Report, "ada=5"u8.ToArray(), 3, patience.Token);
        Assert.Equal(Outcome.Acknowledged, last.Outcome);
        DocumentToken all = last.Token;
        foreach (Document shop in shops)
        {
            all = all.Join((await shop.Object(Scores, "all").ReadAsync(default, patience.Token)).Token);
        }

        foreach (Document shop in shops)
        {
            Assert.Equal("ada=7 grace=9", await Read(shop, all, patience.Token));
        }

        DocumentReceipt refused = await shops[0].Object(Scores, "all").DoAsync(
            HighScores.Clear, default, 1, patience.Token);
        Assert.Equal((Outcome.Refused, RefusalCode.NeedsOrder), (refused.Outcome, refused.Refusal.Code));
        refused = await Score(shops[0], "nobody", -1, patience.Token);
        Assert.Equal((Outcome.Refused, RefusalCode.RefusedByType), (refused.Outcome, refused.Refusal.Code));

        // The type throws at what makes no sense: that ends as a refusal, also when the log is carried out again.
        refused = await shops[2].Object(Scores, "all").DoAsync(HighScores.Report, "x"u8.ToArray(), 1, patience.Token);
        Assert.Equal((Outcome.Refused, RefusalCode.RefusedByType), (refused.Outcome, refused.Refusal.Code));
        Assert.Contains("TryExecute", (await shops[2].StatusAsync(patience.Token)).TypeFault, StringComparison.Ordinal);
        Assert.Null((await shops[0].StatusAsync(patience.Token)).TypeFault);

        await cluster.StopAsync(3);
        await cluster.StartAsync(3);
        shops[2] = await cluster.Engine(3).OpenDocumentAsync("shop", Shop, patience.Token);
        Assert.Equal("ada=7 grace=9", await Read(shops[2], all, patience.Token));
        DocumentObject scores = shops[2].Object(Scores, "all");
        DocumentReceipt cleared = await shops[2].CommitInOrderAsync(
            new DocumentChange().Do(scores, HighScores.Clear),
            view => Encoding.UTF8.GetString(view.Read(scores)).StartsWith("ada", StringComparison.Ordinal),
            patience.Token);
        Assert.True(cleared.Outcome == Outcome.Committed, cleared.ToString());
        Assert.Equal("", await Read(shops[0], cleared.Token, patience.Token));
    }

    [SimulatedFact]
    public async Task A_document_with_changes_of_a_type_does_not_open_without_it()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document shop = await cluster.Engine(1).OpenDocumentAsync("shop", Shop, patience.Token);
        _ = await Score(shop, "ada", 7, patience.Token);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        EngineOpenException refused = await Assert.ThrowsAsync<EngineOpenException>(async () =>
            await cluster.Engine(1).OpenDocumentAsync("shop", Shop with { Types = [] }, patience.Token));
        Assert.Contains("DocumentOptions.Types", refused.Message, StringComparison.Ordinal);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        shop = await cluster.Engine(1).OpenDocumentAsync("shop", Shop, patience.Token);
        Assert.Equal("ada=7", await Read(shop, default, patience.Token));
    }

    [SimulatedFact]
    public async Task A_type_that_was_not_named_or_takes_a_kind_of_others_is_misuse()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(1);
        ArgumentException twice = await Assert.ThrowsAsync<ArgumentException>(async () =>
            await cluster.Engine(1).OpenDocumentAsync("shop", Shop with { Types = [Scores, Scores] }, patience.Token));
        Assert.Contains("is taken", twice.Message, StringComparison.Ordinal);
        Document shop = await cluster.Engine(1).OpenDocumentAsync("shop", Shop with { Types = [] }, patience.Token);
        Document other = await cluster.Engine(1).OpenDocumentAsync(
            "other", Shop with { Number = 8 }, patience.Token);
        DocumentChange foreign = new DocumentChange().Do(other.Object(Scores, "all"), HighScores.Clear);
        _ = await Assert.ThrowsAsync<ArgumentException>(async () => await shop.CommitAsync(foreign, 1, patience.Token));
        _ = Assert.Throws<ArgumentException>(() => shop.WatchAsync(default(DocumentSet)));
        ArgumentException unknown = Assert.Throws<ArgumentException>(() => shop.Object(Scores, "all"));
        Assert.Contains("DocumentOptions.Types", unknown.Message, StringComparison.Ordinal);
        _ = Assert.Throws<ArgumentOutOfRangeException>(() => shop.Set("s", (DocumentSetKind)99));
    }

    /// <summary>Two replicas change the same objects without having seen each other: what each kind makes of it.
    /// </summary>
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Every_kind_keeps_its_word_about_changes_at_once()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(2);
        Document[] shops = await OpenAsync(cluster, Shop, patience.Token);
        DocumentSetKind[] sets = Enum.GetValues<DocumentSetKind>();
        DocumentFlagKind[] flags = Enum.GetValues<DocumentFlagKind>();
        DocumentMapKind[] maps = Enum.GetValues<DocumentMapKind>();
        DocumentChange first = new();
        _ = sets.Aggregate(first, (change, kind) => change.Add(shops[0].Set("s", kind), "x"));
        _ = flags.Aggregate(first, (change, kind) => change.Set(shops[0].Flag("f", kind), true));
        _ = maps.Aggregate(first, (change, kind) => change.Add(shops[0].Map("m", kind).Set("key"), "old"));
        _ = await shops[0].CommitAsync(first, 2, patience.Token);

        // Each is up while the other is not: neither sees what the other does.
        await cluster.StopAsync(2);
        DocumentChange[] changes = [Adds(shops[0]), Takes(shops[1])];
        for (int i = 0; i < 2; i++)
        {
            if (i == 1)
            {
                await cluster.StopAsync(1);
                await cluster.StartAsync(2);
                shops[1] = await cluster.Engine(2).OpenDocumentAsync("shop", Shop, patience.Token);
            }

            DocumentReceipt made = await shops[i].CommitAsync(changes[i], 1, patience.Token);
            Assert.True(made.Outcome == Outcome.Acknowledged, made.ToString());
        }

        await cluster.StartAsync(1);
        shops[0] = await cluster.Engine(1).OpenDocumentAsync("shop", Shop, patience.Token);
        DocumentToken all = (await shops[0].Counter("c").ReadAsync(default, patience.Token)).Token
            .Join((await shops[1].Counter("c").ReadAsync(default, patience.Token)).Token);
        foreach (Document shop in shops)
        {
            Assert.Equal(default, await shop.WaitAsync(DocumentRead.AtLeast(all), patience.Token));
            foreach (DocumentSetKind kind in sets)
            {
                bool stays = kind == DocumentSetKind.AdditionWins;
                Assert.Equal(stays, (await shop.Set("s", kind).ContainsAsync("x", default, patience.Token)).Value);
            }

            Assert.True((await shop.Flag("f").ReadAsync(default, patience.Token)).Value);
            Assert.False((await shop.Flag("f", DocumentFlagKind.OffWins).ReadAsync(default, patience.Token)).Value);
            Assert.Equal(["new"], (await shop.Map("m").Set("key").ReadAsync(default, patience.Token)).Value);
            DocumentMap keeps = shop.Map("m", DocumentMapKind.KeepsKey);
            Assert.Equal(["new", "old"], (await keeps.Set("key").ReadAsync(default, patience.Token)).Value);
            Assert.Equal(["a", "b"], await Values(shop, DocumentRegisterKind.All, patience.Token));
            Assert.Equal(["b"], await Values(shop, DocumentRegisterKind.Greatest, patience.Token));
            Assert.Equal(["a"], await Values(shop, DocumentRegisterKind.Least, patience.Token));
            Assert.Single(await Values(shop, DocumentRegisterKind.Latest, patience.Token));
            DocumentCounter up = shop.Counter("c", DocumentCounterKind.OnlyUp);
            Assert.Equal(4, (await up.ReadAsync(default, patience.Token)).Value);
            Assert.Equal(RefusalCode.OperationUnknown, (await up.AddAsync(-1, 1, patience.Token)).Refusal.Code);
            DocumentReceipt full = await shop.CommitAsync(
                new DocumentChange().AddWithin(shop.Counter("full"), long.MaxValue), 1, patience.Token);
            Assert.Equal(long.MaxValue, full.Result);
        }

        DocumentReceipt removed = await shops[0].CommitAsync(
            new DocumentChange().Remove(shops[0], "s").Remove(shops[0], "f").Remove(shops[0], "m")
                .Remove(shops[0], "r").Remove(shops[0], "c").Remove(shops[0], "full"),
            2,
            patience.Token);
        Assert.True(removed.Outcome == Outcome.Acknowledged, removed.ToString());
        Assert.Empty((await shops[1].KeysAsync(DocumentRead.AtLeast(removed.Token), patience.Token)).Value!);
    }

    /// <summary>A removal from a set that only grows does not compile: neither the set nor a change has one.</summary>
    [Fact]
    public async Task Crdt_S09_A_set_that_only_grows_has_no_removal()
    {
        Assert.DoesNotContain(
            typeof(DocumentGrowingSet).GetMethods(),
            static method => method.Name.Contains("Remove", StringComparison.Ordinal));
        Assert.DoesNotContain(
            typeof(DocumentChange).GetMethods(),
            static method => method.Name == nameof(DocumentChange.Remove)
                && method.GetParameters()[0].ParameterType.IsAssignableFrom(typeof(DocumentGrowingSet)));
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(2);
        Document[] shops = await OpenAsync(cluster, Shop, patience.Token);
        DocumentReceipt added = await shops[0].GrowingSet("members").AddAsync("ada", 2, patience.Token);
        _ = await shops[1].CommitAsync(
            new DocumentChange().Add(shops[1].GrowingSet("members"), "grace"), 2, patience.Token);
        Assert.Equal(1, added.Result);
        Reading<IReadOnlyList<string>> members = await shops[1].GrowingSet("members").ReadAsync(
            DocumentRead.AtLeast(added.Token), patience.Token);
        Assert.Equal(["ada", "grace"], members.Value);
        Assert.True((await shops[0].GrowingSet("members").ContainsAsync("grace", default, patience.Token)).Value);
    }

    [Fact]
    public void Kinds_are_named_by_the_methods_that_lead_to_them()
    {
        string[] names = [.. DocumentKinds.Named.ToArray().Select(DocumentKinds.NameOf)];
        Assert.Equal(names.Length, names.Distinct().Count());
        Assert.Equal(["Counter.OnlyUp", "Counter", "BoundedCounter", "Flag", "Flag.OffWins", "GrowingSet"], names[..6]);
        Assert.Equal("Object.64", DocumentKinds.NameOf(Protocol.Crdt.ObjectKind.Custom));
    }

    private static DocumentChange Adds(Document shop)
    {
        DocumentChange change = Write(shop, "a");
        _ = Enum.GetValues<DocumentSetKind>().Aggregate(change, (all, kind) => all.Add(shop.Set("s", kind), "x"));
        _ = Enum.GetValues<DocumentFlagKind>().Aggregate(change, (all, kind) => all.Set(shop.Flag("f", kind), true));
        return Enum.GetValues<DocumentMapKind>().Aggregate(
            change, (all, kind) => all.Add(shop.Map("m", kind).Set("key"), "new"));
    }

    private static DocumentChange Takes(Document shop)
    {
        DocumentChange change = Write(shop, "b");
        _ = Enum.GetValues<DocumentSetKind>().Aggregate(change, (all, kind) => all.Remove(shop.Set("s", kind), "x"));
        _ = Enum.GetValues<DocumentFlagKind>().Aggregate(change, (all, kind) => all.Set(shop.Flag("f", kind), false));
        return Enum.GetValues<DocumentMapKind>().Aggregate(
            change, (all, kind) => all.Remove(shop.Map("m", kind), "key"));
    }

    private static DocumentChange Write(Document shop, string value)
    {
        DocumentChange change = new DocumentChange().Add(shop.Counter("c", DocumentCounterKind.OnlyUp), 2);
        return Enum.GetValues<DocumentRegisterKind>().Aggregate(
            change, (all, kind) => all.Set(shop.Register("r", kind), value));
    }

    /// <summary>A value of the greatest length reaches the others, and comes back from a snapshot.</summary>
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Values_of_the_greatest_length_replicate_and_survive_snapshots()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(2);
        DocumentOptions often = Shop with
        {
            Snapshots = new SnapshotOptions { LogBytes = 1024 * 1024, KeptLogBytes = 0, Age = TimeSpan.FromSeconds(1) },
        };
        Document[] shops = await OpenAsync(cluster, often, patience.Token);
        string longest = new('x', 256 * 1024);
        foreach (DocumentRegisterKind kind in Enum.GetValues<DocumentRegisterKind>())
        {
            DocumentReceipt written = await shops[0].Register("r", kind).SetAsync(longest, 2, patience.Token);
            Assert.Equal((Outcome.Acknowledged, 2), (written.Outcome, written.Copies));
        }

        _ = await shops[0].Fields("f").SetAsync("key", longest, 2, patience.Token);
        await UntilAsync(() => Task.FromResult(Directory.EnumerateFiles(
            cluster.Directory(1), "snap-00000007-*", SearchOption.AllDirectories).Any()));
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        Document again = await cluster.Engine(1).OpenDocumentAsync("shop", often, patience.Token);
        Assert.Equal(longest, (await again.Register("r").ReadAsync(default, patience.Token)).Value);
        Assert.Throws<ArgumentException>(() => new DocumentChange().Set(again.Register("r"), longest + "x"));
    }

    private static async Task<Document[]> OpenAsync(
        Cluster cluster, DocumentOptions options, CancellationToken patience) =>
        await Task.WhenAll(Enumerable.Range(1, cluster.Replicas.Count).Select(
            async i => await cluster.Engine((uint)i).OpenDocumentAsync("shop", options, patience)));

    private static ValueTask<DocumentReceipt> Score(
        Document shop, string who, int points, CancellationToken patience) =>
        shop.Object(Scores, "all").DoAsync(
            HighScores.Report, Encoding.UTF8.GetBytes($"{who}={points}"), 1, patience);

    private static async Task<string> Read(Document shop, DocumentToken token, CancellationToken patience)
    {
        DocumentRead read = token.IsValid ? DocumentRead.AtLeast(token) : default;
        Reading<byte[]> value = await shop.Object(Scores, "all").ReadAsync(read, patience);
        Assert.True(value.IsGranted, value.Refusal.ToString());
        return Encoding.UTF8.GetString(value.Value!);
    }

    private static async Task<string[]> Values(Document shop, DocumentRegisterKind kind, CancellationToken patience) =>
        [.. (await shop.Register("r", kind).ReadAllAsync(default, patience)).Value!.Select(Encoding.UTF8.GetString)];

    /// <summary>Keeps the best result of each player: <c>name=points</c>.</summary>
    private sealed class HighScores : IObjectType
    {
        internal const byte Report = 0;
        internal const byte Clear = 1;

        public byte Kind => 64;

        public OperationOrder OrderOf(byte operation) =>
            operation == Report ? OperationOrder.Commuting : OperationOrder.Ordered;

        public bool TryExecute(byte operation, ReadOnlySpan<byte> argument, in ObjectPen pen, out long result)
        {
            result = 0;
            if (operation == Clear)
            {
                foreach (ObjectEntry entry in pen.Entries)
                {
                    result += pen.Remove(entry) ? 1 : 0;
                }

                return true;
            }

            int at = argument.IndexOf((byte)'=');
            ReadOnlySpan<byte> name = argument[..at];
            int points = int.Parse(argument[(at + 1)..], null);
            if (points < 0)
            {
                return false;
            }

            int best = Best(pen.Find(name));
            if (points > best)
            {
                foreach (ObjectEntry entry in pen.Find(name))
                {
                    _ = pen.Remove(entry);
                }

                pen.Add(name, BitConverter.GetBytes(points));
                result = 1;
            }

            return true;
        }

        public void Read(ObjectEntries entries, IBufferWriter<byte> value)
        {
            var best = new SortedDictionary<string, int>(StringComparer.Ordinal);
            foreach (ObjectEntry entry in entries)
            {
                string name = Encoding.UTF8.GetString(entry.Element);
                best[name] = int.Max(best.GetValueOrDefault(name), BitConverter.ToInt32(entry.Value));
            }

            value.Write(Encoding.UTF8.GetBytes(string.Join(' ', best.Select(pair => $"{pair.Key}={pair.Value}"))));
        }

        private static int Best(ObjectEntries entries)
        {
            int best = -1;
            foreach (ObjectEntry entry in entries)
            {
                best = int.Max(best, BitConverter.ToInt32(entry.Value));
            }

            return best;
        }
    }
}
