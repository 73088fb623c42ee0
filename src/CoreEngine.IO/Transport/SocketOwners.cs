using System;
using System.Buffers.Binary;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.IO.Transport;

/// <summary>Asks Linux which user owns a TCP socket of this network namespace. Thread-safe.</summary>
/// <remarks>A socket that no process holds has inode 0, and may then be reported as root's. It has no owner here.
/// </remarks>
internal static class SocketOwners
{
    // From linux/netlink.h, linux/sock_diag.h and linux/inet_diag.h. The offsets include the netlink header.
    private const int Netlink = 16, DatagramClosedOnExec = 0x80002, SockDiag = 4;
    private const byte ByFamily = 20, IsRequest = 1, Inet = 2, Inet6 = 10, Tcp = 6, Listening = 10;
    private const int RequestBytes = 72, ReplyBytes = 88;
    private const int TypeAt = 4, FlagsAt = 6, FamilyAt = 16, ProtocolAt = 17, StatesAt = 20;
    private const int PortsAt = 24, AddressesAt = 28, CookieAt = 64;
    private const int StateAt = 17, UserAt = 80, InodeAt = 84;

    /// <summary>A kernel without sock_diag for TCP gives the same error as for a socket that does not exist.</summary>
    private static volatile bool _hasKernelAnswered;

    /// <summary>The owner of the socket at <paramref name="end"/> that is connected to <paramref name="other"/>.
    /// </summary>
    internal static uint? Find(IPEndPoint end, IPEndPoint other) =>
        Query(end, other) ?? (_hasKernelAnswered ? null : Scan(end, other));

    /// <summary>One hash lookup in the kernel, however many sockets there are.</summary>
    internal static uint? Query(IPEndPoint end, IPEndPoint other)
    {
        (IPAddress source, IPAddress target) = (Plain(end.Address), Plain(other.Address));
        Span<byte> request = stackalloc byte[RequestBytes];
        request.Clear();
        (request[0], request[TypeAt], request[FlagsAt]) = (RequestBytes, ByFamily, IsRequest);
        request[FamilyAt] = source.AddressFamily == AddressFamily.InterNetwork ? Inet : Inet6;
        request[ProtocolAt] = Tcp;
        request.Slice(StatesAt, sizeof(uint)).Fill(byte.MaxValue);
        BinaryPrimitives.WriteUInt16BigEndian(request[PortsAt..], (ushort)end.Port);
        BinaryPrimitives.WriteUInt16BigEndian(request[(PortsAt + 2)..], (ushort)other.Port);
        _ = source.TryWriteBytes(request[AddressesAt..], out _);
        _ = target.TryWriteBytes(request[(AddressesAt + 16)..], out _);
        request[CookieAt..].Fill(byte.MaxValue);

        int descriptor = NativeMethods.CreateSocket(Netlink, DatagramClosedOnExec, SockDiag);
        using var socket = new SafeFileHandle(descriptor, ownsHandle: descriptor >= 0);

        // The kernel queues its reply during the send.
        Span<byte> reply = stackalloc byte[ReplyBytes];
        if (descriptor < 0 || NativeMethods.SendNow(socket, request) != RequestBytes
            || NativeMethods.ReceiveBlocking(socket, reply) != ReplyBytes || reply[TypeAt] != ByFamily)
        {
            return null;
        }

        // Without such a connection, the kernel describes a listener on that port.
        _hasKernelAnswered = true;
        return reply[StateAt] == Listening || BitConverter.ToUInt32(reply[InodeAt..]) == 0
            ? null
            : BitConverter.ToUInt32(reply[UserAt..]);
    }

    /// <summary>Reads the table of all sockets, for a sandbox that allows no netlink socket.</summary>
    internal static uint? Scan(IPEndPoint end, IPEndPoint other)
    {
        (IPAddress source, IPAddress target) = (Plain(end.Address), Plain(other.Address));
        return (source.AddressFamily == AddressFamily.InterNetwork ? In("tcp", source, target) : null)
            ?? In("tcp6", source.MapToIPv6(), target.MapToIPv6());

        uint? In(string table, IPAddress from, IPAddress to)
        {
            (string path, string pair) = ($"/proc/self/net/{table}", $" {Hex(from, end.Port)} {Hex(to, other.Port)} ");
            string? line = (File.Exists(path) ? File.ReadLines(path) : [])
                .FirstOrDefault(it => it.Contains(pair, StringComparison.Ordinal));
            return line?.Split(' ', StringSplitOptions.RemoveEmptyEntries)
                is [_, _, _, _, _, _, _, var user, _, not "0", ..] && uint.TryParse(user, out uint id) ? id : null;
        }
    }

    private static IPAddress Plain(IPAddress address) => address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;

    private static string Hex(IPAddress address, int port) => string.Concat(
        address.GetAddressBytes().Chunk(sizeof(uint)).Select(static it => $"{BitConverter.ToUInt32(it):X8}"))
        + $":{port:X4}";
}
