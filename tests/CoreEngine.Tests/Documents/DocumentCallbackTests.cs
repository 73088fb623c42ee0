using System;
using System.Buffers;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Simulation.Engines;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests.Documents;

/// <summary>Application code that throws, blocks, cancels or drops something loses no document data.</summary>
public sealed class DocumentCallbackTests
{
    private readonly Tally _type = new();

    [SimulatedFact]
    public async Task A_change_refused_by_an_exception_does_not_take_effect_on_replay()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document d = await Open(cluster);
        _type.OnCall = static () => throw new FormatException();
        DocumentChange change = new DocumentChange().Add(d.Counter("n"), 1).Do(d.Object(_type, "t"), 0);
        Assert.Equal(Outcome.Refused, (await d.CommitAsync(change)).Outcome);
        Assert.Equal(Outcome.Refused, (await d.CommitInOrderAsync(change)).Outcome);
        _ = await Assert.ThrowsAsync<FormatException>(async () => await d.Object(_type, "t").ReadAsync());
        _ = await Assert.ThrowsAsync<FormatException>(
            async () => await d.CommitInOrderAsync(change, static _ => throw new FormatException()));

        _type.OnCall = null;
        Assert.Equal(1, (await d.CommitInOrderAsync(change)).Result);
        d = await Restart(cluster);
        Assert.Equal(1, (await d.Counter("n").ReadAsync()).Value);
    }

    [SimulatedFact]
    public async Task An_exception_on_replay_fails_the_opening_instead_of_dropping_acknowledged_changes()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document d = await Open(cluster);
        _ = await d.Object(_type, "t").DoAsync(0);
        _ = await d.Object(_type, "t").DoAsync(0);
        int calls = 0;
        _type.OnCall = () => ArgumentOutOfRangeException.ThrowIfEqual(++calls, 2);
        var error = await Assert.ThrowsAsync<EngineOpenException>(() => Restart(cluster));
        Assert.Contains("originally succeeded", error.Message, StringComparison.Ordinal);

        d = await Restart(cluster);
        Assert.Equal([2], (await d.Object(_type, "t").ReadAsync()).Value!);
    }

    [SimulatedFact]
    public async Task An_exception_on_replay_does_not_drop_the_last_acknowledged_change_before_a_crash()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1, static options =>
        {
            _ = VirtualEnvironment.Current.VolumeAt(options.Directory);
            return QuickClose(options);
        });
        Document d = await Open(cluster);
        _ = (await d.Object(_type, "t").DoAsync(0)).EnsureSuccess();
        _ = (await d.Object(_type, "t").DoAsync(0)).EnsureSuccess();
        await VirtualEnvironment.Current.CrashAsync(
            cluster.Directory(1), cluster.Address(1), cutsPower: false, () => cluster.StopAsync(1));
        int calls = 0;
        _type.OnCall = () => ArgumentOutOfRangeException.ThrowIfEqual(++calls, 2);
        await cluster.StartAsync(1);
        _ = await Assert.ThrowsAsync<EngineOpenException>(() => Open(cluster));

        d = await Restart(cluster);
        Assert.Equal([2], (await d.Object(_type, "t").ReadAsync()).Value!);
    }

    [Fact]
    public async Task Calls_that_are_cancelled_or_read_too_early_behind_a_blocked_type_keep_their_own_receipts()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document d = await Open(cluster);
        using var release = new ManualResetEventSlim();
        using var cancel = new CancellationTokenSource();
        _type.OnCall = () => release.Wait(Cluster.Patience);
        Task cancelled = d.Object(_type, "t").DoAsync(0, default, 1, cancel.Token).AsTask();
        var early = d.Counter("a").AddAsync(10).ConfigureAwait(true);
        _ = Assert.Throws<InvalidOperationException>(() => early.GetAwaiter().GetResult());
        Task<DocumentReceipt> next = d.Counter("b").AddAsync(20).AsTask();
        await cancel.CancelAsync();
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        release.Set();
        Assert.Equal((10, 20), ((await early).Result, (await next).Result));
        Assert.Equal([1], (await d.Object(_type, "t").ReadAsync()).Value!);
    }

    [Fact]
    public async Task Dropped_watches_are_unregistered_and_waiting_ones_are_not()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document d = await Open(cluster);
        Task<DocumentNotice> waiting = d.WatchAsync(d.Flag("f")).FirstAsync().AsTask();
        _ = Parallel.For(0, 100, _ => d.WatchAsync());
        await UntilAsync(async () =>
        {
            GC.Collect();
            _ = await d.Counter("n").AddAsync(1);
            return cluster.Engine(1).Host.Loop.Service<DocumentTurns>().All[0].Watches.Count == 1;
        });
        _ = await d.Flag("f").SetAsync(true);
        Assert.Equal("f", (await waiting.Within(Cluster.Patience)).Key);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Queued_ordered_changes_are_refused_together_without_a_majority()
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            2, static options => QuickClose(options) with { ProposalTimeout = TimeSpan.FromSeconds(1) });
        Document d = (await OpenAsync(cluster, 2, default))[0];
        await cluster.StopAsync(2);
        DocumentChange change = new DocumentChange().Add(d.Counter("n"), 1);
        DocumentReceipt[] receipts = await Task.WhenAll(
            Enumerable.Range(0, 1000).Select(_ => d.CommitInOrderAsync(change).AsTask())).Within(Cluster.Patience);
        Assert.All(receipts, static receipt => Assert.Equal(Outcome.Refused, receipt.Outcome));
    }

    private async Task<Document> Open(Cluster cluster) =>
        (await OpenAsync(cluster, 1, default, Carts with { Types = [_type] }))[0];

    private async Task<Document> Restart(Cluster cluster)
    {
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        return await Open(cluster);
    }

    /// <summary>Adds an entry for each operation and reads as their number.</summary>
    private sealed class Tally : IObjectType
    {
        public byte Kind => 64;

        internal Action? OnCall { get; set; }

        public OperationOrder OrderOf(byte operation) => OperationOrder.Commuting;

        public bool TryExecute(byte operation, ReadOnlySpan<byte> argument, in ObjectPen pen, out long result)
        {
            pen.Add(default, default);
            OnCall?.Invoke();
            result = 0;
            return true;
        }

        public void Read(ObjectEntries entries, IBufferWriter<byte> value)
        {
            OnCall?.Invoke();
            value.Write([(byte)entries.Count]);
        }
    }
}
