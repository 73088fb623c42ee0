using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests.Documents;

/// <summary>
/// Goal: replicas get and lose a document as the control group's members change, and nothing that was acknowledged is
/// lost or counts twice on the way. Method: engines in this process, on loopback and real disks.
/// </summary>
public sealed class DocumentMemberTests
{
    [SimulatedFact]
    public async Task A_replica_that_joins_later_is_given_the_document_and_counts()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, 3, patience.Token);
        DocumentReceipt before = await carts[0].Set("cart").AddAsync("bread", cancellationToken: patience.Token);
        cluster.Format(4);
        await cluster.StartAsync(4);
        Task<Document> joining = cluster.Engine(4).OpenDocumentAsync("carts", Carts, patience.Token).AsTask();
        await AddAsync(carts[0].Control, cluster, 4, patience.Token);
        Document joined = await joining;
        var seen = DocumentRead.AtLeast(before.Token);
        Assert.Equal(["bread"], (await joined.Set("cart").ReadAsync(seen, patience.Token)).Value!);

        // Its word counts as any other's: four have it.
        DocumentReceipt all = await joined.Counter("visits").AddAsync(1, 4, patience.Token);
        Assert.Equal(4, all.Copies);
        Assert.Equal(1, (await carts[2].Counter("visits")
            .ReadAsync(DocumentRead.AtLeast(all.Token), patience.Token)).Value);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Crdt_S46_AMemberThatWasRemovedWhileItWasAway_BringsBackWhatItWrote()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, 3, patience.Token);
        _ = await carts[2].Counter("visits").AddAsync(1, 3, patience.Token);
        int actor = (await carts[2].StatusAsync(patience.Token)).Actor;

        // Alone it goes on; those who remove it know nothing of that.
        await cluster.StopAsync(1);
        await cluster.StopAsync(2);
        DocumentReceipt alone = await carts[2].Counter("visits").AddAsync(10, cancellationToken: patience.Token);
        Assert.Equal(Outcome.LocalOnly, alone.Outcome);
        await cluster.StopAsync(3);
        await cluster.StartAsync(1);
        await cluster.StartAsync(2);
        carts = await OpenAsync(cluster, 2, patience.Token);
        await ChangeAsync(stop => carts[0].Control.RemoveAsync(3, stop), patience.Token);
        DocumentReceipt without = await carts[0].Counter("visits").AddAsync(100, 2, patience.Token);
        await UntilAsync(
            async () => (await carts[1].StatusAsync(patience.Token)).Peers.All(static peer => peer.Replica != 3));

        // It comes back when its number has ended: before that the others would still take what it wrote alone.
        await UntilAsync(async () => await HasEndedAsync(carts[0].Control, actor, patience.Token));
        await cluster.StartAsync(3);
        Task<Document> returning = cluster.Engine(3).OpenDocumentAsync("carts", Carts, patience.Token).AsTask();
        await AddAsync(carts[0].Control, cluster, 3, patience.Token);
        Document returned = await returning;
        await UntilAsync(async () => (await returned.StatusAsync(patience.Token)).ChangesReturned == 1);
        Assert.NotEqual(actor, (await returned.StatusAsync(patience.Token)).Actor);
        DocumentReceipt last = await returned.Counter("visits").AddAsync(1000, 3, patience.Token);
        Assert.Equal(3, last.Copies);
        foreach (Document cart in new[] { carts[0], carts[1], returned })
        {
            DocumentRead all = DocumentRead.AtLeast(last.Token.Join(without.Token));
            Assert.Equal(1111, (await cart.Counter("visits").ReadAsync(all, patience.Token)).Value);
        }
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Crdt_S12_ADirectoryFromAnOldCopy_GetsAnotherNumber_AndSumsAreRight()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, 3, patience.Token);
        (int actor, string copy) = await CopyThirdAsync(cluster, carts[2], patience.Token);
        Document later = await cluster.Engine(3).OpenDocumentAsync("carts", Carts, patience.Token);
        Assert.Equal(3, (await later.Counter("visits").AddAsync(10, 3, patience.Token)).Copies);
        Assert.Equal(actor, (await later.StatusAsync(patience.Token)).Actor);
        await cluster.StopAsync(3);
        Directory.Delete(cluster.Directory(3), recursive: true);
        Copy(copy, cluster.Directory(3));

        await cluster.StartAsync(3);
        Document restored = await cluster.Engine(3).OpenDocumentAsync("carts", Carts, patience.Token);
        DocumentReceipt first = default;
        await UntilAsync(async () =>
        {
            first = await restored.Counter("visits").AddAsync(100, 1, patience.Token);
            return first.Refusal.Code != RefusalCode.NoActorNumber;
        });
        Assert.Equal(default, first.Refusal);

        // If it was written under the old ID, it is reapplied only after the new one is in use.
        await UntilAsync(async () => (await restored.StatusAsync(patience.Token)).Actor is var now
            && now != 0 && now != actor
            && (await restored.Counter("visits").ReadAsync(cancellationToken: patience.Token)).Value == 111);
        DocumentReceipt last = await restored.Counter("visits").AddAsync(1000, 3, patience.Token);
        Assert.Equal(3, last.Copies);
        foreach (Document cart in new[] { carts[0], carts[1], restored })
        {
            var all = DocumentRead.AtLeast(last.Token);
            Assert.Equal(1111, (await cart.Counter("visits").ReadAsync(all, patience.Token)).Value);
        }
    }

    /// <summary>The second replica was away, and lacks what the first has of the third: it would take the other changes
    /// that an older copy of the third writes under the same number, and the two would stay apart.</summary>
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Crdt_S12_AnOldCopy_IsFoundOutBeforeItWrites()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Document[] carts = await OpenAsync(cluster, 3, patience.Token);
        (int actor, string copy) = await CopyThirdAsync(cluster, carts[2], patience.Token);
        Document later = await cluster.Engine(3).OpenDocumentAsync("carts", Carts, patience.Token);
        await cluster.StopAsync(2);
        DocumentReceipt ten = await later.Counter("visits").AddAsync(10, 2, patience.Token);
        Assert.Equal(2, ten.Copies);
        await UntilAsync(async () => await HasToldAsync(carts[0].Control, actor, patience.Token));
        await cluster.StopAsync(3);
        Directory.Delete(cluster.Directory(3), recursive: true);
        Copy(copy, cluster.Directory(3));

        await cluster.StartAsync(2);
        await cluster.StartAsync(3);
        Document second = await cluster.Engine(2).OpenDocumentAsync("carts", Carts, patience.Token);

        // A replica that cannot reach the control group writes without this check, as the previous test allows.
        await UntilAsync(() => cluster.Engine(3).Peers.All(static peer => peer.IsReachable)
            && carts[0].Control.Status.Leader != 0
            && carts[0].Control.Status.Leader == second.Control.Status.Leader);
        Document restored = await cluster.Engine(3).OpenDocumentAsync("carts", Carts, patience.Token);
        DocumentReceipt last = await restored.Counter("visits").AddAsync(100, 3, patience.Token);
        Assert.Equal(3, last.Copies);
        Assert.NotEqual(actor, (await restored.StatusAsync(patience.Token)).Actor);
        Assert.Equal(0, (await restored.StatusAsync(patience.Token)).ChangesReturned);
        foreach (Document cart in new[] { carts[0], second, restored })
        {
            var all = DocumentRead.AtLeast(last.Token.Join(ten.Token));
            Assert.Equal(111, (await cart.Counter("visits").ReadAsync(all, patience.Token)).Value);
        }
    }

    /// <summary>Two of five are cut off: an older copy, which nobody can tell that it is one, and one that lacks what
    /// the others have of it. That one takes what the copy writes under the same number, unless it knows of the other
    /// life at least. What all have written counts, once.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Long")]
    public async Task Crdt_S12_AnOldCopyThatStartedAlone_AndWhoTookItsChanges_ComeBackToTheOthers(bool hasMetLater)
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(5);
        Document[] carts = await OpenAsync(cluster, 5, patience.Token);
        _ = await carts[2].Counter("visits").AddAsync(1, 5, patience.Token);
        if (!hasMetLater)
        {
            await cluster.StopAsync(4);
        }

        string copy = await CopyThirdAsync(cluster);
        Document later = await cluster.Engine(3).OpenDocumentAsync("carts", Carts, patience.Token);
        if (hasMetLater)
        {
            _ = await later.Flag("met").SetAsync(true, 5, patience.Token);
            await cluster.StopAsync(4);
        }

        Assert.Equal(4, (await later.Counter("visits").AddAsync(10, 4, patience.Token)).Copies);
        int actor = (await later.StatusAsync(patience.Token)).Actor;
        await cluster.StopAsync(1, 2, 3, 5);
        Directory.Delete(cluster.Directory(3), recursive: true);
        Copy(copy, cluster.Directory(3));

        await cluster.StartAsync(3);
        Document restored = await cluster.Engine(3).OpenDocumentAsync("carts", Carts, patience.Token);
        _ = await restored.Counter("visits").AddAsync(100, cancellationToken: patience.Token);
        await cluster.StartAsync(4);
        Document fourth = await cluster.Engine(4).OpenDocumentAsync("carts", Carts, patience.Token);
        await UntilAsync(async () => hasMetLater || await SumAsync(fourth, patience.Token) == 101);
        _ = await fourth.Counter("visits").AddAsync(1000, cancellationToken: patience.Token);

        await Task.WhenAll(new uint[] { 1, 2, 5 }.Select(replica => cluster.StartAsync(replica)));
        Document first = await cluster.Engine(1).OpenDocumentAsync("carts", Carts, patience.Token);
        _ = await cluster.Engine(2).OpenDocumentAsync("carts", Carts, patience.Token);
        _ = await cluster.Engine(5).OpenDocumentAsync("carts", Carts, patience.Token);
        await UntilAsync(async () => await SumAsync(first, patience.Token) == 1111);
        await UntilAsync(async () => await SumAsync(fourth, patience.Token) == 1111);
        await UntilAsync(async () => await SumAsync(restored, patience.Token) == 1111);
        Assert.NotEqual(actor, (await restored.StatusAsync(patience.Token)).Actor);
    }

    private static async Task<long> SumAsync(Document cart, CancellationToken cancellationToken) =>
        (await cart.Counter("visits").ReadAsync(DocumentRead.Local, cancellationToken)).Value;

    /// <summary>The third replica counts to one everywhere; its directory is copied, and it starts again.</summary>
    private static async Task<(int Actor, string Copy)> CopyThirdAsync(
        Cluster cluster, Document third, CancellationToken cancellationToken)
    {
        _ = await third.Counter("visits").AddAsync(1, 3, cancellationToken);
        int actor = (await third.StatusAsync(cancellationToken)).Actor;
        return (actor, await CopyThirdAsync(cluster));
    }

    private static async Task<string> CopyThirdAsync(Cluster cluster)
    {
        string copy = cluster.Directory(3) + ".copy";
        await cluster.StopAsync(3);
        Copy(cluster.Directory(3), copy);
        await cluster.StartAsync(3);
        return copy;
    }

    /// <summary>The control group knows that the third replica has all that it wrote: begin, 1, begin and 10.</summary>
    private static async Task<bool> HasToldAsync(Group control, int actor, CancellationToken cancellationToken)
    {
        QueryResult<ulong> told = await control.QueryAsync<ControlMachine, int, ulong>(
            static (machine, actor) =>
                machine.State.Find(Carts.Number)!.ReportOf((ushort)actor)?.Last ?? 0,
            actor,
            Read.Local,
            cancellationToken);
        return told.IsGranted && told.Value >= 4;
    }

    /// <summary>It is known everywhere which event of a retired number is the last one.</summary>
    private static async Task<bool> HasEndedAsync(Group control, int actor, CancellationToken cancellationToken)
    {
        QueryResult<bool> ended = await control.QueryAsync<ControlMachine, int, bool>(
            static (machine, actor) => machine.State.Find(Carts.Number)!.Fences
                .Any(fence => fence.Actor == actor && fence.FinalIndex != 0),
            actor,
            Read.Local,
            cancellationToken);
        return ended.IsGranted && ended.Value;
    }

    private static void Copy(string source, string target)
    {
        _ = Directory.CreateDirectory(target);
        foreach (string file in Directory.GetFiles(source, "*", SearchOption.AllDirectories))
        {
            string copy = Path.Combine(target, Path.GetRelativePath(source, file));
            _ = Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }
    }
}
