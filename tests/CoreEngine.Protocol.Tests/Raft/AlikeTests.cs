// Goal: commands that a follower takes in one go stand in its log as if each had been looked at, and none is taken that
// is damaged, of another kind, term or group, or not the next. Method: random records, taken as a follower does it,
// into small chunks, beside a log that is given each by itself; then the same with one of them changed.
using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Tests.Harness;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Raft;

public sealed class AlikeTests
{
    private const int ChunkBytes = 4096;
    private const int CapacityBytes = 256 * 1024;
    private const int Seeds = 300;

    [Fact]
    public void LogSuffix_CommandsTakenInOneGo_StandAsIfEachHadBeenTaken()
    {
        long alike = 0;
        for (ulong seed = 1; seed <= Seeds; seed++)
        {
            List<byte[]> records = Draw(new Prng(seed));
            var log = new LogSuffix(Cluster.Group, CapacityBytes, ChunkBytes);
            alike += Take(log, Join(records));
            Assert.Equal((ulong)records.Count, log.LastIndex);
            for (int i = 0; i < records.Count; i++)
            {
                ulong index = (ulong)i + 1;
                Assert.Equal(records[i], log.Record(index).ToArray());
                Assert.Equal(RecordHeader.Read(records[i]).Term, log.TermAt(index));
            }
        }

        Assert.True(alike > 10 * Seeds, $"only {alike} were taken in one go");
    }

    [Fact]
    public void LogSuffix_NothingBehindAChangedRecord_IsTakenInOneGo()
    {
        for (ulong seed = 1; seed <= Seeds; seed++)
        {
            var chance = new Prng(seed);
            List<byte[]> records = Draw(chance);
            int changed = (int)chance.Between(1, records.Count);
            RecordHeader header = RecordHeader.Read(records[changed]);
            records[changed][chance.Between(0, RecordHeader.Bytes + header.BodyLength)] ^=
                (byte)chance.Between(1, 256);
            var log = new LogSuffix(Cluster.Group, CapacityBytes, ChunkBytes);
            _ = Take(log, Join(records));
            Assert.Equal((ulong)changed, log.LastIndex);
        }
    }

    /// <summary>As <see cref="FollowerAppend"/> does it: one is looked at, those that are alike follow.</summary>
    private static long Take(LogSuffix log, ReadOnlySpan<byte> records)
    {
        long alike = 0;
        while (RecordHeader.TryRead(records, out RecordHeader header, out ReadOnlySpan<byte> record))
        {
            Assert.Equal(log.LastIndex + 1, header.Index);
            Assert.True(log.AppendRecord(header, record));
            records = records[record.Length..];
            alike += EntryCodec.IsCommand(header) ? log.AppendRun(header, ref records) : 0;
        }

        return alike;
    }

    /// <summary>Mostly commands, some with an origin, of a session or a leader's own; terms rise.</summary>
    private static List<byte[]> Draw(Prng chance)
    {
        var records = new List<byte[]>();
        ulong term = 1;
        long count = chance.Between(2, 300);
        int lengthMax = chance.Chance(1, 2) ? 16 : 200;
        for (ulong index = 1; index <= (ulong)count; index++)
        {
            term += chance.Chance(1, 50) ? 1UL : 0UL;
            EntryFlags flags = chance.Between(0, 40) switch
            {
                0 => EntryFlags.Origin,
                1 => EntryFlags.NoOp,
                _ => EntryFlags.None,
            };
            byte[] payload = new byte[chance.Between(0, lengthMax + 1)];
            BinaryPrimitives.TryWriteUInt64LittleEndian(payload, index);
            byte[] record = new byte[EntryCodec.RecordSize(flags, payload.Length)];
            EntryCodec.Write(record, Cluster.Group, index, term, index, flags, new EntryOrigin(1, 1, index), payload);
            records.Add(record);
        }

        return records;
    }

    private static byte[] Join(List<byte[]> records)
    {
        var bytes = new List<byte>();
        records.ForEach(bytes.AddRange);
        return [.. bytes];
    }
}
