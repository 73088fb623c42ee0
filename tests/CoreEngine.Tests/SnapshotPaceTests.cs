using CoreEngine.Snapshots;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>A snapshot that encodes 1 MiB per millisecond, beside a log that grows steadily.</summary>
public sealed class SnapshotPaceTests
{
    private const long MiB = 1024 * 1024;

    [Theory]
    [InlineData(256, 4096, 256, 256)]
    [InlineData(1024, 0, 1024, 1024)]
    [InlineData(1024, 4096, 3300, 3400)]
    [InlineData(1024, MiB / 2, 2000, 2100)]
    [InlineData(1024, 2 * MiB, 1024, 1024)]
    public void Only_a_large_snapshot_yields_and_never_falls_behind_the_log(
        long mib, long logPerMs, long leastMs, long mostMs)
    {
        var pace = new SnapshotPace(0);
        long ms = 0;
        for (long bytes = 0; bytes < mib * MiB; ms++)
        {
            bytes += pace.MayContinue(bytes, (ulong)(ms * logPerMs), ms * 1_000_000) ? MiB : 0;
        }

        Assert.InRange(ms, leastMs, mostMs);
    }
}
