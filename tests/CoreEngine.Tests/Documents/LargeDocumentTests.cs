using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests.Documents;

/// <summary>Large objects can be paged and removed, and their work does not hold the shard.</summary>
public sealed class LargeDocumentTests
{
    private const int Large = 17_000;

    /// <summary>Makes each counter's reset so long that a few hundred exceed one transaction.</summary>
    private static readonly string LongName = new('m', 1000);

    [SimulatedFact]
    public async Task A_scan_in_pages_returns_every_lasting_item_once_while_others_come_and_go()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document d = (await OpenAsync(cluster, 1, default))[0];
        (DocumentSet set, DocumentFields fields, DocumentMap map) =
            (d.Set("s", DocumentSetKind.RemovalWins), d.Fields("f"), d.Map("m"));
        await FillAsync(d, 1000, (change, i) => change
            .Add(set, Key(i)).Set(fields, Key(i), "v").Add(map.Counter(Key(i)), 1).Set(map.Flag(Key(i)), true));

        var seen = new List<string>();
        string? cursor = null;
        int pages = 0;
        do
        {
            DocumentPage<string> page = (await set.ReadPageAsync(300, cursor)).Value!;
            Assert.Equal(page.Items, (await fields.ReadPageAsync(300, cursor)).Value!.Items.Select(item => item.Key));
            Assert.Equal(page.Items, (await map.KeysPageAsync(300, cursor)).Value!.Items);
            seen.AddRange(page.Items);
            cursor = page.Next;

            // Removes the item that the cursor names, and writes the last one again.
            string gone = seen[^1];
            _ = await d.CommitAsync(new DocumentChange().Remove(set, gone).Remove(fields, gone).Remove(map, gone)
                .Add(set, Key(999)).Set(fields, Key(999), "w"));
            pages++;
        }
        while (cursor is not null);

        Assert.Equal(Enumerable.Range(0, 1000).Select(Key), seen);
        Assert.Equal((4, 997, 997), (pages, (await set.CountAsync()).Value, (await fields.CountAsync()).Value));
        Assert.Equal(["f", "m"], (await d.KeysPageAsync(2)).Value!.Items);
        Assert.Empty((await d.Set("none").ReadPageAsync(1)).Value!.Items);
        _ = await Assert.ThrowsAsync<ArgumentException>("cursor", async () => await set.ReadPageAsync(1, "k!"));
        _ = await Assert.ThrowsAsync<ArgumentException>("cursor", async () => await set.ReadPageAsync(1, ""));
        _ = await Assert.ThrowsAsync<ArgumentOutOfRangeException>("limit", async () => await set.ReadPageAsync(0));

        for (int i = 0; i < 7; i++)
        {
            _ = await d.Fields("blobs").SetBytesAsync(Key(i), new byte[200 * 1024]);
        }

        Assert.Equal(6, (await d.Fields("blobs").ReadPageAsync(int.MaxValue)).Value!.Items.Count);
    }

    [SimulatedFact]
    public async Task A_removal_longer_than_a_transaction_is_atomic_at_the_peer_and_survives_a_restart()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, QuickClose);
        Document[] d = await OpenAsync(cluster, 2, default);
        DocumentMap day = d[0].Map("hits").Map(LongName);
        await FillAsync(d[0], Large, (change, i) => change.Add(d[0].Set("ballast"), Key(i)));
        await FillAsync(d[0], 600, (change, i) => change.Add(day.Counter(Key(i)), 1), batch: 200, copies: 2);

        Task<DocumentReceipt> removal = d[0].Map("hits").RemoveAsync(LongName, copies: 2).AsTask();
        await UntilAsync(async () =>
        {
            int keys = (await d[1].Map("hits").Map(LongName).KeysAsync()).Value!.Count;
            Assert.True(keys is 0 or 600, $"{keys} keys are visible");
            return keys == 0;
        });
        Assert.Equal((Outcome.Acknowledged, 600), ((await removal).Outcome, (await removal).Result));
        Assert.Equal(2, (await day.Counter(Key(7)).AddAsync(2, copies: 2)).Result);
        Assert.Equal(1, (await d[1].StatusAsync()).StatesFetched);

        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        d[0] = await cluster.Engine(1).OpenDocumentAsync("carts", Carts);
        Assert.Equal([Key(7)], (await d[0].Map("hits").Map(LongName).KeysAsync()).Value!);
        await UntilAsync(async () => (await d[0].StatusAsync()).Digest == (await d[1].StatusAsync()).Digest);
    }

    [SimulatedFact]
    public async Task A_write_under_a_large_removed_key_clears_it()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document d = (await OpenAsync(cluster, 1, default))[0];
        DocumentMap days = d.Map("days", DocumentMapKind.KeepsKey);
        DocumentMap day = days.Map(LongName);
        await FillAsync(d, 600, (change, i) => change.Add(day.Counter(Key(i)), 1), batch: 200);
        DocumentReceipt receipt = await d.CommitAsync(
            new DocumentChange().Remove(days, LongName).Add(day.Counter("new"), 1));
        Assert.Equal(Outcome.Acknowledged, receipt.Outcome);
        Assert.Equal(["new"], (await day.KeysAsync()).Value!);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Other_groups_commit_while_a_large_document_is_busy(bool isRead)
    {
        using var type = new Blocking();
        await using Cluster cluster = await Cluster.OpenAsync(2, QuickClose);
        Document[] d = await OpenAsync(cluster, 2, default, Carts with { Types = [type] });
        await FillAsync(d[0], Large, (change, i) => change.Add(d[0].Set("s"), Key(i)));

        Task busy = isRead ? d[0].Object(type, "t").ReadAsync().AsTask() : d[0].Object(type, "t").DoAsync(0).AsTask();
        await type.Entered.Task.Within(Cluster.Patience);
        Task<DocumentStatus> status = d[0].StatusAsync().AsTask();
        DocumentReceipt remote = await d[1].Counter("n").AddAsync(5, copies: 1);
        Assert.Equal(Outcome.Committed, (await cluster.CommitAsync(1)).Outcome);
        Assert.False(busy.IsCompleted || status.IsCompleted);

        type.Release.Set();
        await Task.WhenAll(busy, status).Within(Cluster.Patience);
        Assert.Equal(5, (await d[0].Counter("n").ReadAsync(DocumentRead.AtLeast(remote.Token))).Value);
    }

    [Fact]
    public async Task A_busy_document_refuses_surplus_status_calls_and_catches_up_with_a_peer_that_restarted()
    {
        using var type = new Blocking();
        await using Cluster cluster = await Cluster.OpenAsync(2, QuickClose);
        DocumentOptions options = Carts with { Types = [type] };
        Document[] d = await OpenAsync(cluster, 2, default, options);
        await FillAsync(d[0], Large, (change, i) => change.Add(d[0].Set("s"), Key(i)));

        Task busy = d[0].Object(type, "t").ReadAsync().AsTask();
        await type.Entered.Task.Within(Cluster.Patience);
        Task[] waiting = [.. Enumerable.Range(0, 65_536).Select(_ => d[0].StatusAsync().AsTask())];
        InvalidOperationException refusal = await Assert.ThrowsAsync<InvalidOperationException>(
            () => d[0].StatusAsync().AsTask().Within(Cluster.Patience));
        Assert.Contains("is busy", refusal.Message, StringComparison.Ordinal);

        await cluster.StopAsync(2);
        await cluster.StartAsync(2);
        d[1] = await cluster.Engine(2).OpenDocumentAsync("carts", options);
        DocumentReceipt remote = await d[1].Counter("n").AddAsync(5);

        type.Release.Set();
        await Task.WhenAll([busy, .. waiting]).Within(Cluster.Patience);
        Assert.Equal(5, (await d[0].Counter("n").ReadAsync(DocumentRead.AtLeast(remote.Token))).Value);
    }

    [Fact]
    public async Task Reads_behind_a_write_can_be_cancelled_dropped_and_misused_without_harm()
    {
        using var type = new Blocking();
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document d = (await OpenAsync(cluster, 1, default, Carts with { Types = [type] }))[0];
        DocumentRegister register = d.Register("r");
        Task<DocumentReceipt> write = d.CommitAsync(
            new DocumentChange().Set(register, "new").Do(d.Object(type, "t"), 0).Add(d.Counter("n"), 3)).AsTask();
        await type.Entered.Task.Within(Cluster.Patience);

        using var cancel = new CancellationTokenSource();
        ArrayBufferWriter<byte> untouched = new(), filled = new();
        Task cancelled = register.CopyToAsync(untouched, default, cancel.Token).AsTask();
#pragma warning disable CA2012 // Dropping the call is what is tested.
        _ = register.ReadAsync().ConfigureAwait(true);
#pragma warning restore CA2012
        var early = d.Counter("n").ReadAsync().ConfigureAwait(true);
        _ = Assert.Throws<InvalidOperationException>(() => early.GetAwaiter().GetResult());
        Task<Reading<bool>> copy = register.CopyToAsync(filled).AsTask();
        await cancel.CancelAsync();
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        Assert.True(cancelled.IsCanceled);

        type.Release.Set();
        Assert.Equal(3, (await early).Value);
        _ = await Assert.ThrowsAsync<InvalidOperationException>(async () => await early);
        Assert.True((await copy).Value);
        Assert.Equal("new"u8, filled.WrittenSpan);
        Assert.Equal((Outcome.Acknowledged, 0), ((await write).Outcome, untouched.WrittenCount));
        Assert.False((await d.Fields("f").CopyToAsync("none", untouched)).Value);
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(
            async () => await register.ReadAsync(default, cancel.Token));
    }

    [SimulatedFact]
    public async Task Waits_for_an_absent_replica_end_on_cancellation_and_on_disposal()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, QuickClose);
        DocumentCounter counter = (await OpenAsync(cluster, 3, default))[0].Counter("n");
        await cluster.StopAsync(3);
        using var cancel = new CancellationTokenSource();
        Task[] cancelled =
        [
            counter.AddAsync(1, 3, cancel.Token).AsTask(),
            counter.ReadAsync(DocumentRead.Quorum(3), cancel.Token).AsTask(),
        ];
        Task<Reading<long>> read = counter.ReadAsync(DocumentRead.Quorum(3)).AsTask();
        Task<DocumentReceipt> write = counter.AddAsync(1, 3).AsTask();
        _ = await counter.AddAsync(1);
        await cancel.CancelAsync();
        await Assert.AllAsync(cancelled, static task => Assert.ThrowsAnyAsync<OperationCanceledException>(() => task));

        await cluster.StopAsync(1);
        Assert.False((await read.Within(Cluster.Patience)).IsGranted);
        Assert.Equal((Outcome.LocalOnly, 2), ((await write.Within(Cluster.Patience)).Outcome, (await write).Copies));
    }

    [Fact]
    public async Task Readers_on_other_threads_see_whole_changes_and_no_rolled_back_ones()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document d = (await OpenAsync(cluster, 1, default))[0];
        DocumentSet set = d.Set("s");
        Task writer = Task.Run(async () =>
        {
            await FillAsync(d, 2 * Large, (change, i) => change.Add(set, Key(i)), batch: 1000);
            DocumentChange refused = new DocumentChange().Reset(set).Add(d.BoundedCounter("empty"), -1);
            Assert.Equal(Outcome.Refused, (await d.CommitAsync(refused)).Outcome);
            Assert.Equal(Outcome.Refused, (await d.CommitInOrderAsync(refused)).Outcome);
        });
        await Task.WhenAll(writer, Task.Run(ReadAsync), Task.Run(ReadAsync)).Within(Cluster.Patience);

        async Task ReadAsync()
        {
            Reading<int> last = new(0, default, default, default);
            while (!writer.IsCompleted)
            {
                Reading<int> count = await set.CountAsync(DocumentRead.AtLeast(last.Token));
                Assert.True(count.IsGranted && count.Value % 1000 == 0 && count.Value >= last.Value);
                last = count;
            }
        }
    }

    private static string Key(int i) => $"key-{i:D6}";

    private static async Task FillAsync(
        Document document, int count, Action<DocumentChange, int> write, int batch = 5000, int copies = 1)
    {
        foreach (int[] chunk in Enumerable.Range(0, count).Chunk(batch))
        {
            var change = new DocumentChange();
            Array.ForEach(chunk, i => write(change, i));
            Assert.Equal(Outcome.Acknowledged, (await document.CommitAsync(change, copies)).Outcome);
        }
    }

    /// <summary>Stands for any long read or change: it holds its thread until it is released.</summary>
    private sealed class Blocking : IObjectType, IDisposable
    {
        public byte Kind => 64;

        internal TaskCompletionSource Entered { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        internal ManualResetEventSlim Release { get; } = new();

        public OperationOrder OrderOf(byte operation) => OperationOrder.Commuting;

        public bool TryExecute(byte operation, ReadOnlySpan<byte> argument, in ObjectPen pen, out long result)
        {
            result = 0;
            return Block();
        }

        public void Read(ObjectEntries entries, IBufferWriter<byte> value) => Block();

        public void Dispose() => Release.Dispose();

        private bool Block()
        {
            _ = Entered.TrySetResult();
            return Release.Wait(Cluster.Patience);
        }
    }
}
