using System;
using System.Net.Sockets;

namespace CoreEngine.Cli.Sockets;

/// <summary>What the kernel knows of a connection, from Linux's <c>struct tcp_info</c>.</summary>
/// <param name="SinceSentMs">The time since data was last sent, or else since the connection was established.</param>
/// <param name="SinceReceivedMs">The time since data last arrived.</param>
/// <param name="AcknowledgedBytes">The bytes that the peer has acknowledged.</param>
internal readonly record struct TcpCounters(uint SinceSentMs, uint SinceReceivedMs, long AcknowledgedBytes)
{
    private const int TcpInfo = 11;
    private const int LastDataSentOffset = 44;
    private const int LastDataReceivedOffset = 52;
    private const int BytesAcknowledgedOffset = 120;

    /// <returns>Null on other systems.</returns>
    internal static TcpCounters? Of(Socket socket)
    {
        Span<byte> info = stackalloc byte[BytesAcknowledgedOffset + sizeof(long)];
        if (!OperatingSystem.IsLinux() || socket.GetRawSocketOption((int)ProtocolType.Tcp, TcpInfo, info) < info.Length)
        {
            return null;
        }

        return new TcpCounters(
            BitConverter.ToUInt32(info[LastDataSentOffset..]),
            BitConverter.ToUInt32(info[LastDataReceivedOffset..]),
            BitConverter.ToInt64(info[BytesAcknowledgedOffset..]));
    }
}
