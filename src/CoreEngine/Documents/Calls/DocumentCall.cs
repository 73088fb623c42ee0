using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;
using CoreEngine.Threading;

namespace CoreEngine.Documents;

/// <summary>What applying a change did.</summary>
internal enum ChangeEffect : byte
{
    /// <summary>It wrote events.</summary>
    Written,

    /// <summary>It wrote nothing, and this replica's last event follows all that it saw.</summary>
    None,

    /// <summary>It wrote nothing, possibly because of another replica's events.</summary>
    NoneAfterRemoteEvents,

    /// <summary>A custom type threw.</summary>
    TypeThrew,
}

/// <summary>The pooled command and reply buffers of one change in flight.</summary>
internal sealed class DocumentCall
{
    /// <summary>In the byte of the effect: the change has run a custom type.</summary>
    internal const int TypeFlag = 0x80;

    private const int ReplyBytes = 64;

    /// <summary>A returned call keeps a large buffer only while the pool holds fewer calls than this.</summary>
    private const int LargeMax = 256;
    private const int LargeBytesMax = 64 * 1024;
    private const int SmallBytesMax = 2 * 1024;
    private readonly byte[] _reply = new byte[ReplyBytes];

    internal ByteBuffer Command { get; private set; } = new(256);

    /// <summary>
    /// The state machine's reply: <c>u8 refusal | u64 dot | u8 effect | first result | sum of all</c>.
    /// </summary>
    internal Memory<byte> Reply => _reply;

    /// <summary>Valid once the change is applied.</summary>
    internal ChangeEffect Effect => (ChangeEffect)(_reply[DocumentMachine.ReplyHeadBytes] & ~TypeFlag);

    /// <inheritdoc cref="Effect"/>
    internal bool HasRunType => (_reply[DocumentMachine.ReplyHeadBytes] & TypeFlag) != 0;

    internal static DocumentCall Rent() => CallPool<DocumentCall>.Take() ?? new DocumentCall();

    internal void Return()
    {
        if (Command.Length > (CallPool<DocumentCall>.Count < LargeMax ? LargeBytesMax : SmallBytesMax))
        {
            Command = new ByteBuffer(256);
        }

        Command.Clear();
        CallPool<DocumentCall>.Return(this);
    }

    /// <summary>Combines the local log's receipt with the state machine's reply.</summary>
    internal DocumentReceipt ToReceipt(DocumentReplication document, in Receipt receipt)
    {
        if (receipt.Outcome != Outcome.Committed)
        {
            return new DocumentReceipt { Outcome = receipt.Outcome, Refusal = receipt.Refusal };
        }

        var refusal = (OperationRefusal)_reply[0];
        if (refusal != OperationRefusal.None)
        {
            return new DocumentReceipt { Outcome = Outcome.Refused, Refusal = new Refusal(CodeOf(refusal)) };
        }

        var dot = new Dot(BinaryPrimitives.ReadUInt64LittleEndian(_reply.AsSpan(1)));
        var results = new ByteReader(_reply.AsSpan(0, receipt.ReplyLength)[(DocumentMachine.ReplyHeadBytes + 1)..]);
        _ = results.TryVarint(out ulong result) & results.TryVarint(out ulong sum);
        return new DocumentReceipt
        {
            Outcome = Outcome.Acknowledged,
            Coordinate = new DagCoordinate(document.Id, Effect == ChangeEffect.Written ? dot : default),
            Basis = Effect switch
            {
                ChangeEffect.None => new DocumentToken(document.Id, dot),
                ChangeEffect.NoneAfterRemoteEvents => new DocumentToken(document.Id, document.Machine.Observed),
                _ => default,
            },
            History = document.History,
            BootId = document.Log.Context.BootId,
            Result = Varint.UnZigZag(result),
            Sum = Varint.UnZigZag(sum),
            Copies = 1,
            Medium = receipt.Medium,
        };
    }

    internal static RefusalCode CodeOf(OperationRefusal refusal) => refusal switch
    {
        OperationRefusal.NotSupported => RefusalCode.OperationUnknown,
        OperationRefusal.TooFewRights => RefusalCode.TooFewRights,
        OperationRefusal.NeedsOrder => RefusalCode.NeedsOrder,
        OperationRefusal.OutOfRange => RefusalCode.CounterOutOfRange,
        OperationRefusal.TooLarge => RefusalCode.ChangeTooLarge,
        OperationRefusal.NoActor => RefusalCode.NoActorNumber,
        OperationRefusal.RefusedByType => RefusalCode.RefusedByType,
        OperationRefusal.ItemNotFound => RefusalCode.ItemNotFound,
        OperationRefusal.MoveIntoItself => RefusalCode.MoveIntoItself,
        OperationRefusal.OutOfOrder => RefusalCode.DeltaOutOfOrder,
        OperationRefusal.Expired => RefusalCode.DeltaExpired,
        OperationRefusal.PendingFull => RefusalCode.TooManyPendingChanges,
        _ => RefusalCode.OperationMalformed,
    };
}
