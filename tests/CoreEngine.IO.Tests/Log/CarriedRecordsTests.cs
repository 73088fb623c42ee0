// Goal: what is written forward when a segment is given up is never older than what was lost. Method: the records and
// the damage are shown in the order of the log, and what would be written forward is read.
using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Log;

public class CarriedRecordsTests
{
    private const uint Group = 7;

    private readonly CarriedRecords _records = new();

    /// <summary>Regression: the older hard state, without the vote, counted as the last one.</summary>
    [Fact]
    public void Io_ALostHardState_IsWrittenForwardAsItsNeighbourNamesIt()
    {
        Show(RecordType.HardState, index: 3, term: 1, detail: 0, lsn: 4096);
        Show(RecordType.Peer, index: 2, term: 0xABCD, detail: 2, lsn: 4096);
        _records.RecordLoss(Damage(
            new Run(Group, RecordType.HardState, 1, First: 5, Term: 1, Detail: 4),
            new Run(Group, RecordType.Peer, 1, First: 2, Term: 0xEF01, Detail: 2),
            new Run(Group, RecordType.Trim, 1, First: 9, Term: 1)));
        Dictionary<RecordType, byte[]> carried = Carried();
        Assert.Equal((4U, 5UL), BodyOf(carried[RecordType.HardState]));
        Assert.Equal((2U, 0xEF01UL), BodyOf(carried[RecordType.Peer]));
        Assert.Equal(9UL, RecordHeader.Read(carried[RecordType.Trim]).Index);
        Assert.All(carried.Values, static record => Assert.True(RecordHeader.TryRead(record, out _, out _)));
    }

    [Fact]
    public void Io_WhereNobodyKnowsWhatWasLost_NoOlderHardStateIsWrittenForward()
    {
        Show(RecordType.HardState, index: 3, term: 1, detail: 0, lsn: 4096);
        Show(RecordType.Peer, index: 2, term: 0xABCD, detail: 2, lsn: 4096);
        _records.RecordLoss(Damage());
        Assert.Equal([RecordType.Peer], Carried().Keys);
        Show(RecordType.HardState, index: 6, term: 2, detail: 1, lsn: 65536);
        Assert.Equal((1U, 6UL), BodyOf(Carried()[RecordType.HardState]));
    }

    /// <summary>A hard state after the record would clear it, and that includes one that is carried forward.</summary>
    [Theory]
    [InlineData(1, true)]
    [InlineData(3, false)]
    public void Io_AHardStateFromBeforeALostVote_IsNotWrittenForward(ulong loss, bool isCarried)
    {
        Show(RecordType.HardState, index: 3, term: 1, detail: 0, lsn: 4096);
        var queued = new Queue<CarriedRecords.Carried>();
        _records.AddBefore(8192, queued);
        Show(RecordType.Doubt, index: loss, term: 0, detail: 0, lsn: 8192);
        Assert.Equal(isCarried, Carried().ContainsKey(RecordType.HardState));
        Assert.Equal(isCarried, queued.Single().Lsn < 8192);
    }

    private void Show(RecordType type, ulong index, ulong term, uint detail, ulong lsn)
    {
        byte[] record = new byte[RecordHeader.SizeOf(16)];
        BinaryPrimitives.WriteUInt32LittleEndian(record.AsSpan(RecordHeader.Bytes), detail);
        BinaryPrimitives.WriteUInt64LittleEndian(
            record.AsSpan(RecordHeader.Bytes + 8), type == RecordType.Peer ? term : index);
        RecordHeader.Seal(record, 16, type, 0, Group, index, term);
        _records.Record(RecordHeader.Read(record), record, lsn);
    }

    private Dictionary<RecordType, byte[]> Carried()
    {
        var found = new Queue<CarriedRecords.Carried>();
        _records.AddBefore(ulong.MaxValue, found);
        return found.ToDictionary(
            static record => RecordHeader.Read(record.Bytes).Type, static record => record.Bytes.ToArray());
    }

    private static (uint Detail, ulong Number) BodyOf(byte[] record) => (
        BinaryPrimitives.ReadUInt32LittleEndian(record.AsSpan(RecordHeader.Bytes)),
        BinaryPrimitives.ReadUInt64LittleEndian(record.AsSpan(RecordHeader.Bytes + 8)));

    private static LogCorruption Damage(params Run[] lost) =>
        new(1, 4096, 8192, 12288, PageFinding.Damaged, []) { Lost = lost.Length > 0 ? lost : null };
}
