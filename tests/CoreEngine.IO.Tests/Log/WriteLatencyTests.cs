using CoreEngine.IO.Log;
using Xunit;

namespace CoreEngine.IO.Tests.Log;

public sealed class WriteLatencyTests
{
    [Fact]
    public void A_write_that_hangs_behind_a_finished_one_shows_its_own_age()
    {
        var latency = new WriteLatency();
        Assert.Equal(0, latency.At(50));
        latency.Started(100);
        latency.Started(130);
        latency.Ended(140);
        Assert.Equal((40, 870), (latency.At(150), latency.At(1000)));

        latency.Ended(1130);
        Assert.Equal(280, latency.At(9000));
    }

    [Fact]
    public void Every_write_is_timed_across_new_segments()
    {
        MemoryIoRing ring = LogHarness.Formatted();
        using SegmentedLog log = LogHarness.MustOpen(ring, new RecordCollector());
        log.Now = 1;
        for (ulong index = 1; index <= 40; index++)
        {
            LogHarness.Append(log, ring, LogHarness.Entry(index, 60_000));
            while (log.StagedBytes > 0 || log.InFlight > 0)
            {
                _ = log.TrySubmit();
                Assert.Equal(log.InFlight > 0, log.Latency.At(log.Now + 5000) == 5000);
                log.Now += 700;
                LogHarness.Poll(log, ring);
            }
        }

        Assert.Equal(700, log.Latency.At(log.Now + 5000));
    }
}
