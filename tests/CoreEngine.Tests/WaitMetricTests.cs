using System.Diagnostics.Metrics;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Proposals;
using CoreEngine.Simulation.Engines;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Rows;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

// Goal: each gauge of a wait rises with the time of a stall, and falls after it. Method: disks stall or replicas stop,
// and a listener reads the gauges of one engine.
public sealed class WaitMetricTests
{
    [SimulatedTheory]
    [InlineData(true, false)]
    [InlineData(true, true)]
    [InlineData(false, false)]
    [InlineData(false, true)]
    public async Task A_proposal_ages_while_the_disks_stall(bool isLeader, bool hasCallDeadline)
    {
        await using Cluster cluster = await OpenAsync(3);
        uint leader = await cluster.LeaderAsync();
        uint writer = isLeader ? leader : (leader % 3) + 1;
        Stall(cluster, true);
        Task<Receipt> write;
        using (new CallDeadline(hasCallDeadline ? IO.Ring.MonotonicClock.Now() + 3_000_000_000 : 0))
        {
            write = cluster.Group(writer).ProposeAsync(RecordingMachine.Command(1)).AsTask();
        }

        await ExpectRiseAsync(cluster.Engine(writer), "undecided.age");
        Assert.Equal(0, ValueOf(cluster.Engine(writer), "queue.wait"));
        Stall(cluster, false);
        _ = await write;
        await ExpectZeroAsync(cluster.Engine(writer), "undecided.age");
    }

    [SimulatedFact]
    public async Task A_transaction_ages_while_the_disks_stall()
    {
        await using var cluster = new DiskCluster(1);
        _ = VirtualEnvironment.Current.VolumeAt(cluster.Directory(1));
        _ = await cluster.StartEngineAsync(1);
        IGroup<Bank> bank = (await cluster.StartGroupAsync(1, new Bank(), GroupOptions.Raft())).As<Bank>();
        _ = (await bank.TransferAsync("house", "a", 1)).EnsureSuccess();
        Stall(cluster, true);
        var write = bank.TransferAsync("house", "a", 1).AsTask();

        await ExpectRiseAsync(cluster.Engine(1), "undecided.age");
        Stall(cluster, false);
        _ = (await write).EnsureSuccess();
        await ExpectZeroAsync(cluster.Engine(1), "undecided.age");
    }

    [SimulatedFact]
    public async Task A_HotStuff_proposal_ages_without_a_quorum()
    {
        await using var cluster = new SignedCluster();
        await cluster.StartAsync(1, 2, 3);
        _ = await cluster.CommitAsync(cluster[1], 1);
        await cluster.StopAsync(3);
        Task<Receipt> write = cluster[1].ProposeAsync(RecordingMachine.Command(2)).AsTask();

        await ExpectRiseAsync(cluster.Engine(1), "undecided.age");
        _ = await write;
        await ExpectZeroAsync(cluster.Engine(1), "undecided.age");
    }

    [SimulatedTheory]
    [InlineData("queue.wait")]
    [InlineData("read.age")]
    public async Task Calls_age_without_a_leader(string name)
    {
        await using Cluster cluster = Cluster.Unformatted(3, static options => options);
        cluster.Format(1);
        await cluster.StartAsync(1);
        Task call = name == "read.age"
            ? cluster.Group(1).ReadAsync(Read.Linearizable).AsTask()
            : cluster.Group(1).ProposeAsync(RecordingMachine.Command(1)).AsTask();

        await ExpectRiseAsync(cluster.Engine(1), name);
        await call;
        await ExpectZeroAsync(cluster.Engine(1), name);
    }

    [SimulatedFact]
    public async Task A_read_of_a_later_index_ages_while_other_reads_pass()
    {
        await using Cluster cluster = await OpenAsync(1);
        Receipt last = await cluster.CommitAsync(1);
        Task read = cluster.Group(1).ReadAsync(Read.AtLeastIndex(last.Coordinate.Index + 100)).AsTask();
        Assert.True((await cluster.Group(1).ReadAsync(Read.Linearizable)).IsGranted);

        await ExpectRiseAsync(cluster.Engine(1), "read.age");
        await read;
        await ExpectZeroAsync(cluster.Engine(1), "read.age");
    }

    [SimulatedFact]
    public async Task The_last_trim_ages_while_snapshots_fail()
    {
        await using Cluster cluster = Cluster.Unformatted(1, static options => options);
        cluster.GroupOptions = new() { Snapshots = new() { LogBytes = 512 * 1024, KeptLogBytes = 0 } };
        cluster.Format(1);
        await cluster.StartAsync(1, new RecordingMachine { FailsCapture = true });
        for (ulong i = 0; i < 30; i++)
        {
            _ = await cluster.CommitAsync(i, 100_000);
            await Ambient.Delay(100);
        }

        Assert.InRange(ValueOf(cluster.Engine(1), "trim.age"), 3, 30);
        cluster.Machine(1).FailsCapture = false;
        Assert.True((await cluster.Group(1).SnapshotAsync()).IsTaken);
        await UntilAsync(() => ValueOf(cluster.Engine(1), "trim.age") < 1);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Calls_age_behind_a_query_that_blocks(bool isInline)
    {
        using var release = new ManualResetEventSlim();
        await using Cluster cluster = Cluster.Unformatted(1, static options => options);
        cluster.Format(1);
        await cluster.StartAsync(1, new RecordingMachine { InlineSafe = isInline });
        _ = await cluster.LeaderAsync();
        var entered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Task query = cluster.Group(1).QueryAsync(
            (RecordingMachine _, int _) => entered.TrySetResult() && release.Wait(Cluster.Patience), 0).AsTask();
        await entered.Task;
        Task write = cluster.Group(1).ProposeAsync(RecordingMachine.Command(1)).AsTask();

        await UntilAsync(() => ValueOf(cluster.Engine(1), "read.age") > 0.05
            && ValueOf(cluster.Engine(1), isInline ? "queue.wait" : "undecided.age") > 0.05);
        release.Set();
        await Task.WhenAll(query, write);
        await UntilAsync(() => ValueOf(cluster.Engine(1), "read.age") == 0);
    }

    private static async Task<Cluster> OpenAsync(int replicas)
    {
        Cluster cluster = Cluster.Unformatted(replicas, static options => options);
        Stall(cluster, false);
        foreach (uint replica in cluster.Replicas)
        {
            cluster.Format(replica);
            await cluster.StartAsync(replica);
        }

        return cluster;
    }

    private static void Stall(DiskCluster cluster, bool isStalled)
    {
        foreach (uint replica in cluster.Replicas)
        {
            VirtualEnvironment.Current.VolumeAt(cluster.Directory(replica)).IsStalled = isStalled;
        }
    }

    private static async Task ExpectRiseAsync(Engine engine, string name)
    {
        foreach (double seconds in new[] { 0.2, 0.4 })
        {
            await Ambient.Delay(200);
            Assert.InRange(ValueOf(engine, name), seconds - 0.11, seconds + 0.02);
        }
    }

    private static async Task ExpectZeroAsync(Engine engine, string name)
    {
        await Ambient.Delay(1);
        Assert.Equal(0, ValueOf(engine, name));
    }

    private static double ValueOf(Engine engine, string name)
    {
        Meter meter = engine.Host.Shards[0].Meter.Meter;
        double last = double.NaN;
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, self) =>
        {
            if (instrument.Meter == meter && instrument.Name == $"coreengine.{name}")
            {
                self.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<double>((_, value, _, _) => last = value);
        listener.Start();
        listener.RecordObservableInstruments();
        return last;
    }
}
