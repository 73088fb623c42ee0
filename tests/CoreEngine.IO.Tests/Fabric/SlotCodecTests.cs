// Goal: no bytes but those of a whole slot of this epoch and place are taken for one. Method: every byte changed, every
// run of bytes missing, bytes that come one by one, hostile ones, and the two lanes against each other without a
// provider.
using System;
using CoreEngine.IO.Fabric;
using CoreEngine.IO.Tests.Transport;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Fabric;

public sealed class SlotCodecTests
{
    private const ulong Epoch = 0xABCD_EF01_2345_6789;
    private static readonly ulong Cluster = FrameCodec.HashOf(TransportRig.Cluster);
    private static readonly FrameRules Rules = FrameRules.ForMessages(Cluster);

    [Fact]
    public void Io_SlotWithAnyByteChangedIsNotDelivered()
    {
        using FabricMemory memory = Blank();
        byte[] good = Lay(memory, 100);
        Span<byte> place = memory.Span.Slice(InboxLayout.RingAt(Lane.Bulk), good.Length);
        int ignored = 0;
        for (int at = 0; at < good.Length; at++)
        {
            for (int bit = 0; bit < 8; bit++)
            {
                good.CopyTo(place);
                place[at] ^= (byte)(1 << bit);
                FrameStatus status = Take(memory, out ReadOnlySpan<byte> body);
                ignored += status == FrameStatus.Frame ? 1 : 0;
                Assert.True(status != FrameStatus.Frame || body.SequenceEqual(FrameCodecTests.Pattern(100)));
            }
        }

        // Only the zeroes between frame and tail mean nothing.
        int padding = good.Length - SlotCodec.HeadBytes - SlotCodec.TailBytes - FrameCodec.HeaderBytes - 100;
        Assert.Equal(8 * padding, ignored);
        good.CopyTo(place);
        Assert.Equal(FrameStatus.Frame, Take(memory, out _));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Io_SlotOfWhichAnyRunOfBytesIsMissingIsNotTaken(bool wasUsed)
    {
        using FabricMemory memory = Blank();
        const int BodyBytes = 30;
        const int FrameBytes = FrameCodec.HeaderBytes + BodyBytes;
        byte[] good = Lay(memory, BodyBytes);
        Span<byte> place = memory.Span.Slice(InboxLayout.RingAt(Lane.Bulk), good.Length);

        // What stands there meanwhile: the same frame of an earlier life, or bytes that all differ.
        byte[] before = Array.ConvertAll(good, static one => (byte)(one ^ 0xFF));
        if (wasUsed)
        {
            good.CopyTo(before, 0);
            SlotCodec.Seal(before, Epoch - 1, 0, FrameBytes, 0, 0);
        }

        int end = SlotCodec.HeadBytes + FrameBytes;
        int taken = 0;
        for (int from = 0; from < good.Length; from++)
        {
            for (int to = from + 1; to <= good.Length; to++)
            {
                good.CopyTo(place);
                before.AsSpan(from..to).CopyTo(place[from..]);

                // Only the zeroes between frame and tail mean nothing.
                bool isWhole = place[..end].SequenceEqual(good.AsSpan(0, end))
                    && place[^SlotCodec.TailBytes..].SequenceEqual(good.AsSpan(^SlotCodec.TailBytes..));
                Assert.Equal(isWhole, Take(memory, out _) == FrameStatus.Frame);
                taken += isWhole ? 1 : 0;
            }
        }

        Assert.True(taken > 0);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Io_TheGreatestFrameIsTakenWithTheLastOfItsBytes(bool backwards)
    {
        using FabricMemory mirror = Blank();
        using FabricMemory inbox = Blank();
        int length = Lay(mirror, Limits.FrameBytesMax - FrameCodec.HeaderBytes).Length;
        FabricInLane reader = new(Lane.Bulk);
        Trickle(reader, mirror, inbox, InboxLayout.RingAt(Lane.Bulk), length, backwards);
        Assert.Equal(FrameStatus.Frame, Take(reader, inbox, out ReadOnlySpan<byte> body));
        Assert.Equal(Limits.FrameBytesMax - FrameCodec.HeaderBytes, body.Length);
        Assert.Equal(FrameStatus.NeedMore, Take(reader, inbox, out _));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Io_AFrameThatCrossesTheRingsEndIsTakenWhenBothItsSlotsAreWhole(bool backwards)
    {
        using FabricMemory mirror = Blank();
        using FabricMemory inbox = Blank();
        FabricOutLane sender = new(Lane.Bulk);
        FabricInLane reader = new(Lane.Bulk);

        // Up to two units before the end, and read.
        const int SlotsBefore = 8;
        const int Left = 2 * SlotCodec.Alignment;
        for (int i = 1; i <= SlotsBefore; i++)
        {
            int slotBytes = (InboxLayout.RingBytes / SlotsBefore) - (i == SlotsBefore ? Left : 0);
            int around = SlotCodec.HeadBytes + FrameCodec.HeaderBytes + SlotCodec.TailBytes;
            (int start, int count) = Next(sender, mirror, slotBytes - around);
            Assert.Equal(slotBytes, count);
            mirror.Span.Slice(start, count).CopyTo(inbox.Span[start..]);
            Assert.Equal(FrameStatus.Frame, Take(reader, inbox, out _));
            reader.Release();
            Assert.True(sender.TryAcknowledge(reader.Report()));
        }

        (int At, int Length) skip = Next(sender, mirror, Left);
        Assert.Equal((InboxLayout.RingAt(Lane.Bulk) + InboxLayout.RingBytes - Left, SlotCodec.Alignment), skip);
        Assert.True(sender.TryNext(out int at, out int length));
        Assert.Equal((InboxLayout.RingAt(Lane.Bulk), SlotCodec.SlotBytes(FrameCodec.HeaderBytes + Left)), (at, length));
        (int At, int Length)[] parts = backwards ? [(at, length), skip] : [skip, (at, length)];
        Array.ForEach(parts, part => Trickle(reader, mirror, inbox, part.At, part.Length, backwards));
        Assert.Equal(FrameStatus.Frame, Take(reader, inbox, out ReadOnlySpan<byte> body));
        Assert.True(body.SequenceEqual(FrameCodecTests.Pattern(Left)));
        Assert.Equal(FrameStatus.NeedMore, Take(reader, inbox, out _));
    }

    [Fact]
    public void Io_SlotOfAnotherEpochOrPlaceIsNotThere()
    {
        using FabricMemory memory = Blank();
        _ = Lay(memory, 10);
        ReadOnlySpan<byte> place = memory.Span.Slice(InboxLayout.RingAt(Lane.Bulk), InboxLayout.RingBytes);
        Assert.Equal(SlotStatus.Frame, SlotCodec.Read(place, Epoch, 0, out _, out _, out _));
        Assert.Equal(SlotStatus.Absent, SlotCodec.Read(place, Epoch + 1, 0, out _, out _, out _));
        Assert.Equal(SlotStatus.Absent, SlotCodec.Read(place, Epoch, InboxLayout.RingBytes, out _, out _, out _));
        Assert.Equal(SlotStatus.Absent, SlotCodec.Read(place[..64], Epoch, 0, out _, out _, out _));
    }

    [Fact]
    public void Io_HostileSlotsAndSetupsNeverThrow()
    {
        Prng chance = new(7);
        byte[] place = new byte[4096];
        byte[] setup = new FabricSetup(1, 2, 3, 4, 5, 6, [1, 2, 3], "shm").Encode();
        Assert.NotNull(FabricSetup.TryRead(setup, "shm", out _));
        Assert.Null(FabricSetup.TryRead(setup, "efa", out string reason));
        Assert.Contains("must name the same", reason, StringComparison.Ordinal);
        for (int i = 0; i < 20_000; i++)
        {
            SlotCodec.Seal(place.AsSpan(0, 128), Epoch, 0, 64, 0, 0);
            place[(int)chance.Between(0, 128)] = unchecked((byte)chance.Next());
            place[(int)chance.Between(16, 24)] = unchecked((byte)chance.Next());
            _ = SlotCodec.Read(place.AsSpan(0, 64 * (int)chance.Between(1, 64)), Epoch, 0, out _, out _, out _);
            byte[] hostile = [.. setup];
            hostile[(int)chance.Between(0, hostile.Length)] = unchecked((byte)chance.Next());
            hostile[(int)chance.Between(20, 24)] = unchecked((byte)chance.Next());
            _ = FabricSetup.TryRead(hostile.AsSpan(0, (int)chance.Between(0, hostile.Length + 1)), "shm", out _);
        }
    }

    [Fact]
    public void Io_LanesKeepEveryFrameThroughManyTurnsOfTheRingInWhateverPiecesItIsCopied()
    {
        using FabricMemory mirror = Blank();
        using FabricMemory inbox = Blank();
        FabricOutLane sender = new(Lane.Control);
        FabricInLane reader = new(Lane.Control);
        Prng chance = new(3);
        byte[] body = FrameCodecTests.Pattern(Limits.FrameBytesMax - FrameCodec.HeaderBytes);
        ulong sent = 0;
        ulong taken = 0;
        long bytes = 0;
        while (bytes < 10L * InboxLayout.RingBytes)
        {
            int size = (int)(chance.Chance(1, 4) ? chance.Between(0, body.Length + 1) : chance.Between(0, 5000));
            FrameWriter frame = new(body.AsSpan(0, size), default);
            FrameHeader header = new(0x20, 0, 1, 1, 2, 0, sent + 1, 0);
            sent += sender.TryStage(mirror.Span, frame, header, Cluster, Epoch, 0, 0) ? 1u : 0u;
            while (chance.Chance(2, 3) && sender.TryNext(out int at, out int length))
            {
                mirror.Span.Slice(at, length).CopyTo(inbox.Span[at..]);
                sender.Wrote(length);
                reader.OnNotified();
            }

            while (chance.Chance(3, 4)
                && reader.TryTake(inbox.Span, Epoch, Rules, out header, out ReadOnlySpan<byte> got, out _, out _)
                    == FrameStatus.Frame)
            {
                Assert.Equal(++taken, header.Sequence);
                Assert.True(body.AsSpan(0, got.Length).SequenceEqual(got));
                bytes += got.Length;
                reader.Release();
                if (reader.IsCreditDue)
                {
                    Assert.True(sender.TryAcknowledge(reader.Report()));
                }
            }
        }

        Assert.True(sent >= taken && sender.QueuedBytes <= InboxLayout.RingBytes);
        Assert.False(sender.TryAcknowledge(ulong.MaxValue));
    }

    private static byte[] Lay(FabricMemory memory, int size)
    {
        memory.Span.Clear();
        (int at, int length) = Next(new FabricOutLane(Lane.Bulk), memory, size);
        return memory.Span.Slice(at, length).ToArray();
    }

    /// <summary>All tests use one epoch, so freed memory can hold another test's valid slots.</summary>
    private static FabricMemory Blank()
    {
        FabricMemory memory = new(InboxLayout.Bytes);
        memory.Span.Clear();
        return memory;
    }

    /// <summary>Lays a frame, and says what of it is to be written first.</summary>
    private static (int At, int Length) Next(FabricOutLane lane, FabricMemory memory, int size)
    {
        FrameWriter frame = new(FrameCodecTests.Pattern(size), default);
        FrameHeader header = new(0x20, 0, 1, 1, 2, 0, 1, 0);
        Assert.True(lane.TryStage(memory.Span, frame, header, Cluster, Epoch, 0, 0));
        Assert.True(lane.TryNext(out int at, out int length));
        lane.Wrote(length);
        return (at, length);
    }

    /// <summary>Copies byte by byte to where all bytes differ; before the last one nothing is taken.</summary>
    private static void Trickle(
        FabricInLane reader, FabricMemory mirror, FabricMemory inbox, int at, int length, bool backwards)
    {
        ReadOnlySpan<byte> source = mirror.Span.Slice(at, length);
        Span<byte> place = inbox.Span.Slice(at, length);
        for (int i = 0; i < length; i++)
        {
            place[i] = (byte)(source[i] ^ 0xFF);
        }

        for (int i = 0; i < length; i++)
        {
            Assert.True(Take(reader, inbox, out _) == FrameStatus.NeedMore);
            int next = backwards ? length - 1 - i : i;
            place[next] = source[next];
        }
    }

    private static FrameStatus Take(FabricMemory memory, out ReadOnlySpan<byte> body) =>
        Take(new FabricInLane(Lane.Bulk), memory, out body);

    private static FrameStatus Take(FabricInLane lane, FabricMemory memory, out ReadOnlySpan<byte> body) =>
        lane.TryTake(memory.Span, Epoch, Rules, out _, out body, out _, out _);
}
