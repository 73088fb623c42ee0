using System;
using System.Runtime.CompilerServices;

namespace CoreEngine.Protocol;

/// <summary>The fields of every message, carried in the frame header.</summary>
/// <param name="Term">The sender's term or, for a pre-vote, the term that it would campaign in.</param>
/// <param name="Sequence">A round or message number, depending on the type.</param>
/// <param name="Correlation">Matches a reply to its request, depending on the type.</param>
/// <param name="Flags">Depend on the type. Receivers ignore unknown flags.</param>
internal readonly record struct MessageHeader(
    MessageType Type, uint Group, uint From, uint To, ulong Term, ulong Sequence, ulong Correlation, ushort Flags = 0);

/// <summary>A received message. The transport has verified its checksum, but not its contents.</summary>
internal readonly ref struct Message(in MessageHeader header, ReadOnlySpan<byte> body)
{
    public readonly MessageHeader Header = header;

    /// <summary>Valid during the call only.</summary>
    public readonly ReadOnlySpan<byte> Body = body;
}

/// <summary>Inline storage for the fixed part of any message body.</summary>
[InlineArray(Length)]
internal struct MessageBody
{
    internal const int Length = 96;

    private byte _first;
}

/// <summary>The location of an outbound message's entries.</summary>
internal enum EntrySource : byte
{
    None = 0,

    /// <summary>The log suffix in memory.</summary>
    Suffix,

    /// <summary>The receiving peer's buffer, which the loop has filled from disk.</summary>
    Window,

    /// <summary>This replica's own buffer, which the loop has filled from disk for a repair request.</summary>
    OwnWindow,

    /// <summary>No entries, but the message must not overtake those sent before it.</summary>
    AfterEntries,
}

/// <summary>A message to send. It refers to entries by index; the loop copies their bytes when it sends.</summary>
internal struct OutboundMessage
{
    public MessageHeader Header;
    public MessageBody Body;

    /// <summary>Bytes used of <see cref="Body"/>.</summary>
    public int BodyLength;

    public EntrySource Source;

    /// <summary>The index of the first entry to send.</summary>
    public ulong FirstEntry;

    /// <summary>The number of entries, which are contiguous in memory.</summary>
    public int EntryCount;
}
