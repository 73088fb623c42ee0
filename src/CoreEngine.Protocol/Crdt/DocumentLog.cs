using System;
using System.Buffers.Binary;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Applies the commands of a document's local log. Every change to a document goes through here.</summary>
/// <remarks>
/// Deterministic: replaying a log gives the same state and the same events. A malformed command changes nothing, and
/// its reply says so.
/// </remarks>
internal static class DocumentLog
{
    private const int BeginBytes = sizeof(ushort) + sizeof(ulong);

    /// <summary>Transactions that one command reapplies.</summary>
    private const int ReappliedPerCommand = 64;

    internal static void WriteBegin(ByteBuffer target, int actor, ulong bootId)
    {
        target.Byte((byte)DocumentCommand.Begin);
        Span<byte> body = target.Take(BeginBytes);
        BinaryPrimitives.WriteUInt16LittleEndian(body, (ushort)actor);
        BinaryPrimitives.WriteUInt64LittleEndian(body[sizeof(ushort)..], bootId);
    }

    internal static void WriteConfirm(ByteBuffer target, ulong bootId)
    {
        target.Byte((byte)DocumentCommand.Confirm);
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), bootId);
    }

    /// <summary>Writes the command for a client's operations.</summary>
    /// <param name="wallTimestamp">If not 0, their <see cref="Mutation.WriteTimestamp"/>.</param>
    internal static void WriteOperations(ByteBuffer target, ReadOnlySpan<byte> operations, ulong wallTimestamp)
    {
        target.Byte((byte)(wallTimestamp == 0 ? DocumentCommand.Operations : DocumentCommand.TimedOperations));
        if (wallTimestamp != 0)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), wallTimestamp);
        }

        target.Raw([Operation.AnyResetSize, Operation.AnyResetSize]);
        target.Raw(operations);
    }

    /// <summary>The operations in a command from <see cref="WriteOperations"/>.</summary>
    internal static ReadOnlySpan<byte> OperationsOf(ReadOnlySpan<byte> command) =>
        Operation.WithoutPrefix(command[(command[0] == (byte)DocumentCommand.Operations ? 1 : 1 + sizeof(ulong))..]);

    /// <summary>Applies one command.</summary>
    /// <param name="timestamp">The command's HLC timestamp in the log.</param>
    /// <param name="reply">
    /// For operations, <c>u8 refusal | u64 dot of this replica's last event | results</c>; for an interval, <c>u8
    /// outcome | u8 reason</c>; otherwise <c>u8</c> 1 on success.
    /// </param>
    internal static void Apply(DocumentState state, ReadOnlySpan<byte> command, ulong timestamp, ByteBuffer reply)
    {
        state.Store.FreeRetired();
        ReadOnlySpan<byte> body = command.IsEmpty ? default : command[1..];
        switch (command.IsEmpty ? default : (DocumentCommand)command[0])
        {
            case DocumentCommand.Operations:
                Execute(state, body, timestamp, 0, reply);
                break;
            case DocumentCommand.TimedOperations when body.Length >= sizeof(ulong):
                ulong wallTimestamp =
                    ulong.Min(BinaryPrimitives.ReadUInt64LittleEndian(body), EntryRules.TimestampMax / 2);
                Execute(state, body[sizeof(ulong)..], timestamp, wallTimestamp, reply);
                break;
            case DocumentCommand.Interval:
                ApplyResult result = state.Apply(body);
                state.ApplyControlEvents();
                reply.Byte((byte)result.Outcome);
                reply.Byte((byte)result.Reason);
                break;
            default:
                reply.Byte(TryApplyOther(state, command, timestamp) ? (byte)1 : (byte)0);
                break;
        }
    }

    /// <summary>Applies a command that is neither a transaction nor an interval.</summary>
    private static bool TryApplyOther(DocumentState state, ReadOnlySpan<byte> command, ulong timestamp)
    {
        ReadOnlySpan<byte> body = command.IsEmpty ? default : command[1..];
        switch (command.IsEmpty ? default : (DocumentCommand)command[0])
        {
            case DocumentCommand.Begin:
                return TryBegin(state, body);
            case DocumentCommand.Stage:
                return state.Staged.TryTake(body);
            case DocumentCommand.Join:
                return TryJoin(state, body);
            case DocumentCommand.News:
                return state.ApplyUpdates(body);
            case DocumentCommand.Confirm:
                return body.Length == sizeof(ulong)
                    && state.TryConfirm(BinaryPrimitives.ReadUInt64LittleEndian(body));
            case DocumentCommand.Return:
                state.ReapplyEdits(ReappliedPerCommand, timestamp);
                return true;
            default:
                return false;
        }
    }

    private static void Execute(
        DocumentState state, ReadOnlySpan<byte> operations, ulong timestamp, ulong wallTimestamp, ByteBuffer reply)
    {
        int begin = reply.Length;
        Span<byte> head = reply.Take(1 + sizeof(ulong));
        head.Clear();
        OperationRefusal refusal = state.Execute(operations, timestamp, reply, wallTimestamp);
        if (refusal != OperationRefusal.None)
        {
            reply.Truncate(begin);
            reply.Byte((byte)refusal);
            reply.Take(sizeof(ulong)).Clear();
            return;
        }

        // The buffer may have moved while the results were written.
        ulong last = state.Vector[state.Actor];
        ulong dot = last == 0 ? 0 : new Model.Dot(state.Actor, last).Value;
        BinaryPrimitives.WriteUInt64LittleEndian(reply.Open(begin + 1, sizeof(ulong)), dot);
    }

    /// <summary>Uses the staged state if it is complete and belongs to the transfer that the command names.</summary>
    private static bool TryJoin(DocumentState state, ReadOnlySpan<byte> body)
    {
        if (body.Length != sizeof(ulong) + 1 || state.Staged.Transfer == 0 || state.Staged.Position != ulong.MaxValue
            || BinaryPrimitives.ReadUInt64LittleEndian(body) != state.Staged.Transfer)
        {
            return false;
        }

        switch ((StateUse)body[^1])
        {
            case StateUse.Join:
                state.Join(state.Staged);
                break;
            case StateUse.Repair:
                state.Repair(state.Staged);
                break;
            case StateUse.Replace:
                state.Replace(state.Staged);
                break;
            default:
                return false;
        }

        state.ApplyControlEvents();
        return true;
    }

    private static bool TryBegin(DocumentState state, ReadOnlySpan<byte> body)
    {
        if (body.Length != BeginBytes)
        {
            return false;
        }

        int actor = BinaryPrimitives.ReadUInt16LittleEndian(body);
        ulong bootId = BinaryPrimitives.ReadUInt64LittleEndian(body[sizeof(ushort)..]);
        if (actor == 0 || bootId == 0)
        {
            return false;
        }

        state.Begin(actor, bootId);
        return true;
    }
}
