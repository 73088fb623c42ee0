using System.Net;
using CoreEngine.IO.Transport;

namespace CoreEngine;

/// <summary>Keeps wildcard addresses out of use: a replica can listen on one, but no peer can connect to it.</summary>
internal static class MemberAddress
{
    /// <summary>Whether the address is 0.0.0.0 or [::].</summary>
    internal static bool IsWildcard(EndPoint endpoint) => endpoint is IPEndPoint { Address: var ip }
        && (ip.Equals(IPAddress.IPv6Any) || ip.MapToIPv6().Equals(IPAddress.Any.MapToIPv6()));

    internal static bool IsLoopback(IPEndPoint endpoint) => PeerAddress.IsLoopback(endpoint.Address);

    /// <summary>Parses the address in a stored configuration; null if it is missing or a wildcard.</summary>
    internal static EndPoint? Parse(string text)
    {
        if (IPEndPoint.TryParse(text, out IPEndPoint? numeric))
        {
            return IsWildcard(numeric) ? null : numeric;
        }

        return PeerAddress.TryParse(text, out EndPoint? name) ? name : null;
    }
}
