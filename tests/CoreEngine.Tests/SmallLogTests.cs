using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

// Goal: a new log takes little disk, and has its spares before it needs them. Method: engines whose segments are larger
// than the first one.
public sealed class SmallLogTests
{
    private const int MiB = 1024 * 1024;

    [SimulatedFact]
    public async Task A_thousand_writes_and_a_restart_take_one_short_segment_and_more_writes_bring_the_spares()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1, LargeSegments);
        for (ulong i = 0; i < 1000; i++)
        {
            _ = await cluster.CommitAsync(i);
        }

        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        await Ambient.Delay(30_000);
        Assert.InRange(new DirectoryInfo(cluster.Directory(1)).GetFiles().Sum(static it => it.Length), 0, 17 * MiB);

        for (ulong i = 0; i < 50; i++)
        {
            _ = await cluster.CommitAsync(i, 100_000);
        }

        await UntilAsync(() => LogOf(cluster).SpareSegmentCount == 2);
        Assert.Equal(1, LogOf(cluster).Segments.Count);
    }

    [SimulatedFact]
    public async Task An_erasure_does_not_wait_for_the_log_to_grow()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1, LargeSegments);
        _ = await cluster.CommitAsync(1);
        cluster.Engine(1).Host.Loop.Post(LogOf(cluster).Erase);
        await UntilAsync(() => LogOf(cluster).Segments.Newest.Sequence > LogFormat.FirstSegment);
    }

    [SimulatedFact]
    public async Task HotStuff_has_its_reserve_from_the_start()
    {
        await using var cluster = new SignedCluster { Options = LargeSegments };
        await cluster.StartAsync(1);
        await UntilAsync(() => LogOf(cluster).SpareSegmentCount == 2);
    }

    [NeedsFact(Need.Mount)]
    [Trait("Category", "Slow")]
    public async Task An_idle_log_takes_its_spares_when_the_volume_runs_short()
    {
        await using Cluster cluster = Cluster.Unformatted(1, LargeSegments);
        using var volume = new MountedVolume(cluster.Directory(1), "tmpfs", "size=320m");
        cluster.Format(1);
        await cluster.StartAsync(1);
        _ = await cluster.CommitAsync(1);
        Assert.Equal(0, LogOf(cluster).SpareSegmentCount);

        volume.Remount("size=200m");
        await UntilAsync(() => LogOf(cluster).SpareSegmentCount == 2);
        await cluster.StopAsync(1);
    }

    private static EngineOptions LargeSegments(EngineOptions options) => options with { SegmentBytes = 17 * MiB };

    private static SegmentedLog LogOf(DiskCluster cluster) => cluster.Engine(1).Host.Loop.Shard.Log;
}
