using System;
using System.Buffers.Binary;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>The elements of a text's entries in a document. Numbers are big-endian, so keys sort as bytes.</summary>
/// <remarks>An anchor has the empty element, and as its value the key of the batch that added it. See
/// docs/internals/text.md for the role of each kind.</remarks>
internal static class TextKey
{
    /// <summary><c>1 | u64 Lamport time | u64 editor</c>. The value is a <see cref="TextUpdate"/>.</summary>
    internal const byte Batch = 1;

    /// <summary><c>2 | u64 cut | u64 hash | anchor | u64 Lamport time | u16 parts | u16 part</c>. The value is a
    /// part of a <see cref="TextSnapshot"/>.</summary>
    internal const byte Part = 2;

    /// <summary>The length of a batch's key.</summary>
    internal const int ShortBytes = 17;

    internal const int PartBytes = (2 * ShortBytes) + 12;

    /// <summary>Low enough that incrementing a time cannot overflow.</summary>
    private const ulong TimeMax = 1UL << 62;

    internal static byte[] OfBatch(ulong time, ulong editor) => Create(ShortBytes, Batch, time, editor);

    internal static byte[] OfPart(ulong cut, ulong hash, ReadOnlySpan<byte> anchor, ulong time, int parts, int part)
    {
        byte[] key = Create(PartBytes, Part, cut, hash);
        anchor.CopyTo(key.AsSpan(ShortBytes));
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(2 * ShortBytes), time);
        BinaryPrimitives.WriteUInt16BigEndian(key.AsSpan(PartBytes - 4), (ushort)parts);
        SetPart(key, part);
        return key;
    }

    internal static bool IsValid(ReadOnlySpan<byte> key) => key.Length == ShortBytes
        ? key[0] == Batch && TimeOf(key) <= TimeMax
        : key.Length == PartBytes && key[0] == Part && TimeOf(key) <= TimeMax
            && BinaryPrimitives.ReadUInt16BigEndian(key[^2..]) < PartsOf(key);

    /// <summary>The time of a batch, or of the latest batch in a snapshot.</summary>
    internal static ulong TimeOf(ReadOnlySpan<byte> key) =>
        BinaryPrimitives.ReadUInt64BigEndian(key[(key[0] == Part ? 2 * ShortBytes : 1)..]);

    internal static ulong EditorOf(ReadOnlySpan<byte> batch) => BinaryPrimitives.ReadUInt64BigEndian(batch[9..]);

    internal static ulong CutOf(ReadOnlySpan<byte> part) => BinaryPrimitives.ReadUInt64BigEndian(part[1..]);

    internal static ReadOnlySpan<byte> AnchorOf(ReadOnlySpan<byte> part) => part.Slice(ShortBytes, ShortBytes);

    internal static int PartsOf(ReadOnlySpan<byte> part) => BinaryPrimitives.ReadUInt16BigEndian(part[^4..]);

    internal static void SetPart(Span<byte> key, int part) =>
        BinaryPrimitives.WriteUInt16BigEndian(key[^2..], (ushort)part);

    private static byte[] Create(int length, byte kind, ulong first, ulong second)
    {
        byte[] key = new byte[length];
        key[0] = kind;
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(1), first);
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(9), second);
        return key;
    }
}
