// Goal: the ring on io_uring keeps the rules of all rings (the suite it inherits), and what is its own. Method: a real
// kernel; where it refuses io_uring, the reason is in the failure.
using System;
using System.IO;
using CoreEngine.IO.Ring;
using Xunit;

namespace CoreEngine.IO.Tests.Ring;

public class UringIoRingTests : DiskRingConformance
{
    [Fact]
    public void Uring_SaysHowTheKernelRunsIt()
    {
        using var directory = new ScratchDirectory();
        using IIoRing ring = Open(directory.Path);
        Assert.StartsWith($"io_uring ring on {directory.Path}", ring.Description, StringComparison.Ordinal);
        Assert.Contains("task run", ring.Description, StringComparison.Ordinal);
    }

    [Fact]
    public void Uring_MissingDirectory_IsNamedWithTheRemedy()
    {
        IOException error = Assert.Throws<IOException>(() => UringIoRing.TryOpen("/nonexistent/place", out _));
        Assert.Contains("coreengine format", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(WrappingCounters.NearWrap)]
    [InlineData(int.MaxValue - 99u)]
    public void Uring_CountersWrap_WithEntriesInFlight(uint start)
    {
        const uint Batch = 7;
        const uint Total = 30 * Batch;
        using UringQueues? queues = UringQueues.TryCreate(8, out _, start);
        Assert.NotNull(queues);
        for (ulong first = 0; first < Total; first += Batch)
        {
            for (ulong i = first; i < first + Batch; i++)
            {
                queues.Push(new UringEntry { Op = UringOp.Nothing, UserData = i });
            }

            Assert.Equal(Batch, queues.Unsubmitted);
            Assert.Equal((int)Batch, queues.Enter(Batch, runTasks: true, timeoutNs: -1));
            for (ulong i = first; i < first + Batch; i++)
            {
                Assert.True(queues.TryPop(out ulong userData, out _, out _));
                Assert.Equal(i, userData);
            }
        }

        Assert.Equal(unchecked((start + Total, start + Total)), queues.Counters);
    }

    [Theory]
    [InlineData(16 * 1024)]
    [InlineData(64 * 1024)]
    public void Uring_BufferRing_IsAlignedToLargePages(int pageBytes)
    {
        pageBytes = int.Max(pageBytes, Environment.SystemPageSize);
        using var buffers = new UringBuffers(0, 256, 64, pageBytes);
        using UringQueues? queues = UringQueues.TryCreate(8, out _);
        Assert.Equal(0, buffers.RingAddress % pageBytes);
        Assert.Equal(0, buffers.Register(queues!));
    }

    private protected override IIoRing Open(string directory)
    {
        UringIoRing? ring = UringIoRing.TryOpen(directory, out string reason);
        Assert.True(ring is not null, reason);
        return ring;
    }
}
