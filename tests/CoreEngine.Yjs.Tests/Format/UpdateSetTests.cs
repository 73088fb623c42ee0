// Goal: gaps, overlaps, conflicts and costs of merging. Method: small updates whose merged bytes are known.
using System;
using System.Linq;
using CoreEngine.Yjs.Format;
using Xunit;
using static CoreEngine.Yjs.Tests.Format.Updates;

namespace CoreEngine.Yjs.Tests.Format;

public sealed class UpdateSetTests
{
    [Fact]
    public void The_state_vector_stops_at_a_gap_and_later_structs_are_kept()
    {
        UpdateSet set = Merge(Insertion(4, "e"), Insertion(0, "ab"));

        Assert.Equal([1, 1, 2], set.StateVector());
        Assert.Equal(Hex("01 03 01 00  04 010174 02 6162  0a 02  84 0103 01 65  00"), set.Encode());
        Assert.Equal(Insertion(4, "e"), Since(set, [1, 1, 2]));

        set.Add(Insertion(1, "bcd"));

        Assert.Equal([1, 1, 5], set.StateVector());
        Assert.Equal(Insertion(0, "abcde"), set.Encode());
        Assert.Equal([0, 0], Since(set, Hex("01 01 ff ff ff ff 07")));
    }

    [Fact]
    public void Clocks_count_UTF16_and_half_a_pair_becomes_a_replacement_character()
    {
        UpdateSet set = Merge(Insertion(0, "é😀z"));

        Assert.Equal([1, 1, 4], set.StateVector());
        Assert.Equal(Insertion(1, "😀z"), Since(set, [1, 1, 1]));
        Assert.Equal(Insertion(2, "\uFFFDz"), Since(set, [1, 1, 2]));
        Assert.Equal(set.Encode(), Merge(Insertion(2, "\uFFFDz"), Insertion(0, "é😀z")).Encode());
    }

    [Fact]
    public void Deleted_content_is_dropped_even_if_the_deletion_came_first() => Assert.Equal(
        Hex("01 03 01 00  04 010174 01 61  81 0100 02  84 0102 01 64  01 01 01 01 02"),
        Merge(Deletion(2, 1), Insertion(0, "abcd"), Deletion(1, 1)).Encode());

    [Fact]
    public void An_update_is_new_only_if_it_changes_the_set()
    {
        UpdateSet set = Merge(Insertion(0, "abc"), Insertion(3, "def"), Deletion(1, 2), Deletion(3, 1));
        byte[] before = set.Encode();

        Assert.All([Insertion(1, "bcde"), Deletion(1, 3), [0, 0], before], known => Assert.True(set.Contains(known)));
        Assert.All(
            [Insertion(5, "fg"), Deletion(1, 4), Hex("00 01 02 01 00 01")], one => Assert.False(set.Contains(one)));
        Assert.Equal(before, set.Encode());
        Assert.False(set.Add(Deletion(2, 2)));
        Assert.True(set.Add(Deletion(2, 3)));
    }

    [Fact]
    public void Conflicting_structs_merge_alike_in_any_order_and_grouping()
    {
        for (int seed = 0; seed < 2000; seed++)
        {
            var random = new Random(seed);
            byte[][] updates = [.. Enumerable.Range(0, 6).Select(_ => Conflicting(random))];
            UpdateSet set = Merge(updates);
            random.Shuffle(updates);

            Assert.Equal(set.Encode(), Merge(Merge(updates[..3]).Encode(), Merge(updates[3..]).Encode()).Encode());
            Assert.All(updates, update => Assert.True(set.Contains(update), $"seed {seed}"));
        }
    }

    [Fact]
    public void The_cost_of_an_overlap_does_not_follow_its_length()
    {
        byte[] collected = Hex("01 01 01 00 00 ff ff ff ff 07 00");

        UpdateSet set = Merge(Hex("01 01 01 00 01 010174 ff ff ff ff 07 00"), collected);

        Assert.Equal(Merge(collected).Encode(), set.Encode());
    }

    [Fact]
    public void A_keystroke_after_a_large_paste_does_not_copy_it()
    {
        const int Pasted = 4_000_000;
        UpdateSet set = Merge(Insertion(0, new string('a', Pasted)));
        byte[][] keys = [.. Enumerable.Range(0, 5000)
            .SelectMany(static i => new[] { Insertion(Pasted + i, "b"), Deletion(i * 7, 1) })];

        long before = GC.GetAllocatedBytesForCurrentThread();
        Array.ForEach(keys, key => set.Add(key));

        Assert.InRange((GC.GetAllocatedBytesForCurrentThread() - before) / keys.Length, 0, 2000);
    }

    [Theory]
    [InlineData("02 01 02 00 84 0100 01 61  01 01 00 84 0200 01 62  00")]
    [InlineData("01 01 01 00 84 02 ffffffff07 01 61  01 02 01 00 01")]
    [InlineData("01 01 01 00 04 00 02 ffffffff07 01 61  01 02 01 00 01")]
    public void Items_with_cyclic_or_missing_references_are_not_collected(string update)
    {
        UpdateSet set = Merge(Hex(update));
        set.Collect();
        Assert.Equal(Hex(update), set.Encode());
    }

    private static byte[] Conflicting(Random random)
    {
        byte clock = (byte)random.Next(6);
        byte length = (byte)random.Next(1, 5);
        byte kind = random.GetItems<byte>([0, 1, 3, 4, 4, 4, 8, 8, 10], 1)[0];
        (int flags, byte[] position) = random.Next(4) switch
        {
            0 => (0, Hex("01 01 74")),
            1 => (0x20, Hex("01 01 74 01 6b")),
            2 when clock > 0 => (0x80, [1, (byte)(clock - 1)]),
            _ => (0xC0, new byte[] { 2, (byte)random.Next(2), 3, (byte)random.Next(2) }),
        };
        byte[] content = kind == 1 ? [] : random.GetItems<byte>([120, 121, 126], length);
        return kind switch
        {
            0 => [1, 1, 1, clock, 0, length, 0],
            10 => Deletion(clock, length),
            _ => [1, 1, 1, clock, (byte)(kind | flags), .. position, length, .. content, 0],
        };
    }
}
