using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests.Documents;

/// <summary>Checks the documented behavior of receipts, reads and watches for every built-in object kind.</summary>
public sealed class DocumentPromiseTests
{
    [SimulatedTheory]
    [InlineData(DocumentMapKind.KeepsChange)]
    [InlineData(DocumentMapKind.KeepsKey)]
    public async Task Every_kind_is_written_watched_listed_and_removed(DocumentMapKind mapKind)
    {
        await using Cluster cluster = await Cluster.OpenAsync(2);
        Document[] d = await OpenAsync(cluster, 2, default);
        DocumentMap map = d[1].Map("m", mapKind);
        foreach ((IDocumentObject target, DocumentChange write) in Writes(map, "k"))
        {
            foreach (DocumentChange removal in new[] { Change().Remove(map, "k"), Change().Reset(target) })
            {
                IAsyncEnumerable<DocumentNotice> watch = d[1].WatchAsync(target);
                DocumentReceipt written = await d[0].CommitAsync(write, copies: 0);
                Assert.Equal((1, true), (written.Copies, written.Coordinate.Dot.IsValid));
                Assert.Equal(["k"], (await map.KeysAsync(DocumentRead.AtLeast(written.Token))).Value);
                Assert.Single((await map.KindsAsync("k")).Value!);
                Assert.StartsWith("m/k", (await FirstAsync(watch)).Key, StringComparison.Ordinal);

                watch = d[1].WatchAsync(target);
                Assert.Equal(2, (await d[0].CommitAsync(removal, copies: 2)).Copies);
                Assert.StartsWith("m/k", (await FirstAsync(watch)).Key, StringComparison.Ordinal);
                Assert.Empty((await map.KindsAsync("k")).Value!);
                Assert.Empty((await map.KeysAsync()).Value!);
                Assert.Empty((await d[1].KeysAsync()).Value!);
            }
        }
    }

    [SimulatedFact]
    public async Task A_change_with_nothing_to_write_vouches_for_the_state_it_saw()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, QuickClose);
        Document[] d = await OpenAsync(cluster, 3, default);
        Document a = d[0];
        DocumentSet once = a.Set("s", DocumentSetKind.RemovedForGood);
        _ = await a.CommitAsync(
            Change().Add(a.Set("s"), "x").Add(once, "x").Set(a.Flag("f"), true).Set(a.Fields("h"), "x", "v")
                .Add(a.Map("m").Counter("x"), 1),
            copies: 3);
        await cluster.StopAsync(3);
        DocumentChange[] changes =
        [
            Change().Remove(a.Set("s"), "x"), Change().Remove(once, "x"), Change().Add(once, "y"),
            Change().Set(a.Flag("f"), false), Change().Remove(a.Fields("h"), "x"), Change().Remove(a.Map("m"), "x"),
            Change().Add(a.GrowingSet("g"), "x"), Change().Set(a.Register("r", DocumentRegisterKind.Greatest), "x"),
            Change().Set(a.Register("r", DocumentRegisterKind.Least), "x"), Change().Remove(a, "g"),
        ];
        var pending = new List<Task<DocumentReceipt>>();
        foreach (DocumentChange change in changes)
        {
            DocumentReceipt first = await d[1].CommitAsync(change, copies: 2);
            pending.Add(a.CommitAsync(change, copies: 3).AsTask());
            DocumentReceipt again = await a.CommitAsync(change, copies: 2);
            Assert.Equal((Outcome.Acknowledged, 2, 0L), (again.Outcome, again.Copies, again.Sum));
            Assert.False(again.Coordinate.Dot.IsValid);
            Assert.Equal(again.Token, again.Token.Join(first.Token));
        }

        await cluster.StopAsync(1);
        Assert.All(
            await Task.WhenAll(pending),
            static receipt => Assert.Equal(
                (Outcome.LocalOnly, RefusalCode.TooFewCopies), (receipt.Outcome, receipt.Refusal.Code)));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Removals_win_over_unseen_additions_and_concurrent_changes_reveal_a_key()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, QuickClose);
        Document b = (await OpenAsync(cluster, 2, default))[1];
        DocumentMap map = b.Map("m", DocumentMapKind.KeepsKey);
        DocumentSet set = b.Set("s", DocumentSetKind.RemovalWins);
        DocumentFlag flag = b.Flag("f", DocumentFlagKind.OffWins);
        _ = await map.Map("k").Counter("watched").AddAsync(1, copies: 2);
        await cluster.StopAsync(1);
        _ = await b.CommitAsync(Change().Add(set, "x").Set(flag, true).Add(map.Map("k").Counter("sibling"), 1));
        await cluster.StopAsync(2);
        await cluster.StartAsync(1);
        Document a = (await OpenAsync(cluster, 1, default))[0];
        _ = await a.CommitAsync(Change().Remove(set, "x").Set(flag, false).Remove(map, "k"));
        IAsyncEnumerable<DocumentNotice> watch = a.WatchAsync(map.Map("k").Counter("watched"));

        // The quorum read begins while its peer is down.
        Task<Refusal> merged = a.WaitAsync(DocumentRead.Quorum(2)).AsTask();
        await cluster.StartAsync(2);
        _ = await cluster.Engine(2).OpenDocumentAsync("carts", Carts);
        Assert.Equal(default, await merged);
        Assert.False((await a.Set("s", DocumentSetKind.RemovalWins).ContainsAsync("x")).Value);
        Assert.False((await a.Flag("f", DocumentFlagKind.OffWins).ReadAsync()).Value);
        Assert.Equal("m/k/watched", (await FirstAsync(watch)).Key);
    }

    [SimulatedFact]
    public async Task Invalid_and_extreme_amounts_are_refused_at_every_level()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document d = (await OpenAsync(cluster, 1, default, Carts with { EventBytes = long.MaxValue }))[0];
        DocumentBoundedCounter stock = d.BoundedCounter("b");
        DocumentChange fill = Change().Add(d.Counter("c"), long.MaxValue).Add(stock, long.MaxValue);
        Assert.Equal(long.MaxValue, (await d.CommitAsync(fill, copies: 0)).Sum);
        (DocumentChange, RefusalCode)[] refused =
        [
            (Change().Add(d.Counter("c"), 1), RefusalCode.CounterOutOfRange),
            (Change().Add(stock, 1), RefusalCode.CounterOutOfRange),
            (Change().Add(stock, long.MinValue), RefusalCode.TooFewRights),
            (Change().Grant(stock, int.MaxValue, 1), RefusalCode.OperationMalformed),
            (Change().Grant(stock, 9, 1), RefusalCode.NoSuchActor),
            (Change().Add(d.Counter("up", DocumentCounterKind.OnlyUp), -1), RefusalCode.OperationUnknown),
        ];
        foreach ((DocumentChange change, RefusalCode code) in refused)
        {
            Assert.Equal(code, (await d.CommitAsync(change, copies: 0)).Refusal.Code);
            Assert.Equal(code, (await d.CommitAsync(change, copies: 1)).Refusal.Code);
            Assert.Equal(code, (await d.CommitInOrderAsync(change)).Refusal.Code);
        }

        Assert.Equal(long.MaxValue, (await d.CommitAsync(Change().AddWithin(d.Counter("c"), long.MaxValue))).Result);
        Assert.Equal(Outcome.Acknowledged, (await d.CommitAsync(Change())).Outcome);
        Assert.Equal(RefusalCode.TooFewMembers, (await d.KeysAsync(DocumentRead.Quorum(int.MaxValue))).Refusal.Code);
        _ = await Assert.ThrowsAsync<ArgumentOutOfRangeException>(async () => await d.CommitAsync(fill, int.MaxValue));
    }

    [SimulatedFact]
    public async Task Text_is_sorted_by_its_bytes_and_unpaired_surrogates_are_rejected()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document d = (await OpenAsync(cluster, 1, default))[0];
        string[] sorted = ["", "a", "a\0", "\uFF5E", "\U0001F600"];
        foreach (string text in sorted)
        {
            _ = await d.CommitAsync(Change().Add(d.Set(""), text).Set(d.Fields(""), text, "").Set(d.Flag(text), true));
        }

        Assert.Equal(sorted, (await d.Set("").ReadAsync()).Value);
        Assert.Equal(sorted, (await d.Fields("").ReadAsync()).Value!.Keys);
        Assert.Equal(sorted, (await d.KeysAsync()).Value);
        const string Bad = "a\uD83D";
        Func<object>[] calls =
        [
            () => d.Counter(Bad), () => d.Map("m").Set(Bad), () => Change().Add(d.Set("s"), Bad),
            () => Change().Remove(d.Set("s"), Bad), () => Change().Set(d.Register("r"), Bad),
            () => Change().Set(d.Fields("f"), Bad, ""), () => Change().Set(d.Fields("f"), "", Bad),
            () => Change().Remove(d.Map("m"), Bad), () => Change().Remove(d, Bad),
            () => d.Set("s").ContainsAsync(Bad).AsTask(), () => d.Fields("f").ReadAsync(Bad).AsTask(),
            () => d.Map("m").KindsAsync(Bad).AsTask(),
        ];
        Assert.All(calls, static call => Assert.Throws<ArgumentException>(call));
    }

    [SimulatedFact]
    public async Task A_stopped_document_answers_every_call_and_a_slow_watcher_learns_what_it_missed()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document d = (await OpenAsync(cluster, 1, default))[0];
        IAsyncEnumerable<DocumentNotice> watch = d.WatchAsync();
        DocumentChange many = Enumerable.Range(0, 2000).Aggregate(Change(), (all, n) => all.Add(d.Set("s"), $"{n}"));
        DocumentToken token = (await d.CommitAsync(many)).Token;
        await cluster.StopAsync(1);

        List<DocumentNotice> notices = await watch.ToListAsync();
        Assert.Equal((1025, 1024), (notices.Count, notices.FindIndex(static notice => notice.IsMissed)));
        Assert.Equal(2000, (await d.StatusAsync()).Entries);
        Assert.Equal(RefusalCode.Closing, (await d.WaitAsync(DocumentRead.AtLeast(token))).Code);
        Assert.Equal(RefusalCode.Closing, (await d.KeysAsync()).Refusal.Code);
        Assert.Equal(Outcome.Refused, (await d.CommitInOrderAsync(many)).Outcome);
        Assert.Equal(Outcome.Refused, (await d.BoundedCounter("b").AddAsync(-1)).Outcome);
    }

    private static DocumentChange Change() => new();

    private static Task<DocumentNotice> FirstAsync(IAsyncEnumerable<DocumentNotice> watch) =>
        watch.FirstAsync().AsTask().Within(Cluster.Patience);

    private static IEnumerable<(IDocumentObject, DocumentChange)> Writes(DocumentMap map, string key) =>
    [
        .. Enum.GetValues<DocumentCounterKind>().Select(k => map.Counter(key, k)).Select(o => (o, Change().Add(o, 1))),
        .. Enum.GetValues<DocumentSetKind>().Select(k => map.Set(key, k)).Select(o => (o, Change().Add(o, "x"))),
        .. Enum.GetValues<DocumentFlagKind>().Select(k => map.Flag(key, k)).Select(o => (o, Change().Set(o, true))),
        .. Enum.GetValues<DocumentRegisterKind>().Select(k => map.Register(key, k))
            .Select(o => (o, Change().Set(o, "x"))),
        .. Enum.GetValues<DocumentMapKind>().Select(k => map.Map(key, k))
            .Select(o => (o, Change().Add(o.Set("s"), "x"))),
        (map.GrowingSet(key), Change().Add(map.GrowingSet(key), "x")),
        (map.Fields(key), Change().Set(map.Fields(key), "x", "y")),
    ];
}
