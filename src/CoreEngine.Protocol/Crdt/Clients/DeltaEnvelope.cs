using System;
using System.Buffers.Binary;
using System.Text;
using System.Text.Unicode;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>The document that a delta or version belongs to.</summary>
/// <param name="Instance">
/// The low half distinguishes documents of the same name, and the high half the histories of one document. It is 0
/// until a client receives a delta from a replica.
/// </param>
internal readonly record struct DeltaSubject(string Name, ulong Instance)
{
    internal bool Matches(DeltaSubject other) =>
        Name == other.Name && ((Instance ^ other.Instance) << 32 == 0 || SharesHistory(other));

    /// <summary>Whether a matching subject's dots refer to the same events.</summary>
    internal bool SharesHistory(DeltaSubject other) =>
        Instance == other.Instance || Instance == 0 || other.Instance == 0;

    /// <summary>History 0 leaves the instance as 0.2.0 computes it.</summary>
    internal DeltaSubject In(ulong history) => this with { Instance = Instance ^ (history << 32) };

    /// <summary>The <see cref="StateDelta.Succeeds"/> of this subject's delta for a client.</summary>
    internal ulong Succeeds(DeltaSubject client) => SharesHistory(client) ? 0 : (client.Instance >> 32) + 1;
}

/// <summary>Frames a delta or version: <c>"CE" | u8 type | u8 format | name | u64 instance | body | u32 CRC-32C</c>.
/// </summary>
internal static class DeltaEnvelope
{
    internal const byte Delta = (byte)'D';
    internal const byte Version = (byte)'V';
    private const byte Format = 1;

    internal static ByteBuffer Begin(byte type, DeltaSubject subject)
    {
        var target = new ByteBuffer(256);
        target.Raw([(byte)'C', (byte)'E', type, Format]);
        target.Bytes(Encoding.UTF8.GetBytes(subject.Name));
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), subject.Instance);
        return target;
    }

    internal static byte[] End(ByteBuffer target)
    {
        uint checksum = Crc32C.Compute(target.Written);
        BinaryPrimitives.WriteUInt32LittleEndian(target.Take(sizeof(uint)), checksum);
        return target.Written.ToArray();
    }

    internal static bool TryOpen(ReadOnlySpan<byte> bytes, byte type, out DeltaSubject subject, out ByteReader body)
    {
        subject = default;
        body = new ByteReader(bytes[..int.Max(0, bytes.Length - sizeof(uint))]);
        if (!body.TryTake(4, out ReadOnlySpan<byte> magic) || !magic.SequenceEqual([(byte)'C', (byte)'E', type, Format])
            || Crc32C.Compute(bytes[..^sizeof(uint)]) != BinaryPrimitives.ReadUInt32LittleEndian(bytes[^sizeof(uint)..])
            || !body.TryBytes(CrdtLimits.NameBytesMax, out ReadOnlySpan<byte> name) || name.IsEmpty
            || !Utf8.IsValid(name) || !body.TryTake(sizeof(ulong), out ReadOnlySpan<byte> instance))
        {
            return false;
        }

        subject = new DeltaSubject(Encoding.UTF8.GetString(name), BinaryPrimitives.ReadUInt64LittleEndian(instance));
        return true;
    }
}
