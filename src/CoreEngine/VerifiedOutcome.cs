using System;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;

namespace CoreEngine;

/// <summary>What became of a log entry's command, as a quorum signed it.</summary>
public sealed class VerifiedOutcome
{
    private VerifiedOutcome()
    {
    }

    /// <summary>Never Unknown. Rejected occurs only with typed state machines.</summary>
    public CommandStatus Status { get; private init; }

    /// <summary>Why the engine did not run the command, if the status is Refused.</summary>
    public RefusalCode Refusal { get; private init; }

    /// <summary>If the entry is a retry, the index at which the command ran. Otherwise 0.</summary>
    public ulong RepeatOf { get; private init; }

    /// <summary>The reply, as the state machine or its serializer wrote it. For a typed command that was rejected or
    /// whose reply was lost, the error in UTF-8.</summary>
    public ReadOnlyMemory<byte> Reply { get; private init; }

    /// <summary>The command ran at this entry, and was not rejected.</summary>
    internal bool TookEffect => Status is CommandStatus.Applied or CommandStatus.ReplyLost && RepeatOf == 0;

    /// <summary>Formats the status with its cause.</summary>
    public override string ToString() => Status switch
    {
        CommandStatus.Refused => $"{Status} ({Refusal})",
        CommandStatus.Rejected => $"{Status} ({Encoding.UTF8.GetString(Reply.Span)})",
        _ => $"{Status}",
    } + (RepeatOf == 0 ? "" : $", as a repeat of index {RepeatOf}");

    /// <summary>Reads what <see cref="Apply.OutcomeLog"/> wrote. Null if the bytes are malformed.</summary>
    internal static VerifiedOutcome? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new FieldReader(bytes);
        var outcome = new VerifiedOutcome
        {
            Status = (CommandStatus)reader.Number((ulong)CommandStatus.Refused),
            Refusal = (RefusalCode)reader.Number(byte.MaxValue),
            RepeatOf = reader.Number(),
            Reply = reader.Bytes(Limits.ReplyBytesMax).ToArray(),
        };
        return reader.IsComplete && outcome.Status != CommandStatus.Unknown ? outcome : null;
    }
}
