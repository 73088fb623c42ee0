using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Snapshots;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>Goal: a repair is noticed within about the time that the failure has lasted.</summary>
public sealed class SnapshotRetryTests
{
    private const long Second = 1_000_000_000;

    private static readonly Refusal Failed = new(RefusalCode.SnapshotFailed, Errno.Io);

    [Fact]
    public void Retries_that_fail_double_the_delay()
    {
        SnapshotRetry retry = default;
        long now = Second;
        foreach (long seconds in (long[])[1, 2, 4, 8, 16])
        {
            retry.Record(Failed, now);
            Assert.Equal(now + (seconds * Second), retry.Deadline);
            Assert.True(retry.TakeIfDue(now = retry.Deadline));
        }
    }

    [Fact]
    public void Many_failures_in_a_short_time_do_not_delay_the_retry_for_long()
    {
        SnapshotRetry retry = default;
        for (long now = Second; now <= 3 * Second; now += Second / 10)
        {
            retry.Record(Failed, now);
        }

        Assert.InRange(retry.Deadline, 4 * Second, 6 * Second);
    }
}
