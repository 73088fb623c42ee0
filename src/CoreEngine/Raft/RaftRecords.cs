using System;
using System.Buffers.Binary;
using CoreEngine.Context;
using CoreEngine.IO.Log;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;
using CoreEngine.Recovery;

namespace CoreEngine.Raft;

/// <summary>Writes and replays the log records that only Raft uses.</summary>
internal sealed class RaftRecords : IProtocolRecovery
{
    private const int HardStateBodyBytes = 16;

    public void OnRecord(RecoveredGroup group, in RecordHeader header, ReadOnlySpan<byte> record)
    {
        if (header.Type == RecordType.HardState)
        {
            ReplayHardState(group, header, record);
        }
        else if (header.Type == RecordType.Founding)
        {
            ReplayBootstrap(group, header, record);
        }
    }

    public void OnLost(RecoveredGroup group, in Run run)
    {
        if (run.Type == RecordType.HardState && run.Term >= group.Term)
        {
            group.SetHardState(run.Term, run.Detail, run.First);
        }
    }

    /// <inheritdoc cref="IGroupDriver.TryStage"/>
    internal static bool TryStage(EngineLoop loop, GroupContext group, in PersistItem item) => item.Kind switch
    {
        PersistKind.HardState => StageHardState(loop, group, item),
        PersistKind.Copies => loop.Shard.Log.TryAppend(group.Suffix.Copies),
        PersistKind.Settled => LostState.TryStageRepairComplete(loop.Shard.Log, group.Id, loop.UnknownRanges),
        PersistKind.Bootstrap => StageBootstrap(loop, group),
        _ => throw new InvariantException($"no such persist item: {item.Kind}"),
    };

    /// <summary>Stages a hard-state record: <c>u32 vote | u32 zero | u64 commit</c>, its term in the header.</summary>
    internal static bool StageHardState(
        EngineLoop loop, GroupContext group, in PersistItem item, CleanStop? stop = null)
    {
        int length = HardStateBodyBytes + (stop is null ? 0 : CleanStop.Bytes);
        Span<byte> record = (stackalloc byte[160])[..RecordHeader.SizeOf(length)];
        Span<byte> body = record[RecordHeader.Bytes..];
        BinaryPrimitives.WriteUInt32LittleEndian(body, item.Vote);
        BinaryPrimitives.WriteUInt32LittleEndian(body[4..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(body[8..], item.Commit);
        stop?.Write(body[HardStateBodyBytes..]);
        RecordHeader.Seal(record, length, RecordType.HardState, 0, group.Id, item.Commit, item.Term);
        return loop.Shard.Log.TryAppend(record);
    }

    /// <summary>Such a record without a vote, for a log that a restore writes.</summary>
    internal static byte[] HardStateOf(uint group, ulong term, ulong commit)
    {
        byte[] record = new byte[RecordHeader.SizeOf(HardStateBodyBytes)];
        BinaryPrimitives.WriteUInt64LittleEndian(record.AsSpan(RecordHeader.Bytes + 8), commit);
        RecordHeader.Seal(record, HardStateBodyBytes, RecordType.HardState, 0, group, commit, term);
        return record;
    }

    /// <summary>Reads what <see cref="StageHardState"/> wrote.</summary>
    private static bool TryReadHardState(ReadOnlySpan<byte> record, out uint vote, out ulong commit)
    {
        vote = 0;
        commit = 0;
        if (record.Length < RecordHeader.Bytes + HardStateBodyBytes)
        {
            return false;
        }

        ReadOnlySpan<byte> body = record[RecordHeader.Bytes..];
        vote = BinaryPrimitives.ReadUInt32LittleEndian(body);
        commit = BinaryPrimitives.ReadUInt64LittleEndian(body[8..]);
        return true;
    }

    private static bool StageBootstrap(EngineLoop loop, GroupContext group)
    {
        byte[] body = ConfigurationBody.ToBytes(group.Suffix.Configurations.Base);
        byte[] record = new byte[RecordHeader.SizeOf(body.Length)];
        body.CopyTo(record, RecordHeader.Bytes);
        RecordHeader.Seal(record, body.Length, RecordType.Founding, 0, group.Id, 0, 0);
        return loop.Shard.Log.TryAppend(record);
    }

    private static void ReplayHardState(RecoveredGroup group, in RecordHeader header, ReadOnlySpan<byte> record)
    {
        if (header.Term < group.Term || !TryReadHardState(record, out uint vote, out ulong commit))
        {
            group.Error ??= $"a hard state of term {header.Term} follows one of term {group.Term}";
            return;
        }

        group.SetHardState(header.Term, vote, commit);
        group.Stop = header.BodyLength >= HardStateBodyBytes + CleanStop.Bytes
            ? CleanStop.Read(header.Group, record[(RecordHeader.Bytes + HardStateBodyBytes)..])
            : null;
    }

    private static void ReplayBootstrap(RecoveredGroup group, in RecordHeader header, ReadOnlySpan<byte> record)
    {
        ReadOnlySpan<byte> body = record.Slice(RecordHeader.Bytes, header.BodyLength);
        if (!ConfigurationBody.TryRead(body, Configuration.FirstEpoch, out Configuration first))
        {
            group.Error ??= "its first configuration is malformed";
            return;
        }

        group.First = first;
    }
}
