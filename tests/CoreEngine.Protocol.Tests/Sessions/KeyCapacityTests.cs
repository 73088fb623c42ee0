using System;
using System.Buffers;
using System.Linq;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Sessions;

public class KeyCapacityTests
{
    [Theory]
    [InlineData(16_384, 16_384)]
    [InlineData(16_385, 32_768)]
    [InlineData(1_000_000, 1_048_576)]
    [InlineData(2_097_152, 2_097_152)]
    [InlineData(16_000_000, 16_777_216)]
    public void Capacity_is_rounded_up(int wanted, int expected) =>
        Assert.Equal(expected, KeyCapacity.Of(KeyCapacity.ScaleFor(wanted)));

    [Fact]
    public void Identity_carries_every_scale_and_uses_the_form_of_level_4_unless_told_otherwise()
    {
        for (int scale = 0; scale <= KeyCapacity.ScaleMax; scale++)
        {
            var plain = EntryIdentity.OfKey(1, 2, 604_800, uint.MaxValue);
            Assert.Equal(scale <= 7, plain.WithKeyScale(scale).SweepsKeys);
            foreach (EntryIdentity identity in new[] { plain.WithKeyScale(scale), plain.WithKeyScale(scale, true) })
            {
                Assert.Equal(scale, identity.KeyScale);
                Assert.Equal((604_800u, uint.MaxValue), (identity.RetentionSeconds, identity.RetentionEntries));
            }
        }
    }

    [Fact]
    public void Use_is_measured_against_the_quota_of_the_busiest_signer()
    {
        var table = new SessionTable();
        for (int index = 1; index <= 8192; index++)
        {
            _ = table.Take(Entry(index, 0, 60, 1000) with { Signer = 3 });
        }

        Assert.Equal(1, table.Keys.EstimateUse(9000, 1000));
        Assert.Equal(0, table.Keys.EstimateUse(9000, 61_000));
    }

    [Fact]
    public void Growth_keeps_held_replies_and_does_not_depend_on_batches()
    {
        // The default ring holds 17 of these replies, and entry 25 enlarges it.
        static byte[] Reply(ulong index) => [.. Enumerable.Repeat((byte)index, 60_000)];
        SessionEntry[] log = [.. Enumerable.Range(1, 40).Select(static i => Entry(i, i == 25 ? 2 : 0, 60, 1))];
        byte[]? expected = null;
        foreach (int size in new[] { 1, 7, 40 })
        {
            var table = new SessionTable();
            foreach (SessionEntry[] batch in log.Chunk(size))
            {
                Array.ForEach(batch, entry => table.Take(entry));
                Array.ForEach(batch, entry => table.RecordReply(entry, Reply(entry.Index)));
            }

            Assert.Equal(expected ??= Encode(table), Encode(table));
            table = Reload(table);
            Assert.All(log, e => Assert.Equal(e.Index > 7, table.TryFindReply(e.Identity, out _, out _, out _)));
        }
    }

    [Fact]
    public void Enlarged_table_sweeps_once_a_second_even_across_a_snapshot()
    {
        var table = new SessionTable();
        int index = 0;
        while (table.Keys.Free > 0)
        {
            _ = table.Take(Entry(++index, 1, index == 1 ? 600u : 1u, 1500));
        }

        Assert.Equal(32_768, index);
        Assert.Equal(SessionVerdict.Full, table.Take(Entry(++index, 0, 1, 2400)).Verdict);
        table = Reload(table);
        Assert.Equal(SessionVerdict.Full, table.Take(Entry(++index, 0, 1, 2600)).Verdict);
        Assert.Equal(SessionVerdict.Fresh, table.Take(Entry(++index, 0, 1, 3000)).Verdict);
    }

    private static SessionEntry Entry(int index, int scale, uint seconds, ulong nowMs) => new(
        (ulong)index, 1, nowMs << 16, EntryIdentity.OfKey(1, (ulong)index, seconds, 0, true).WithKeyScale(scale), 0);

    private static byte[] Encode(SessionTable table)
    {
        var bytes = new ArrayBufferWriter<byte>();
        SessionTableCodec.Write(table, bytes);
        return bytes.WrittenSpan.ToArray();
    }

    /// <summary>Decoding also checks each held reply against its checksum.</summary>
    private static SessionTable Reload(SessionTable table)
    {
        Assert.True(SessionTableCodec.TryRead(Encode(table), out SessionTable copy, out string reason), reason);
        Assert.Equal(table.Digest, copy.Digest);
        return copy;
    }
}
