using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Sessions;

/// <summary>Measures the whole heap, so no other test runs meanwhile. Keys arrive at 5,000 a second.</summary>
[Collection(nameof(KeyMemoryTests))]
[CollectionDefinition(nameof(KeyMemoryTests), DisableParallelization = true)]
public class KeyMemoryTests(ITestOutputHelper output)
{
    private const int SmallBytes = 128 * 1024;

    private SessionTable _table = new();
    private ulong _index;
    private ulong _pausedMs;

    [Fact]
    public void Key_takes_at_most_80_bytes_plus_its_reply_while_the_table_grows_and_shrinks()
    {
        long empty = GC.GetTotalMemory(forceFullCollection: true);
        foreach (int keys in new[] { 10, 66_000, 65_073, 131_072, 200_000 })
        {
            Add(keys, seconds: 300);
            AssertSize(empty);
        }

        _pausedMs = 220_000;
        for (int step = 0; step < 4; step++, _pausedMs += 20_000)
        {
            Add(1, seconds: 300);
            AssertSize(empty);
        }

        Assert.Equal(100_000, _table.Keys.Count);
        _pausedMs = 1_000_000;
        Add(10, seconds: 300);
        Assert.Equal(10, _table.Keys.Count);
        AssertSize(empty);
    }

    [Fact]
    public void Key_with_a_long_retention_does_not_hold_back_the_others_until_the_table_is_full()
    {
        Add(1, seconds: 86_400);
        Add(200_000, seconds: 1);
        Assert.InRange(_table.Keys.Count, 5_000, 16_384);
        Assert.True(_table.Keys.TryFind(1, 1, out _));
    }

    [Fact]
    [Trait("Category", "Long")]
    public void Largest_table_fills_and_survives_a_section_larger_than_an_array()
    {
        long empty = GC.GetTotalMemory(forceFullCollection: true);
        Add(KeyCapacity.Max, seconds: 86_400, replyBytes: 56);
        AssertSize(empty, replyBytes: 56);
        Assert.Equal(SessionVerdict.Full, _table.Take(Next(60)).Verdict);

        long start = Stopwatch.GetTimestamp();
        var section = new SessionSection(_table);
        output.WriteLine($"captured in {Stopwatch.GetElapsedTime(start).TotalMilliseconds:F0} ms");
        Assert.True(Restore(section, 1 << 20) > int.MaxValue);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4099)]
    public void Restoring_frees_the_section_that_it_has_read(int pieceBytes)
    {
        Add(1_000, seconds: 300, replyBytes: 56);
        _ = Restore(new SessionSection(_table), pieceBytes);
        Assert.Equal(1_000, _table.Keys.Count);
    }

    /// <returns>The section's size.</returns>
    private long Restore(SessionSection section, int pieceBytes)
    {
        Queue<byte[]> pieces = new();
        for (byte[] piece = new byte[pieceBytes]; !section.IsAtEnd;)
        {
            pieces.Enqueue(piece[..section.Read(piece)]);
        }

        (ulong digest, long bytes) = (_table.Digest, pieces.Sum(static piece => piece.LongLength));
        Assert.True(SessionTableCodec.TryRead(pieces, out _table, out string reason), reason);
        Assert.Equal((digest, 0), (_table.Digest, pieces.Count));
        return bytes;
    }

    private SessionEntry Next(uint seconds) => new(
        ++_index,
        1,
        ((_index / 5) + _pausedMs) << 16,
        EntryIdentity.OfKey(1, _index, seconds, 0).WithKeyScale(KeyCapacity.ScaleMax),
        0);

    private void Add(int keys, uint seconds, int replyBytes = 8)
    {
        byte[] reply = new byte[replyBytes];
        for (int i = 0; i < keys; i++)
        {
            SessionEntry entry = Next(seconds);
            Assert.True(_table.Take(entry).Verdict == SessionVerdict.Fresh);
            _table.RecordReply(entry, reply);
        }
    }

    private void AssertSize(long empty, int replyBytes = 8)
    {
        long keys = _table.Keys.Count;
        long bytes = GC.GetTotalMemory(forceFullCollection: true) - empty - (keys * replyBytes);
        output.WriteLine($"{keys:N0} keys: {bytes:N0} bytes without replies, {(double)bytes / keys:F1} each");
        Assert.True(bytes <= (80 * keys) + SmallBytes, $"{keys} keys take {bytes} bytes");
    }
}
