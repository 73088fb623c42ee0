using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>Why a connection ended before it carried a frame.</summary>
internal enum HelloRefusal : byte
{
    /// <summary>Accepted.</summary>
    None = 0,

    /// <summary>The first bytes are not a hello.</summary>
    NotAHello,

    /// <summary>The hello did not come in time.</summary>
    Timeout,

    /// <summary>The peer closed the connection before its hello.</summary>
    Closed,

    /// <summary>The other side belongs to another cluster.</summary>
    OtherCluster,

    /// <summary>The hello is meant for another replica: an address in a configuration is wrong.</summary>
    Misaddressed,

    /// <summary>The replica ID is not a known peer, or not the one that was dialed.</summary>
    UnknownReplica,

    /// <summary>The peer dialed, but this side is the link's dialer.</summary>
    WrongDirection,

    /// <summary>No protocol version is known to both, or the peer's release is too old.</summary>
    Version,

    /// <summary>The lane is unknown, or the reply names another.</summary>
    Lane,

    /// <summary>The hello belongs to a session that has ended.</summary>
    Stale,

    /// <summary>The peer holds too many connections.</summary>
    PeerLimit,

    /// <summary>Too many handshakes are in flight.</summary>
    HandshakeLimit,

    /// <summary>Plaintext from an address that is not loopback.</summary>
    NotLoopback,

    /// <summary>The other side answered with a refusal.</summary>
    RefusedByPeer,

    /// <summary>
    /// The peer is known under another incarnation. Its directory was wiped or reformatted, so it has lost what it
    /// acknowledged and must not vote.
    /// </summary>
    Forgotten,

    /// <summary>The replicas have different shard counts.</summary>
    Shards,

    /// <summary>The requested shard has stopped or has not started yet.</summary>
    ShardAbsent,

    /// <summary>The other side speaks plaintext, this one TLS.</summary>
    Plaintext,

    /// <summary>The other side speaks TLS, this one plaintext.</summary>
    SpeaksTls,

    /// <summary>The other side speaks an older TLS only.</summary>
    TlsVersion,

    /// <summary>The TLS handshake failed for another reason, given in the log line.</summary>
    TlsFailed,

    /// <summary>The peer presented no certificate.</summary>
    NoCertificate,

    /// <summary>The peer's certificate does not chain to a trusted root.</summary>
    CertificateUntrusted,

    CertificateExpired,

    CertificateNotYetValid,

    /// <summary>The peer's certificate names no replica of this cluster, or not the one dialed.</summary>
    CertificateName,

    /// <summary>The replica ID in the hello differs from the one in the certificate.</summary>
    CertificateClaim,

    /// <summary>The peer rejected this side's certificate.</summary>
    CredentialsRefused,

    /// <summary>Plaintext on loopback, with another user's process. It is never sent as a verdict.</summary>
    OtherUser,
}

internal static class HelloRefusals
{
    /// <summary>
    /// Whether the refusal can occur between correctly configured replicas, while one stops or both dial at once. It is
    /// counted, and the dialer logs it only if it persists.
    /// </summary>
    internal static bool IsTransient(this HelloRefusal refusal) => refusal
        is HelloRefusal.Closed or HelloRefusal.WrongDirection or HelloRefusal.Stale or HelloRefusal.ShardAbsent;
}

/// <summary>The first frame in each direction of a connection, which identifies the sender and the lane.</summary>
/// <remarks>
/// Body, little endian: <c>u16 versionMin | u16 versionMax | u8 lane | u8 verdict | u8 shard | u8 shards | u32 replica
/// | u32 target | u64 incarnation | 16 B cluster | u64 features | u64 session</c>. Further bytes are ignored.
/// </remarks>
/// <param name="VersionMin">The oldest protocol version that the sender supports.</param>
/// <param name="VersionMax">The newest protocol version that the sender supports.</param>
/// <param name="Verdict">In a reply, the reason for refusing the connection, if any.</param>
/// <param name="Replica">The sender's ID.</param>
/// <param name="Target">The intended receiver's ID.</param>
/// <param name="Features">Feature bits. Unknown bits are ignored.</param>
/// <param name="Session">Chosen by the dialer and echoed. Only lanes with the same session ID pair.</param>
/// <param name="Shard">The shard that the link connects, which is the same on both sides.</param>
/// <param name="Shards">The sender's shard count.</param>
internal readonly record struct Hello(
    ushort VersionMin,
    ushort VersionMax,
    Lane Lane,
    HelloRefusal Verdict,
    uint Replica,
    uint Target,
    ulong Incarnation,
    ClusterId Cluster,
    ulong Features,
    ulong Session,
    byte Shard = 0,
    byte Shards = 1)
{
    internal const int BodyBytes = 56;

    internal const int FrameBytes = FrameCodec.HeaderBytes + BodyBytes;

    internal const ushort OwnVersionMin = 1;

    internal const ushort OwnVersionMax = 1;

    /// <summary>Feature bit: the sender can move an established connection to another socket.</summary>
    internal const ulong CanMove = 1 << 0;

    /// <summary>Feature bit: this socket continues the established lane of the same session.</summary>
    internal const ulong Continues = 1 << 1;

    /// <summary>Feature bits that every supported release sends. A peer of 0.6.0 tests each of them.</summary>
    internal const ulong Required = (1 << 2) | (1 << 3);

    /// <summary>Feature bit: the sender reads the deadline of a Forward frame.</summary>
    internal const ulong TakesDeadlines = 1 << 4;

    internal const string TooOld = "runs CoreEngine 0.5.0 or earlier, which this release does not work with. Upgrade "
        + "every replica to 0.6.0 first, or stop all replicas and upgrade them together";

    internal static bool IsTooOld(ulong features) => (features & Required) != Required;

    /// <summary>This side's feature bits. Only TLS connections need to move.</summary>
    internal static ulong FeaturesOf(TransportOptions options) =>
        Required | TakesDeadlines | (options.Credentials is null ? 0 : CanMove);

    /// <summary>Writes the whole frame.</summary>
    /// <param name="frame">At least <see cref="FrameBytes"/> bytes.</param>
    internal void WriteFrame(Span<byte> frame)
    {
        Span<byte> body = stackalloc byte[BodyBytes];
        BinaryPrimitives.WriteUInt16LittleEndian(body, VersionMin);
        BinaryPrimitives.WriteUInt16LittleEndian(body[2..], VersionMax);
        body[4] = (byte)Lane;
        body[5] = (byte)Verdict;
        body[6] = Shard;
        body[7] = Shards;
        BinaryPrimitives.WriteUInt32LittleEndian(body[8..], Replica);
        BinaryPrimitives.WriteUInt32LittleEndian(body[12..], Target);
        BinaryPrimitives.WriteUInt64LittleEndian(body[16..], Incarnation);
        Cluster.Write(body[24..]);
        BinaryPrimitives.WriteUInt64LittleEndian(body[40..], Features);
        BinaryPrimitives.WriteUInt64LittleEndian(body[48..], Session);
        FrameHeader header = new(FrameCodec.HelloType, 0, 0, Replica, Target, 0, 0, 0);
        new FrameWriter(body, default).WriteTo(frame, header, FrameCodec.HashOf(Cluster));
    }

    /// <summary>Parses a body whose checksum has been verified. Does not validate the values.</summary>
    internal static bool TryReadBody(ReadOnlySpan<byte> body, out Hello hello)
    {
        hello = default;
        if (body.Length < BodyBytes)
        {
            return false;
        }

        hello = new Hello(
            BinaryPrimitives.ReadUInt16LittleEndian(body),
            BinaryPrimitives.ReadUInt16LittleEndian(body[2..]),
            (Lane)body[4],
            (HelloRefusal)body[5],
            BinaryPrimitives.ReadUInt32LittleEndian(body[8..]),
            BinaryPrimitives.ReadUInt32LittleEndian(body[12..]),
            BinaryPrimitives.ReadUInt64LittleEndian(body[16..]),
            ClusterId.Read(body[24..]),
            BinaryPrimitives.ReadUInt64LittleEndian(body[40..]),
            BinaryPrimitives.ReadUInt64LittleEndian(body[48..]),
            body[6],
            body[7]);
        return true;
    }

    /// <summary>Validates a dialer's hello. The caller must check that the sender is a peer.</summary>
    internal HelloRefusal ValidateRequest(TransportOptions options)
    {
        HelloRefusal common = ValidateCommon(options);
        if (common != HelloRefusal.None)
        {
            return common;
        }

        return Lane is Lane.Control or Lane.Bulk ? HelloRefusal.None : HelloRefusal.Lane;
    }

    /// <summary>Validates the reply to this replica's hello.</summary>
    internal HelloRefusal ValidateReply(TransportOptions options, in Hello sent)
    {
        HelloRefusal common = ValidateCommon(options);
        if (common != HelloRefusal.None)
        {
            return common;
        }

        if (Replica != sent.Target)
        {
            return HelloRefusal.UnknownReplica;
        }

        if (Verdict != HelloRefusal.None)
        {
            return HelloRefusal.RefusedByPeer;
        }

        if (Lane != sent.Lane)
        {
            return HelloRefusal.Lane;
        }

        return Session == sent.Session ? HelloRefusal.None : HelloRefusal.Stale;
    }

    private HelloRefusal ValidateCommon(TransportOptions options)
    {
        if (Cluster != options.Cluster)
        {
            return HelloRefusal.OtherCluster;
        }

        if (Target != options.Replica)
        {
            return HelloRefusal.Misaddressed;
        }

        if (Shards != options.Shards || Shard != options.Shard)
        {
            return HelloRefusal.Shards;
        }

        options.OnFeatures?.Invoke(Replica, Features);
        if (!options.Admits(Replica, Incarnation))
        {
            return HelloRefusal.Forgotten;
        }

        bool versionsMeet = VersionMin <= OwnVersionMax && VersionMax >= OwnVersionMin && VersionMin <= VersionMax;
        return versionsMeet && !IsTooOld(Features) ? HelloRefusal.None : HelloRefusal.Version;
    }
}
