// Goal: a log that is closed is sealed, wherever its segment ends. Method: a ring in memory; one page more each time,
// until the seal has no place and the next segment must be begun for it.
using CoreEngine.IO.Log;
using Xunit;

namespace CoreEngine.IO.Tests.Log;

public sealed class LogSealTests
{
    private const int Pages = 1024 * 1024 / LogFormat.PageBytes;

    [Fact]
    public void Io_ALogWhoseSegmentIsFull_IsSealedInTheNextOne()
    {
        int segments = 0;
        for (int pages = Pages - LogFormat.HeaderPages - 2; pages <= Pages - LogFormat.HeaderPages; pages++)
        {
            using MemoryIoRing ring = LogHarness.Formatted();
            using SegmentedLog log = LogHarness.MustOpen(ring, new RecordCollector());
            for (int page = 0; page < pages; page++)
            {
                LogHarness.Append(log, ring, LogHarness.Entry((ulong)page + 1, 100));
                LogHarness.Flush(log, ring);
            }

            Assert.True(log.Seal(), $"after {pages} pages");
            segments = log.Segments.Count;
        }

        Assert.Equal(2, segments);
    }
}
