using System;
using System.Buffers.Binary;
using System.Text;

namespace CoreEngine.IO.Fabric;

/// <summary>
/// The message, sent over the control link, that gives a peer the inbox address, key and epoch for a session.
/// </summary>
/// <remarks>
/// Body, little endian: <c>u16 version | u16 reserved | u32 ringBytes | u32 link | i32 bellProcess | i32 bellFile |
/// u16 addressBytes | u16 providerBytes | u64 epoch | u64 base | u64 key | address | provider</c>.
/// </remarks>
internal sealed record FabricSetup(
    ulong Epoch, ulong Base, ulong Key, int Link, int BellProcess, int BellFile, byte[] Address, string Provider)
{
    /// <summary>The frame type of all fabric control messages. No protocol message uses it.</summary>
    internal const byte FrameType = byte.MaxValue;

    /// <summary>Flags value: the body is a setup message.</summary>
    internal const ushort SetupFlag = 1;

    /// <summary>
    /// Flags value: the peer's first write has arrived. Term is the peer's epoch, and Sequence the sender's.
    /// </summary>
    internal const ushort ReadyFlag = 2;

    /// <summary>
    /// Flags value: a report of write positions, which reveals lost writes. Term and Sequence are the positions of the
    /// control and bulk lanes, and Correlation is the peer's epoch.
    /// </summary>
    internal const ushort WrittenFlag = 3;

    private const ushort Version = 1;
    private const int HeadBytes = 48;
    private const int ProviderBytesMax = 128;

    internal byte[] Encode()
    {
        byte[] provider = Encoding.UTF8.GetBytes(Provider);
        byte[] body = new byte[HeadBytes + Address.Length + provider.Length];
        BinaryPrimitives.WriteUInt16LittleEndian(body, Version);
        BinaryPrimitives.WriteInt32LittleEndian(body.AsSpan(4), InboxLayout.RingBytes);
        BinaryPrimitives.WriteInt32LittleEndian(body.AsSpan(8), Link);
        BinaryPrimitives.WriteInt32LittleEndian(body.AsSpan(12), BellProcess);
        BinaryPrimitives.WriteInt32LittleEndian(body.AsSpan(16), BellFile);
        BinaryPrimitives.WriteUInt16LittleEndian(body.AsSpan(20), (ushort)Address.Length);
        BinaryPrimitives.WriteUInt16LittleEndian(body.AsSpan(22), (ushort)provider.Length);
        BinaryPrimitives.WriteUInt64LittleEndian(body.AsSpan(24), Epoch);
        BinaryPrimitives.WriteUInt64LittleEndian(body.AsSpan(32), Base);
        BinaryPrimitives.WriteUInt64LittleEndian(body.AsSpan(40), Key);
        Address.CopyTo(body, HeadBytes);
        provider.CopyTo(body, HeadBytes + Address.Length);
        return body;
    }

    /// <summary>Parses and validates a peer's setup; returns null and a reason if it is invalid.</summary>
    internal static FabricSetup? TryRead(ReadOnlySpan<byte> body, string ownProvider, out string reason)
    {
        reason = "its setup is too short";
        if (body.Length < HeadBytes)
        {
            return null;
        }

        int addressBytes = BinaryPrimitives.ReadUInt16LittleEndian(body[20..]);
        int providerBytes = BinaryPrimitives.ReadUInt16LittleEndian(body[22..]);
        bool fits = addressBytes is > 0 and <= FabricEndpoint.AddressBytesMax
            && providerBytes is > 0 and <= ProviderBytesMax
            && body.Length == HeadBytes + addressBytes + providerBytes;
        if (!fits)
        {
            reason = "the lengths in its setup contradict each other";
            return null;
        }

        if (BinaryPrimitives.ReadUInt16LittleEndian(body) != Version
            || BinaryPrimitives.ReadInt32LittleEndian(body[4..]) != InboxLayout.RingBytes)
        {
            reason = "its inbox layout differs: run the same version on both sides";
            return null;
        }

        string provider = Encoding.UTF8.GetString(body[(HeadBytes + addressBytes)..]);
        int link = BinaryPrimitives.ReadInt32LittleEndian(body[8..]);
        if (provider != ownProvider || link is < 0 or >= FabricTransport.LinksMax)
        {
            reason = $"it uses the provider '{provider}', this replica '{ownProvider}': all replicas of a cluster "
                + "must name the same";
            return null;
        }

        reason = string.Empty;
        return new FabricSetup(
            BinaryPrimitives.ReadUInt64LittleEndian(body[24..]),
            BinaryPrimitives.ReadUInt64LittleEndian(body[32..]),
            BinaryPrimitives.ReadUInt64LittleEndian(body[40..]),
            link,
            BinaryPrimitives.ReadInt32LittleEndian(body[12..]),
            BinaryPrimitives.ReadInt32LittleEndian(body[16..]),
            body.Slice(HeadBytes, addressBytes).ToArray(),
            provider);
    }
}
