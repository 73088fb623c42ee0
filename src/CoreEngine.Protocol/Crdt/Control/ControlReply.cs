using System;
using System.Buffers.Binary;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>The outcome of a command to the control group, the Raft group that coordinates documents.</summary>
internal enum ControlVerdict : byte
{
    /// <summary>No reply.</summary>
    None = 0,

    /// <summary>The command took effect, now or earlier.</summary>
    Done,

    /// <summary>The command is invalid or refers to something that does not exist.</summary>
    Malformed,

    /// <summary>The replica is not in the last configuration recorded in this log.</summary>
    NotMember,

    /// <summary>The actor was retired. The replica needs a new ID, under a new incarnation.</summary>
    Fenced,

    /// <summary>A limit was reached; the value is the limit.</summary>
    Full,

    /// <summary>The document is not registered.</summary>
    UnknownDocument,

    /// <summary>The document ID is registered under another name.</summary>
    NameTaken,

    /// <summary>The command is based on outdated state.</summary>
    Stale,

    /// <summary>A timestamp is further in the future than the allowed clock drift.</summary>
    FutureStamp,

    /// <summary>
    /// The replica has applied more control events than the group knows; the value is the group's last.
    /// </summary>
    Forgotten,
}

/// <summary>The control group's reply to a command.</summary>
/// <param name="Value">Depends on the command and verdict: for example the assigned ID or the limit reached.</param>
internal readonly record struct ControlReply(ControlVerdict Verdict, ulong Value = 0)
{
    /// <summary><c>u8 verdict | u64 value</c>, little endian.</summary>
    internal const int Bytes = 9;

    internal void Write(Span<byte> target)
    {
        target[0] = (byte)Verdict;
        BinaryPrimitives.WriteUInt64LittleEndian(target[1..], Value);
    }

    internal static ControlReply Read(ReadOnlySpan<byte> source) =>
        new((ControlVerdict)source[0], BinaryPrimitives.ReadUInt64LittleEndian(source[1..]));

    /// <summary>Why this reply means that the document can never open; null if it does not.</summary>
    internal string? RefusalOf(ControlKind request) => (request, Verdict) switch
    {
        (_, ControlVerdict.NameTaken) => "its ID is registered under another name. Use that name or an unused ID.",
        (ControlKind.Document, ControlVerdict.Full) => $"the cluster has reached its limit of {Value} documents.",
        (ControlKind.Assign, ControlVerdict.Full) => $"the cluster has used all of its {Value} actor IDs.",
        _ => null,
    };
}
