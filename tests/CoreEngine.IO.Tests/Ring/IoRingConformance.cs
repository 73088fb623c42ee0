// Goal: every ring does what the interface says: one suite for portable, io_uring and simulated ones. Method: each
// ring over an empty place of its own kind, a real directory or a simulated disk; what only real ones can do stands in
// DiskRingConformance.
using System;
using System.Collections.Generic;
using CoreEngine.IO.Ring;
using Xunit;

namespace CoreEngine.IO.Tests.Ring;

public abstract partial class IoRingConformance
{
    private const int SlotsMax = 256;
    private protected const long LongNs = 20_000_000_000;
    private const int ZeroBytes = 244 * 4096;

    [Fact]
    public void Io_AnAllocatedRangeReadsAsZeroes()
    {
        using IRingPlace place = NewPlace();
        using IIoRing ring = place.Open();
        using var slab = new AlignedSlab(8192);
        slab.GetSpan().Fill(0x5A);
        int file = Run(ring, new IoOp(IoKind.Open, IoFlags.Create | IoFlags.Direct, 0, 0, 0, 0, "a"));
        Assert.Equal(4096, Run(ring, new IoOp(IoKind.Write, IoFlags.Durable, file, 0, slab.Address, 4096)));
        Assert.Equal(ZeroBytes, Run(ring, new IoOp(IoKind.Zero, IoFlags.MayAllocate, file, 4096, 0, ZeroBytes)));
        Assert.Equal(4096, Run(ring, new IoOp(IoKind.Read, IoFlags.None, file, ZeroBytes, slab.Address, 8192)));
        Assert.False(slab.Slice(0, 4096).ContainsAnyExcept((byte)0));
        Assert.Equal(0, Run(ring, new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0)));
    }

    [Fact]
    public void Io_WritesComeBackAndNamesLast()
    {
        using IRingPlace place = NewPlace();
        using IIoRing ring = place.Open();
        using var slab = new AlignedSlab(8192);
        slab.GetSpan()[..4096].Fill(0x5A);
        int file = Run(ring, new IoOp(IoKind.Open, IoFlags.Create | IoFlags.Direct, 0, 0, 0, 0, "a.tmp"));
        Assert.True(file >= 0);
        Assert.Equal(ZeroBytes, Run(ring, new IoOp(IoKind.Zero, IoFlags.Background, file, 0, 0, ZeroBytes)));
        Assert.Equal(4096, Run(ring, new IoOp(IoKind.Write, IoFlags.Durable, file, 8192, slab.Address, 4096)));
        Assert.Equal(0, Run(ring, new IoOp(IoKind.Sync, IoFlags.None, file, 0, 0, 0)));
        Assert.Equal(0, Run(ring, new IoOp(IoKind.Rename, IoFlags.None, 0, 0, 0, 0, "a.tmp", "a")));
        Assert.Equal(0, Run(ring, new IoOp(IoKind.SyncDirectory, IoFlags.None, 0, 0, 0, 0)));
        Assert.Equal(["a"], ring.ListFiles());
        Assert.Equal(4096, Run(ring, new IoOp(IoKind.Read, IoFlags.None, file, 8192, slab.Address + 4096, 4096)));
        Assert.True(slab.Slice(4096, 4096).SequenceEqual(slab.Slice(0, 4096)));
        Assert.Equal(0, Run(ring, new IoOp(IoKind.Read, IoFlags.None, file, ZeroBytes * 2, slab.Address, 4096)));
        Assert.Equal(0, Run(ring, new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0)));
        Assert.Equal(0, Run(ring, new IoOp(IoKind.Delete, IoFlags.None, 0, 0, 0, 0, "a")));
        Assert.Equal(-Errno.NoEntry, Run(ring, new IoOp(IoKind.Delete, IoFlags.None, 0, 0, 0, 0, "a")));
        Assert.Equal(-Errno.NoEntry, Run(ring, new IoOp(IoKind.Open, IoFlags.None, 0, 0, 0, 0, "a")));
        Assert.Contains("class power", ring.Description, StringComparison.Ordinal);
    }

    [Fact]
    public void Io_ManyOperationsAtOnce_EachEndOnce()
    {
        using IRingPlace place = NewPlace();
        using IIoRing ring = place.Open();
        using var slab = new AlignedSlab(SlotsMax * 4096);
        int file = Run(ring, new IoOp(IoKind.Open, IoFlags.Create | IoFlags.Direct, 0, 0, 0, 0, "a"));
        var events = new IoEvent[32];
        for (int round = 0; round < 5; round++)
        {
            int queued = 0;
            while (ring.TryEnqueue(
                new IoOp(
                    IoKind.Write,
                    queued % 3 == 0 ? IoFlags.Background : IoFlags.None,
                    file,
                    queued * 4096,
                    slab.Address + (queued * 4096),
                    4096),
                (ulong)queued))
            {
                queued++;
            }

            Assert.Equal(SlotsMax, queued);
            var seen = new HashSet<ulong>();
            int empty = 0;
            while (seen.Count < queued)
            {
                // A wait may end for nothing: two ends that come together wake twice, and are taken at once.
                int count = ring.SubmitAndReap(events, LongNs);
                empty += count == 0 ? 1 : 0;
                Assert.True(empty <= queued, $"{seen.Count} of {queued} ended");
                foreach (IoEvent ended in events.AsSpan(0, count))
                {
                    Assert.True(seen.Add(ended.Token));
                    Assert.Equal(4096, ended.Result);
                }
            }
        }
    }

    [Fact]
    public void Io_AFileThatIsNotOpenIsRefused()
    {
        using IRingPlace place = NewPlace();
        using IIoRing ring = place.Open();
        using var slab = new AlignedSlab(4096);
        foreach (IoKind kind in (IoKind[])[IoKind.Read, IoKind.Write, IoKind.Sync, IoKind.Zero, IoKind.Close])
        {
            Assert.Equal(-Errno.BadFile, Run(ring, new IoOp(kind, IoFlags.None, 9999, 0, slab.Address, 4096)));
        }

        Assert.Equal(-Errno.BadFile, Run(ring, new IoOp(IoKind.Write, IoFlags.Durable, 9999, 0, slab.Address, 4096)));
    }

    [Fact]
    public void Io_AFileOpenedToBeReadIsNotChanged()
    {
        using IRingPlace place = NewPlace();
        using IIoRing ring = place.Open();
        using var slab = new AlignedSlab(4096);
        Assert.True(Run(ring, new IoOp(IoKind.Open, IoFlags.Create, 0, 0, 0, 0, "a")) >= 0);
        int file = Run(ring, new IoOp(IoKind.Open, IoFlags.ReadOnly, 0, 0, 0, 0, "a"));
        Assert.True(file >= 0);
        Assert.Equal(-Errno.BadFile, Run(ring, new IoOp(IoKind.Write, IoFlags.None, file, 0, slab.Address, 4096)));
        Assert.Equal(-Errno.BadFile, Run(ring, new IoOp(IoKind.Write, IoFlags.Durable, file, 0, slab.Address, 4096)));
        Assert.Equal(-Errno.BadFile, Run(ring, new IoOp(IoKind.Zero, IoFlags.None, file, 0, 0, 4096)));
        Assert.Equal(0, Run(ring, new IoOp(IoKind.Read, IoFlags.None, file, 0, slab.Address, 4096)));
    }

    [Fact]
    public void Io_ACallBeforeTheParkingEndsIt()
    {
        using IRingPlace place = NewPlace();
        using IIoRing ring = place.Open();
        var events = new IoEvent[4];
        ring.Wake();
        Assert.Equal(0, ring.SubmitAndReap(events, LongNs));
        Assert.Equal(0, ring.SubmitAndReap(events, 1));
    }

    [Fact]
    public void Io_BuffersAreGivenBack_OnlyWhenNothingIsUnderWay()
    {
        using IRingPlace place = NewPlace();
        using var slab = new AlignedSlab(64 * 4096);
        using (IIoRing ring = place.Open())
        {
            int file = Run(ring, new IoOp(IoKind.Open, IoFlags.Create | IoFlags.Direct, 0, 0, 0, 0, "a"));
            Assert.Equal(64 * 4096, Run(ring, new IoOp(IoKind.Zero, IoFlags.None, file, 0, 0, 64 * 4096)));
            slab.GetSpan().Fill(0x33);
            for (int i = 0; i < 64; i++)
            {
                var write = new IoOp(IoKind.Write, IoFlags.Durable, file, i * 4096, slab.Address + (i * 4096), 4096);
                Assert.True(ring.TryEnqueue(in write, (ulong)i));
            }

            Assert.InRange(ring.SubmitAndReap(new IoEvent[64], 0), 0, 64);
        }

        // Whatever the ring had begun has ended: it is on the disk, and nothing reads the buffer any more.
        slab.GetSpan().Fill(0x77);
        using IIoRing next = place.Open();
        int found = Run(next, new IoOp(IoKind.Open, IoFlags.Direct, 0, 0, 0, 0, "a"));
        Assert.Equal(64 * 4096, Run(next, new IoOp(IoKind.Read, IoFlags.None, found, 0, slab.Address, 64 * 4096)));
        Assert.False(slab.GetSpan().ContainsAnyExcept((byte)0x33));
    }

    private protected abstract IRingPlace NewPlace();

    private protected static int Run(IIoRing ring, in IoOp op)
    {
        if (!ring.TryEnqueue(in op, 42))
        {
            throw new InvalidOperationException("The ring is full.");
        }

        Span<IoEvent> events = stackalloc IoEvent[4];
        int count = 0;
        while (count == 0)
        {
            count = ring.SubmitAndReap(events, LongNs);
        }

        return events[0].Result;
    }
}
