using System;
using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Linq;
using System.Net;
using System.Net.Sockets;

namespace CoreEngine.IO.Transport;

/// <summary>Parses and validates peer addresses: an IP address or a host name, with a port.</summary>
internal static class PeerAddress
{
    /// <summary>A stored member address has at most 255 bytes, including the colon and the port.</summary>
    private const int HostLengthMax = 249;
    private const int LabelLengthMax = 63;

    /// <summary>Container networks use underscores in names.</summary>
    private static readonly SearchValues<char> LabelCharacters =
        SearchValues.Create("-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz");

    /// <summary>Parses <c>HOST:PORT</c> with a port from 1 to 65535, without a lookup.</summary>
    internal static bool TryParse(string? text, [NotNullWhen(true)] out EndPoint? endpoint)
    {
        endpoint = null;
        if (IPEndPoint.TryParse(text.AsSpan(), out IPEndPoint? numeric))
        {
            bool isPlain = numeric.AddressFamily != AddressFamily.InterNetwork || IsDecimal(text!, numeric.Address);
            endpoint = numeric.Port > 0 && isPlain ? numeric : null;
        }
        else if (text?.Split(':') is [var host, var digits] && IsHostName(host)
            && ushort.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out ushort port) && port > 0)
        {
            endpoint = new HostEndPoint(host, port);
        }

        return endpoint is not null;
    }

    /// <summary>Returns an equivalent endpoint that prints as <c>HOST:PORT</c>.</summary>
    /// <exception cref="ArgumentException">It is neither an IP endpoint nor a valid host name and port.</exception>
    [return: NotNullIfNotNull(nameof(endpoint))]
    internal static EndPoint? Normalize(EndPoint? endpoint) => endpoint switch
    {
        null or IPEndPoint => endpoint,
        DnsEndPoint name when IPAddress.TryParse(name.Host, out IPAddress? ip) => new IPEndPoint(ip, name.Port),
        DnsEndPoint { Port: > 0 } name when IsHostName(name.Host) => new HostEndPoint(name.Host, name.Port),
        _ => throw new ArgumentException(
            "A replica's address must be an IPEndPoint, or a DnsEndPoint with a port above 0 and a host name of at "
            + $"most {HostLengthMax} ASCII letters, digits, hyphens, underscores and dots.",
            nameof(endpoint)),
    };

    /// <summary>Unlike the base library, this accepts all of 127.0.0.0/8 in IPv4-mapped form.</summary>
    internal static bool IsLoopback(IPAddress address) =>
        IPAddress.IsLoopback(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address);

    /// <summary>An IPv6 socket is dual-mode, so that [::] accepts IPv4 and IPv4-mapped addresses work.</summary>
    internal static Socket CreateSocket(IPEndPoint address) => address.AddressFamily == AddressFamily.InterNetworkV6
        ? new(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { DualMode = true }
        : new(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);

    /// <summary>The base library reads 010 as 8, and 10.1.2 as 10.1.0.2.</summary>
    private static bool IsDecimal(string text, IPAddress parsed) => text.Split(':')[0].Split('.')
        .Select(static part => int.TryParse(part, CultureInfo.InvariantCulture, out int number) ? number : -1)
        .SequenceEqual(parsed.GetAddressBytes().Select(static part => (int)part));

    private static bool IsHostName(string host)
    {
        string[] labels = (host.EndsWith('.') ? host[..^1] : host).Split('.');

        // A numeric last label is a mistyped IP address, which would be retried forever as a name.
        return host.Length <= HostLengthMax
            && labels[^1].AsSpan().ContainsAnyExceptInRange('0', '9')
            && Array.TrueForAll(labels, static label =>
                label.Length is > 0 and <= LabelLengthMax && !label.AsSpan().ContainsAnyExcept(LabelCharacters));
    }

    /// <summary>The base class prints its address family in front of the name.</summary>
    private sealed class HostEndPoint(string host, int port) : DnsEndPoint(host, port)
    {
        public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Host}:{Port}");
    }
}
