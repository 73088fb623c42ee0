using CoreEngine.IO.Transport;
using CoreEngine.Protocol;

namespace CoreEngine.Loop;

/// <summary>Names the fields of a ping or its echo. The frame is a call credit of zero.</summary>
internal readonly record struct KeepAlive(FrameHeader Frame)
{
    private const ushort PingFlag = 1;
    private const ushort EchoFlag = 2;

    internal bool IsValid => Frame is { Type: (byte)MessageType.Call, Sequence: 0, Correlation: 0 };

    internal bool IsPing => Frame.Flags == PingFlag;

    internal bool IsEcho => Frame.Flags == EchoFlag;

    /// <summary>When the ping left, on its sender's monotonic clock.</summary>
    internal ulong SentNs => Frame.Term;

    /// <summary>Of a ping: a hash of its sender's zone, or 0.</summary>
    internal uint ZoneHash => Frame.Group;

    /// <summary>Of an echo: its sender's time, or 0.</summary>
    internal uint UnixSeconds => Frame.Group;

    internal static KeepAlive Ping(uint from, uint to, long sentNs, uint zoneHash) =>
        new(new((byte)MessageType.Call, PingFlag, zoneHash, from, to, (ulong)sentNs, 0, 0));

    internal KeepAlive Echo(uint from, uint unixSeconds) =>
        new(Frame with { Flags = EchoFlag, Group = unixSeconds, From = from, To = Frame.From });
}
