// Goal: structs that stay encoded change no result, and cost no object each. Method: a set without blocks gets the
// same seeded updates, which overlap, conflict and are not in their shortest form.
using System;
using System.Buffers;
using System.Collections.Generic;
using CoreEngine.Yjs.Format;
using Xunit;
using static CoreEngine.Yjs.Tests.Format.Updates;

namespace CoreEngine.Yjs.Tests.Format;

public sealed class StructBlockTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Blocks_change_no_result(bool keepsDeleted)
    {
        for (int seed = 0; seed < 1000; seed++)
        {
            var random = new Random(seed);
            var blocks = new UpdateSet(keepsDeleted) { BlockStructs = 2 + (seed % 3) };
            var plain = new UpdateSet(keepsDeleted) { BlockStructs = int.MaxValue };
            for (int step = 0; step < 8; step++)
            {
                byte[] update = random.Next(5) switch
                {
                    0 => plain.Encode(),
                    1 or 2 => Deletion(random.Next(100), random.Next(1, 6)),
                    _ => Structs(random),
                };
                Assert.Equal(plain.Contains(update), blocks.Contains(update));
                Assert.Equal(plain.NewIn(update, [1]), blocks.NewIn(update, [1]));
                Assert.Equal(plain.Add(update), blocks.Add(update));
                Assert.Equal(plain.StateVector(), blocks.StateVector());
                if (random.Next(6) == 0)
                {
                    plain.Collect();
                    blocks.Collect();
                }

                byte[] vector = [1, 1, (byte)(random.Next(2) * random.Next(100))];
                Assert.Equal(Since(plain, vector), Since(blocks, vector));
            }
        }
    }

    [Fact]
    public void Another_text_for_a_clock_of_a_block_is_a_rewrite()
    {
        UpdateSet set = Merge(Words(100));
        HashSet<long> reused = [];

        Assert.Null(set.WithoutRewrites(Words(200), reused));
        Assert.Equal([0, 0], set.WithoutRewrites(Insertion(351, "x"), reused));
        Assert.Equal([1], reused);
    }

    [Fact]
    public void Loading_and_sending_a_room_takes_no_object_for_each_struct()
    {
        byte[] room = Words(10_000);
        byte[] sent = [];

        long allocated = AllocationMeter.Least(() =>
        {
            var set = new UpdateSet();
            set.Add(room);
            set.Add(Deletion(35_000, 3));
            sent = set.Encode();
        });

        Assert.InRange(allocated, 0, 5L * room.Length);
        Assert.Equal(69_997, YjsUpdate.Measure(sent).Clocks);
    }

    /// <summary>Words that all follow the first character.</summary>
    private static byte[] Words(int count)
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.WritePair((1, count));
        writer.Write(Hex("01 00"));
        for (int i = 0; i < count; i++)
        {
            writer.Write(Hex(i == 0 ? "04 01 01 74" : "84 01 00"));
            writer.WriteBytes("parcel "u8);
        }

        return [.. writer.WrittenSpan, 0];
    }

    /// <summary>Up to 20 structs of client 1, whose clocks stay below 128.</summary>
    private static byte[] Structs(Random random)
    {
        int clock = random.Next(2) * random.Next(60);
        List<byte> update = [1, (byte)random.Next(1, 21), 1, (byte)clock];
        for (int left = update[1], length; left > 0; left--, clock += length)
        {
            length = random.Next(1, 4);
            byte kind = random.GetItems<byte>([0, 1, 1, 1, 4, 4, 4, 4, 4, 4, 4, 8, 8, 8, 8, 10], 1)[0];
            (int flags, byte[] position) = random.Next(20) switch
            {
                _ when kind is 0 or 10 => (0, []),
                0 => (0x20, Hex("01 01 74 01 6b")),
                1 => (0xA0, Hex("02 00")),
                2 => (0x80, Hex("02 81 00")),
                3 when clock > 0 => (0, [0, 1, (byte)random.Next(clock)]),
                < 9 when clock > 0 => (0x80, [1, (byte)(clock - 1)]),
                < 14 when clock > 0 => (0x80, [1, (byte)random.Next(clock)]),
                _ => (0xC0, new byte[] { 2, (byte)random.Next(2), 3, (byte)random.Next(2) }),
            };
            byte[] content = kind is 4 or 8 ? random.GetItems<byte>([120, 121, 126], length) : [];
            update.AddRange([(byte)(kind | flags), .. position, (byte)length, .. content]);
        }

        return [.. update, 0];
    }
}
