using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Simulation.Engines;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests.Documents;

/// <summary>Goal: by default, an acknowledged change is on a majority of the disks, and any other says so soon.
/// Method: whole engines in virtual time, with replicas stopped, cut off or wiped.</summary>
public sealed class MajorityTests
{
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(500);

    [SimulatedTheory]
    [InlineData(1, 1)]
    [InlineData(2, 2)]
    [InlineData(3, 2)]
    [InlineData(5, 3)]
    public async Task Every_kind_of_change_is_on_a_majority_when_it_is_acknowledged(int replicas, int majority)
    {
        await using Cluster cluster = await Cluster.OpenAsync(replicas, QuickClose);
        Document[] all = await OpenAsync(cluster, replicas, default);
        foreach (Func<ValueTask<DocumentReceipt>> change in await ChangesAsync(cluster, all[0]))
        {
            DocumentReceipt receipt = await change();
            Assert.Equal(Outcome.Acknowledged, receipt.Outcome);
            Assert.InRange(receipt.Copies, majority, replicas);
            int holders = cluster.Running.Count(id => cluster.Engine(id).Host.Documents.All.Any(
                it => it.Identity.Id == receipt.Token.Document
                    && it.Replication is { } document && receipt.Token.IsCoveredBy(document.Machine.State.Vector)));
            Assert.InRange(holders, majority, replicas);
        }
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_cut_off_replica_stores_each_change_and_says_so_at_once(bool isSilent)
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, QuickClose);
        Document[] all = await OpenAsync(cluster, 3, default);
        Func<ValueTask<DocumentReceipt>>[] changes = await ChangesAsync(cluster, all[0]);
        CutOff(cluster, isSilent);
        DocumentReceipt first = await WithinAsync(isSilent ? 8 * Moment : Moment, all[0].Counter("n").AddAsync(5));
        Assert.Equal((Outcome.LocalOnly, 1, 5L), (first.Outcome, first.Copies, first.Result));
        Assert.Equal(new Refusal(RefusalCode.TooFewCopies, 1, 2), first.Refusal);
        Assert.Equal(Guarantee.Bottom, first.Guarantee);
        _ = Assert.Throws<InvalidOperationException>(() => first.EnsureSuccess());
        Assert.Equal(5, (await all[0].Counter("n").ReadAsync(DocumentRead.AtLeast(first.Token))).Value);
        foreach (Func<ValueTask<DocumentReceipt>> change in changes)
        {
            // Another replica may have applied the same import.
            Outcome expected = change == changes[^1] ? Outcome.Refused : Outcome.LocalOnly;
            Assert.Equal(expected, (await WithinAsync(Moment / 5, change())).Outcome);
        }

        Assert.Equal(Outcome.Acknowledged, (await all[0].Counter("n").AddAsync(1, copies: 1)).Outcome);
        Assert.Equal(Outcome.LocalOnly, (await all[0].Counter("two").AddAsync(1, copies: 2)).Outcome);
        Assert.Equal(Outcome.LocalOnly, (await all[0].WaitForCopiesAsync(first)).Outcome);
        ValueTask<DocumentReceipt> waiting = all[0].WaitForCopiesAsync(first);
        Heal(cluster);
        DocumentReceipt copied = await waiting;
        Assert.Equal((Outcome.Acknowledged, default, 5L), (copied.Outcome, copied.Refusal, copied.Result));
        Assert.Equal(Outcome.Acknowledged, (await all[0].Counter("n").AddAsync(1)).Outcome);
        Assert.Equal(8, (await all[1].Counter("n").ReadAsync(DocumentRead.Quorum(2))).Value);
        _ = await Assert.ThrowsAsync<ArgumentException>(() => all[1].WaitForCopiesAsync(first).AsTask());
    }

    [SimulatedFact]
    public async Task One_option_acknowledges_changes_offline()
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            3, static options => QuickClose(options) with { NamedDocuments = new() { Copies = 1 } });
        Document[] all = await OpenAsync(cluster, 3, default, Offline);
        Func<ValueTask<DocumentReceipt>>[] changes = await ChangesAsync(cluster, all[0]);
        CutOff(cluster, isSilent: true);
        foreach (Func<ValueTask<DocumentReceipt>> change in changes)
        {
            DocumentReceipt receipt = await WithinAsync(Moment / 5, change());
            Assert.Equal((Outcome.Acknowledged, 1), (receipt.Outcome, receipt.Copies));
        }

        Assert.Equal(Outcome.LocalOnly, (await all[0].Counter("n").AddAsync(1, copies: 2)).Outcome);
        _ = await Assert.ThrowsAnyAsync<ArgumentException>(
            () => cluster.Engine(1).OpenDocumentAsync("other", new() { Number = 10, Copies = 0 }).AsTask());
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_export_does_not_confirm_an_import_that_only_one_replica_has(bool isNamed)
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, QuickClose);
        Document carts = await OpenCartsAsync(cluster, isNamed);
        _ = (await carts.Set("cart").AddAsync("pear")).EnsureSuccess();
        var client = LocalDocument.Load((await carts.ExportAsync(default)).Value);
        byte[] earlier = client.Version();
        _ = client.Commit(new DocumentChange().Add(client.Set("cart"), "tea")).EnsureSuccess();
        CutOff(cluster, isSilent: false);
        for (int attempt = 0; attempt < 2; attempt++)
        {
            DocumentReceipt receipt = await carts.ImportAsync(client.ExportPending(), null, DeltaOptions.CountLocally);
            Assert.Equal(Outcome.LocalOnly, receipt.Outcome);
        }

        Assert.Equal(RefusalCode.NoQuorum, (await carts.ExportAsync(client.Version())).Refusal.Code);

        // The client could import each of these too, directly or through another client.
        Assert.Equal(RefusalCode.NoQuorum, (await carts.ExportAsync(default)).Refusal.Code);
        Assert.Equal(RefusalCode.NoQuorum, (await carts.ExportAsync(earlier)).Refusal.Code);

        Heal(cluster);
        await UntilAsync(async () => (await carts.ExportAsync(client.Version())) is { IsGranted: true } reply
            && client.Import(reply.Value).Refusal == default);
        Assert.Equal(0, client.PendingChanges);
    }

    [SimulatedFact]
    public async Task A_cut_off_replica_exports_its_own_writes_and_the_imports_that_have_their_copies()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, QuickClose);
        Document carts = await OpenCartsAsync(cluster, isNamed: false);
        var client = new LocalDocument("carts");
        _ = client.Commit(new DocumentChange().Add(client.Set("cart"), "tea")).EnsureSuccess();
        _ = (await carts.ImportAsync(client.ExportPending())).EnsureSuccess();
        CutOff(cluster, isSilent: false);
        Assert.Equal(Outcome.LocalOnly, (await carts.Set("cart").AddAsync("pear")).Outcome);
        var reader = LocalDocument.Load((await carts.ExportAsync(default)).Value);
        Assert.Equal(["pear", "tea"], reader.View.Read(reader.Set("cart")));
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_lagging_replica_deletes_a_document_that_it_has_not_seen_or_refuses(bool isCreatedAgain)
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, QuickClose);
        await Task.WhenAll(cluster.Running.Select(id => cluster.Engine(id).Documents.ListAsync().AsTask()));
        (DocumentCatalog lagging, DocumentCatalog other) = (cluster.Engine(1).Documents, cluster.Engine(2).Documents);
        if (isCreatedAgain)
        {
            _ = (await (await other.OpenAsync("cart")).Set("items").AddAsync("tea", copies: 3)).EnsureSuccess();
        }

        CutOff(cluster, isSilent: false);
        _ = (await other.DeleteAsync("cart")).EnsureSuccess();
        _ = (await (await other.OpenAsync("cart")).Set("items").AddAsync("pear")).EnsureSuccess();
        await Ambient.Delay(Moment);
        DocumentReceipt receipt = await WithinAsync(Moment, lagging.DeleteAsync(isCreatedAgain ? "unused" : "cart"));
        Assert.Equal((Outcome.Refused, RefusalCode.NoQuorum), (receipt.Outcome, receipt.Refusal.Code));

        await cluster.StopAsync(1);
        Heal(cluster);
        await cluster.StartAsync(1);
        lagging = cluster.Engine(1).Documents;
        Assert.Equal(1, (await lagging.DeleteAsync("cart", copies: 3)).EnsureSuccess().Result);
        Assert.True(await other.IsDeletedAsync("cart"));
        Assert.Equal(0, (await lagging.DeleteAsync("cart")).EnsureSuccess().Result);
    }

    [SimulatedTheory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public async Task A_wait_for_copies_ends_when_the_document_closes(bool isNamed, bool stopsEngine)
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, QuickClose);
        Document carts = await OpenCartsAsync(cluster, isNamed);
        CutOff(cluster, isSilent: false);
        DocumentReceipt alone = await carts.Counter("n").AddAsync(5);
        Assert.Equal(Outcome.LocalOnly, alone.Outcome);
        ValueTask<DocumentReceipt> waiting = carts.WaitForCopiesAsync(alone);
        await (stopsEngine ? cluster.StopAsync(1) : carts.CloseAsync());

        DocumentReceipt[] receipts = [await WithinAsync(Moment / 5, carts.WaitForCopiesAsync(alone)), await waiting];
        Assert.All(receipts, static it => Assert.Equal(
            (Outcome.Unknown, RefusalCode.Closing, 1, 5L), (it.Outcome, it.Refusal.Code, it.Copies, it.Result)));
        Assert.Contains("Closing", receipts[0].ToString(), StringComparison.Ordinal);
    }

    [SimulatedFact]
    public async Task The_handle_of_a_deleted_document_waits_for_the_copies_of_the_deletion()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, QuickClose);
        Document carts = await OpenCartsAsync(cluster, isNamed: true);
        CutOff(cluster, isSilent: false);
        DocumentReceipt alone = await cluster.Engine(1).Documents.DeleteAsync("carts");
        Assert.Equal(Outcome.LocalOnly, alone.Outcome);
        Heal(cluster);
        await UntilAsync(async () => (await carts.WaitForCopiesAsync(alone)).Outcome == Outcome.Acknowledged);
    }

    [SimulatedTheory]
    [InlineData(3, null, 2)]
    [InlineData(5, null, 3)]
    [InlineData(3, 3, 3)]
    public async Task A_document_that_is_open_on_one_replica_gets_the_spare_copies_it_needs(
        int replicas, int? copies, int expected)
    {
        await using Cluster cluster = await Cluster.OpenAsync(replicas, QuickClose);
        _ = await OpenAsync(cluster, replicas, default);
        Document own = await cluster.Engine(2).OpenDocumentAsync("own", Carts with { Number = 10 });
        DocumentReceipt receipt = await WithinAsync(2 * Moment, own.Counter("n").AddAsync(1, copies));
        Assert.Equal((Outcome.Acknowledged, expected), (receipt.Outcome, receipt.Copies));
        Assert.Equal(expected, cluster.Running.Count(id => cluster.Engine(id).Host.Documents.Find(10) is not null));
    }

    [SimulatedFact]
    public async Task Only_the_first_change_waits_for_peers_that_answer_but_store_nothing()
    {
        await using Cluster cluster = Cluster.Unformatted(2, QuickClose);
        Volume volume = VirtualEnvironment.Current.VolumeAt(cluster.Directory(2));
        foreach (uint replica in cluster.Replicas)
        {
            cluster.Format(replica);
            await cluster.StartAsync(replica);
        }

        Document[] all = await OpenAsync(cluster, 2, default);
        volume.IsStalled = true;
        DocumentReceipt last = await all[0].Counter("n").AddAsync(1);
        Assert.Equal(Outcome.LocalOnly, last.Outcome);
        Assert.Equal(Outcome.LocalOnly, (await WithinAsync(Moment / 5, all[0].Counter("n").AddAsync(1))).Outcome);
        volume.IsStalled = false;
        await UntilAsync(async () => (await all[0].WaitForCopiesAsync(last)).Outcome == Outcome.Acknowledged);
        Assert.Equal(Outcome.Acknowledged, (await all[0].Counter("n").AddAsync(1)).Outcome);
    }

    [SimulatedFact]
    public async Task A_learner_is_neither_awaited_nor_counted()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, QuickClose);
        Document[] all = await OpenAsync(cluster, 3, default);
        cluster.Format(4);
        _ = await cluster.OpenEngineAsync(4);
        Task<Document> joining = cluster.Engine(4).OpenDocumentAsync("carts", Carts).AsTask();
        await ChangeAsync(stop => all[0].Control.AddLearnerAsync(4, cluster.Address(4), false, stop), default);
        Document learner = await joining;
        MachineOf(cluster, 1).Partition = MachineOf(cluster, 4).Partition = 1;

        DocumentReceipt beside = await all[0].Counter("n").AddAsync(1);
        Assert.Equal((Outcome.LocalOnly, 2), (beside.Outcome, beside.Copies));
        Assert.Equal(Outcome.LocalOnly, (await learner.Counter("n").AddAsync(1)).Outcome);
        Assert.Equal(Outcome.Acknowledged, (await all[1].Counter("n").AddAsync(1)).Outcome);
    }

    [SimulatedFact]
    public async Task A_waiting_change_follows_a_change_of_members()
    {
        await using Cluster cluster = await Cluster.OpenAsync(4, QuickClose);
        Document[] all = await OpenAsync(cluster, 4, default);
        MachineOf(cluster, 1).Cuts.Add(MachineOf(cluster, 3));
        MachineOf(cluster, 3).Cuts.Add(MachineOf(cluster, 1));
        await cluster.StopAsync(4);

        // Replica 3 stays in the control group, but has no document to store the change in.
        await all[2].CloseAsync();
        Task<DocumentReceipt> waiting = all[0].WaitForCopiesAsync(await all[0].Counter("n").AddAsync(1, 2)).AsTask();
        await Ambient.Delay(Moment);
        Assert.False(waiting.IsCompleted);
        await ChangeAsync(stop => all[1].Control.RemoveAsync(4, stop), default);
        Assert.Equal((Outcome.Acknowledged, 2), ((await waiting).Outcome, (await waiting).Copies));
    }

    [SimulatedFact]
    public async Task A_change_that_is_reapplied_after_a_removal_gets_its_copies()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, QuickClose);
        Document[] all = await OpenAsync(cluster, 3, default);
        int actor = (await all[0].StatusAsync()).Actor;
        CutOff(cluster, isSilent: false);
        DocumentReceipt alone = await all[0].Counter("n").AddAsync(5);
        await ChangeAsync(stop => all[1].Control.RemoveAsync(1, stop), default);
        Heal(cluster);
        Assert.Equal(Outcome.LocalOnly, (await all[0].WaitForCopiesAsync(alone)).Outcome);

        await AddAsync(all[1].Control, cluster, 1, default);
        await UntilAsync(async () => (await all[0].WaitForCopiesAsync(alone)).Outcome == Outcome.Acknowledged);
        Assert.NotEqual(actor, (await all[0].StatusAsync()).Actor);
        Assert.Equal(5, (await all[1].Counter("n").ReadAsync()).Value);
    }

    [SimulatedFact]
    public async Task Rights_are_not_spent_twice_after_a_disk_is_lost()
    {
        const int Seats = 50;
        await using Cluster cluster = await Cluster.OpenAsync(3, QuickClose);
        Document[] all = await OpenAsync(cluster, 3, default, Carts with { RightsLease = 10 * Moment });
        DocumentBoundedCounter seats = all[0].BoundedCounter("seats");
        _ = (await seats.AddAsync(Seats, copies: 3)).EnsureSuccess();

        // The machine sells, loses its network with sales in flight, goes on selling, and then loses its disk.
        MachineOf(cluster, 1).Delay = TimeSpan.FromMilliseconds(20);
        DocumentReceipt[] early = await SellAsync();
        Task<DocumentReceipt[]> late = SellAsync();
        CutOff(cluster, isSilent: false);
        DocumentReceipt[] sales = [.. early, .. await late, .. await SellAsync()];
        await cluster.StopAsync(1);
        Directory.Delete(cluster.Directory(1), recursive: true);
        await ChangeAsync(stop => all[1].Control.RemoveAsync(1, stop), default);

        int sold = sales.Count(static it => it.Outcome == Outcome.Acknowledged);
        Assert.InRange(sold, early.Length, Seats);
        await UntilAsync(async () => await SellFromReserveAsync());
        for (sold++; await SellFromReserveAsync();)
        {
            sold++;
        }

        Assert.Equal(Seats, sold);

        Task<DocumentReceipt[]> SellAsync() =>
            Task.WhenAll(Enumerable.Range(0, 10).Select(_ => seats.AddAsync(-1).AsTask()));

        async Task<bool> SellFromReserveAsync() =>
            (await all[1].CommitInOrderAsync(new DocumentChange().Add(seats, -1))).Outcome == Outcome.Committed;
    }

    /// <summary>A write, a change with nothing to write, a flush, an import, and a named write and deletion.</summary>
    private static async Task<Func<ValueTask<DocumentReceipt>>[]> ChangesAsync(Cluster cluster, Document document)
    {
        DocumentCatalog catalog = cluster.Engine(1).Documents;
        Document named = await catalog.OpenAsync("named");
        TextEditor editor = (await document.Text("text").OpenAsync()).Value!;
        editor.Text.Insert(0, "typed");
        var client = new LocalDocument("carts");
        _ = client.Commit(new DocumentChange().Add(client.Set("cart"), "tea")).EnsureSuccess();
        return
        [
            () => document.Counter("n").AddAsync(1),
            () => document.Set("cart").RemoveAsync("absent"),
            () => editor.FlushAsync(),
            () => named.Set("items").AddAsync("pear"),
            () => catalog.DeleteAsync("named"),
            () => document.ImportAsync(client.ExportPending()),
        ];
    }

    /// <summary>Opens a document at all three replicas, and returns that of replica 1.</summary>
    private static async Task<Document> OpenCartsAsync(Cluster cluster, bool isNamed) => (await (isNamed
        ? Task.WhenAll(cluster.Replicas.Select(id => cluster.Engine(id).Documents.OpenAsync("carts").AsTask()))
        : OpenAsync(cluster, 3, default)))[0];

    private static VirtualNetwork.Machine MachineOf(Cluster cluster, uint replica) =>
        VirtualEnvironment.Current.Network.MachineAt(cluster.Address(replica));

    /// <param name="isSilent">Frames vanish, and no connection is closed.</param>
    private static void CutOff(Cluster cluster, bool isSilent)
    {
        MachineOf(cluster, 1).Partition = 1;
        if (!isSilent)
        {
            MachineOf(cluster, 1).Reset();
        }
    }

    private static void Heal(Cluster cluster) => MachineOf(cluster, 1).Partition = 0;

    private static async Task<DocumentReceipt> WithinAsync(TimeSpan limit, ValueTask<DocumentReceipt> change)
    {
        DateTimeOffset start = Ambient.UtcNow;
        DocumentReceipt receipt = await change;
        Assert.InRange(Ambient.UtcNow - start, TimeSpan.Zero, limit);
        return receipt;
    }
}
