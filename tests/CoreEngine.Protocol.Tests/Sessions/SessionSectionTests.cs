using System;
using System.Buffers;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Sessions;

public class SessionSectionTests
{
    /// <summary>The expected hashes come from running this workload on the assemblies of 0.2.0.</summary>
    [Theory]
    [InlineData(false, false, 0xBC52FE074455B2D3UL)]
    [InlineData(false, true, 0xB1D869E06AB3CD71UL)]
    [InlineData(true, false, 0x847E4AE711F8B519UL)]
    [InlineData(true, true, 0x6C8D12CF238ED3DBUL)]
    public void Decisions_digests_and_bytes_equal_those_of_0_2_0(bool isSigned, bool isMixed, ulong expected)
    {
        var table = new SessionTable();
        ulong hash = 0;
        foreach (SessionEntry[] batch in MixedWorkload.Batches(isSigned, isMixed))
        {
            hash = StateHash.Of(hash, MixedWorkload.Apply(table, batch, MixedWorkload.Reply), table.Digest, 0, 0);
            if (batch[^1].Index % 25_000 == 0)
            {
                byte[] bytes = BytesOf(new SessionSection(table));
                hash = StateHash.Of(hash, Crc32C.Compute(bytes), 0, 0, 0);
                table = batch[^1].Index % 50_000 == 0 ? Restore(bytes) : table;
            }
        }

        Assert.Equal(expected, hash);
    }

    [Fact]
    public void Section_is_not_changed_by_later_entries()
    {
        var table = new SessionTable();
        (SessionSection Section, byte[] Bytes)? earlier = null;
        foreach (SessionEntry[] batch in MixedWorkload.Batches(isSigned: false, isMixed: true))
        {
            _ = MixedWorkload.Apply(table, batch, MixedWorkload.Reply);
            if (batch[^1].Index % 25_000 == 0)
            {
                Assert.True(earlier is not { } held || held.Bytes.AsSpan().SequenceEqual(BytesOf(held.Section)));
                earlier = (new SessionSection(table), BytesOf(new SessionSection(table)));
            }
        }
    }

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(false)]
    [InlineData(true)]
    public void Tables_whose_older_replies_differ_agree_also_after_a_restore(bool isSigned)
    {
        const ulong LastDifferent = 49_000;
        static byte[] Reworded(ulong index) => index <= LastDifferent ? new byte[7] : MixedWorkload.Reply(index);
        (SessionTable one, SessionTable other) = (new(), new());
        foreach (SessionEntry[] batch in MixedWorkload.Batches(isSigned, isMixed: true))
        {
            ulong before = one.DigestWithoutReplies;
            _ = MixedWorkload.Apply(one, batch, MixedWorkload.Reply);
            _ = MixedWorkload.Apply(other, batch, Reworded);
            Assert.NotEqual(before, one.DigestWithoutReplies);
            Assert.Equal(one.DigestWithoutReplies, other.DigestWithoutReplies);
            if (batch[^1].Index % 25_000 == 0 && batch[^1].Index > LastDifferent)
            {
                byte[] bytes = BytesOf(new SessionSection(other, LastDifferent));
                Assert.NotEqual(one.Digest, other.Digest);
                Assert.True(bytes.AsSpan().SequenceEqual(BytesOf(new SessionSection(one, LastDifferent))));
                other = Restore(bytes);
            }
        }
    }

    [Fact]
    public void Retry_finds_only_the_replies_that_the_section_kept()
    {
        var table = new SessionTable();
        SessionEntry[] log = [.. Enumerable.Range(1, 4).Select(
            static i => new SessionEntry((ulong)i, 1, 1, EntryIdentity.OfKey(0, (ulong)i, 60, 0), 0))];
        _ = MixedWorkload.Apply(table, log, static index => [(byte)index]);
        table = Restore(BytesOf(new SessionSection(table, repliesKeptAfter: 2)));
        foreach (SessionEntry entry in log)
        {
            Assert.Equal(SessionVerdict.Repeat, table.Take(entry with { Index = 9 }).Verdict);
            byte[] reply = [0];
            if (table.TryFindReply(entry.Identity, out ReplyRing ring, out ulong position, out _))
            {
                ring.CopyTo(position, reply);
            }

            Assert.Equal(entry.Index > 2 ? entry.Index : 0, reply[0]);
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(KeyCapacity.ScaleMax)]
    public void Header_alone_cannot_claim_memory(byte scale)
    {
        byte[] header = [1, scale, scale, .. new byte[13], .. BitConverter.GetBytes(1L << 45)];
        long before = GC.GetAllocatedBytesForCurrentThread();
        Assert.Equal(1UL << 45, Restore(header).Keys.Replies.Tail);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 64 * 1024);
    }

    private static byte[] BytesOf(SessionSection section)
    {
        var bytes = new ArrayBufferWriter<byte>();
        while (!section.IsAtEnd)
        {
            bytes.Advance(section.Read(bytes.GetSpan(1001)[..1001]));
        }

        return bytes.WrittenSpan.ToArray();
    }

    private static SessionTable Restore(byte[] bytes)
    {
        Assert.True(SessionTableCodec.TryRead(bytes, out SessionTable table, out string reason), reason);
        return table;
    }
}
