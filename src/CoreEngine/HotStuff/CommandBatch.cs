using System;
using System.Buffers.Binary;
using CoreEngine.Protocol.Wire;
using CoreEngine.Releases;

namespace CoreEngine.HotStuff;

/// <summary>Reads and writes the body of a batch, which its origin signs and the core treats as opaque.</summary>
/// <remarks>
/// <c>varint bootId | varint number | bytes approval</c>, then for each command <c>u24 length | u8 flags | identity |
/// command</c>. The fixed command header limits a block's log entries to ten times its size.
/// </remarks>
internal ref struct CommandBatch
{
    internal const int CommandBytesMax = 256 * 1024;

    /// <summary>Set in the number by an origin that knows of no committed batch.</summary>
    internal const ulong NewHistoryFlag = 1UL << 62;

    private const int CommandHeaderBytes = 4;
    private const int FlagsShift = 24;
    private const uint LengthMask = (1 << FlagsShift) - 1;

    /// <summary>The origin's approval of a new membership, or empty.</summary>
    internal ReadOnlySpan<byte> Approval { get; private set; }

    internal bool AsksForHistory { get; private init; }

    /// <summary>The commands that have not been read yet.</summary>
    internal ReadOnlySpan<byte> Commands { get; private set; }

    internal static void WriteHeader(ByteBuffer target, uint bootId, ulong number, ReadOnlySpan<byte> approval)
    {
        target.Varint(bootId);
        target.Varint(number);
        target.Bytes(approval);
    }

    /// <param name="payload">The identity that <paramref name="kind"/> calls for, then the command.</param>
    internal static void WriteCommand(ByteBuffer target, EntryFlags kind, ReadOnlySpan<byte> payload)
    {
        Span<byte> command = target.Take(CommandHeaderBytes + payload.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(command, (uint)payload.Length | ((uint)kind << FlagsShift));
        payload.CopyTo(command[CommandHeaderBytes..]);
    }

    internal static bool TryOpen(ReadOnlySpan<byte> body, out CommandBatch batch)
    {
        var reader = new ByteReader(body);
        ReadOnlySpan<byte> approval = default;
        ulong number = 0;
        bool isValid = reader.TryVarint(out _) && reader.TryVarint(out number)
            && reader.TryBytes(Roster.BytesMax + Varint.BytesMax, out approval);
        batch = new() { Approval = approval, Commands = reader.Rest, AsksForHistory = (number & NewHistoryFlag) != 0 };
        return isValid;
    }

    /// <summary>Whether every replica can apply the batch. Compressed and protocol entries are not allowed.</summary>
    internal static bool IsValid(
        ReadOnlySpan<byte> body, Func<ReadOnlySpan<byte>, bool>? validator, GroupReleases? releases = null)
    {
        bool isValid = TryOpen(body, out CommandBatch batch);
        while (isValid && batch.TryRead(out EntryFlags kind, out ReadOnlySpan<byte> payload))
        {
            isValid = (validator is null || IsAccepted(validator, kind, payload))
                && releases?.MayVoteFor(kind, payload) != false;
        }

        return isValid && batch.Commands.IsEmpty;
    }

    internal static bool IsAccepted(
        Func<ReadOnlySpan<byte>, bool> validator, EntryFlags kind, ReadOnlySpan<byte> payload)
    {
        try
        {
            return kind == EntryFlags.SessionControl || validator(payload[EntryIdentity.BytesOf(kind)..]);
        }
        catch (Exception)
        {
            // Parsers commonly reject input by throwing, and a faulty member chooses the input.
            return false;
        }
    }

    /// <returns>False at the end and at a malformed command, which stays in <see cref="Commands"/>.</returns>
    internal bool TryRead(out EntryFlags kind, out ReadOnlySpan<byte> payload)
    {
        bool hasHeader = BinaryPrimitives.TryReadUInt32LittleEndian(Commands, out uint header);
        int length = (int)(header & LengthMask);
        kind = (EntryFlags)(header >> FlagsShift);
        if (!hasHeader || length > Commands.Length - CommandHeaderBytes || (kind & ~EntryFlags.Key) != 0
            || length - EntryIdentity.BytesOf(kind) is < 0 or > CommandBytesMax)
        {
            payload = default;
            return false;
        }

        payload = Commands.Slice(CommandHeaderBytes, length);
        Commands = Commands[(CommandHeaderBytes + length)..];
        return true;
    }
}
