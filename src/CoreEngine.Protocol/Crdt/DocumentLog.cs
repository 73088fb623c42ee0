using System;
using System.Buffers.Binary;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Carries out the commands of a document's own log. Everything that changes a document comes this way.
/// </summary>
/// <remarks>
/// Deterministic: replaying a log gives the same state and the same events. A command that makes no sense changes
/// nothing, and its reply says so.
/// </remarks>
internal static class DocumentLog
{
    private const int BeginBytes = sizeof(ushort) + sizeof(ulong);

    /// <summary>Transactions that one command carries out again.</summary>
    private const int ReturnedPerCommand = 64;

    /// <summary>Writes the command with which this replica begins to write as an actor.</summary>
    internal static void WriteBegin(ByteBuffer target, int actor, ulong life)
    {
        target.Byte((byte)DocumentCommand.Begin);
        Span<byte> body = target.Take(BeginBytes);
        BinaryPrimitives.WriteUInt16LittleEndian(body, (ushort)actor);
        BinaryPrimitives.WriteUInt64LittleEndian(body[sizeof(ushort)..], life);
    }

    /// <summary>Writes the command with which a life is confirmed.</summary>
    internal static void WriteConfirm(ByteBuffer target, ulong life)
    {
        target.Byte((byte)DocumentCommand.Confirm);
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), life);
    }

    /// <summary>Writes the command for a client's operations.</summary>
    /// <param name="wallStamp">If not 0, their <see cref="Mutation.WriteStamp"/>.</param>
    internal static void WriteOperations(ByteBuffer target, ReadOnlySpan<byte> operations, ulong wallStamp)
    {
        target.Byte((byte)(wallStamp == 0 ? DocumentCommand.Operations : DocumentCommand.TimedOperations));
        if (wallStamp != 0)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), wallStamp);
        }

        target.Byte(Operation.AnyResetSize);
        target.Raw(operations);
    }

    /// <summary>The operations in a command from <see cref="WriteOperations"/>.</summary>
    internal static ReadOnlySpan<byte> OperationsOf(ReadOnlySpan<byte> command) =>
        Operation.WithoutPrefix(command[(command[0] == (byte)DocumentCommand.Operations ? 1 : 1 + sizeof(ulong))..]);

    /// <summary>Carries out one command.</summary>
    /// <param name="stamp">The hybrid clock with which the log has recorded it.</param>
    /// <param name="reply">
    /// Of operations <c>u8 refusal | u64 dot of the last event of this replica | results</c>, of an interval <c>u8
    /// outcome | u8 reason</c>, of others <c>u8 1 when it was done</c>.
    /// </param>
    internal static void Apply(DocumentState state, ReadOnlySpan<byte> command, ulong stamp, ByteBuffer reply)
    {
        state.Store.FreeRetired();
        ReadOnlySpan<byte> body = command.IsEmpty ? default : command[1..];
        switch (command.IsEmpty ? default : (DocumentCommand)command[0])
        {
            case DocumentCommand.Operations:
                Execute(state, body, stamp, 0, reply);
                break;
            case DocumentCommand.TimedOperations when body.Length >= sizeof(ulong):
                ulong wallStamp = ulong.Min(BinaryPrimitives.ReadUInt64LittleEndian(body), EntryRules.StampMax / 2);
                Execute(state, body[sizeof(ulong)..], stamp, wallStamp, reply);
                break;
            case DocumentCommand.Interval:
                ApplyResult result = state.Apply(body);
                state.TakeOrders();
                reply.Byte((byte)result.Outcome);
                reply.Byte((byte)result.Reason);
                break;
            default:
                reply.Byte(TryCarryOut(state, command, stamp) ? (byte)1 : (byte)0);
                break;
        }
    }

    /// <summary>Commands of this replica's own.</summary>
    private static bool TryCarryOut(DocumentState state, ReadOnlySpan<byte> command, ulong stamp)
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
                return state.TakeNews(body);
            case DocumentCommand.Confirm:
                return body.Length == sizeof(ulong)
                    && state.TryConfirm(BinaryPrimitives.ReadUInt64LittleEndian(body));
            case DocumentCommand.Return:
                state.ReturnEdits(ReturnedPerCommand, stamp);
                return true;
            default:
                return false;
        }
    }

    private static void Execute(
        DocumentState state, ReadOnlySpan<byte> operations, ulong stamp, ulong wallStamp, ByteBuffer reply)
    {
        int begin = reply.Length;
        Span<byte> head = reply.Take(1 + sizeof(ulong));
        head.Clear();
        OperationRefusal refusal = state.Execute(operations, stamp, reply, wallStamp);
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

    /// <summary>The state that was laid aside is joined, if it is the one that is meant and all of it came.</summary>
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

        state.TakeOrders();
        return true;
    }

    private static bool TryBegin(DocumentState state, ReadOnlySpan<byte> body)
    {
        if (body.Length != BeginBytes)
        {
            return false;
        }

        int actor = BinaryPrimitives.ReadUInt16LittleEndian(body);
        ulong life = BinaryPrimitives.ReadUInt64LittleEndian(body[sizeof(ushort)..]);
        if (actor == 0 || life == 0)
        {
            return false;
        }

        state.Begin(actor, life);
        return true;
    }
}
