namespace CoreEngine.IO.Transport;

/// <summary>A frame's caller-visible fields. The transport adds lengths, checksums, version and cluster hash.</summary>
/// <remarks>
/// 64 bytes on the wire, little endian: <c>u32 length | u32 headerCrc | u8 version | u8 type | u16 flags | u32 group |
/// u32 from | u32 to | u64 term | u64 sequence | u64 correlation | u32 bodyLength | u32 bodyCrc | u64 clusterHash</c>.
/// </remarks>
/// <param name="Type">The protocol's message type. Values below 16 belong to the transport.</param>
internal readonly record struct FrameHeader(
    byte Type, ushort Flags, uint Group, uint From, uint To, ulong Term, ulong Sequence, ulong Correlation);
